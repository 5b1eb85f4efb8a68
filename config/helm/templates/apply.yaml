{{/* Makes the nodes of the cluster file members. It never removes one. */}}
{{- define "synod.apply" -}}
template:
  {{ include "synod.toolMetadata" (list . "apply") }}
  spec:
    restartPolicy: OnFailure
    {{- include "synod.pod" . | nindent 4 }}
      {{- if .Values.backup.enabled }}
      # Many storage classes bind a claim only when a pod names it, and helm --wait waits for that.
      - {name: backups, persistentVolumeClaim: {claimName: {{ .Release.Name }}-backups}}
      {{- end }}
    containers:
      - {{ include "synod.container" . | indent 8 | trim }}
        {{- include "synod.toolResources" . | nindent 8 }}
        command: [sh, -c, 'until "$0" apply; do sleep 2; done', {{ quote .Values.image.control }}] # New pods may take any time to start.
{{- end }}

{{- if not (include "synod.restoredNode" .) }}
{{ include "synod.job" (list . "apply" (include "synod.apply" .)) }}
{{- end }}
