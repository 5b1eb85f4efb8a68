{{/* Bootstraps the cluster. A post-install hook would run only after helm --wait has seen ready nodes.
A rollback to the first revision creates the Job again, so it acts only for an hour after the installation. */}}
{{- define "synod.init" -}}
template:
  {{ include "synod.toolMetadata" (list . "init") }}
  spec:
    restartPolicy: OnFailure
    {{- include "synod.pod" . | nindent 4 }}
    containers:
      - {{ include "synod.container" . | indent 8 | trim }}
        {{- include "synod.toolResources" . | nindent 8 }}
        command: [sh, -c, 'while [ $(date +%s) -lt $1 ] && ! "$0" init; do sleep 2; done', {{ quote .Values.image.control }}, {{ add (unixEpoch now) 3600 | quote }}]
{{- end }}

{{- if include "synod.bootstraps" . }}
{{ include "synod.job" (list . "init" (include "synod.init" .)) }}
{{- end }}
