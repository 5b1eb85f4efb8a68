{{/* Creates a new cluster in one node's claim. An init container would restore again after each lost volume. */}}
{{- define "synod.restore" -}}
{{- $sources := dict }}
{{- range rest (.Values.restore.survivors | default list) }}{{ $_ := set $sources . (print "data-" .) }}{{ end }}
{{- with .Values.restore.backupClaim }}{{ $_ := set $sources "backups" . }}{{ end -}}
backoffLimit: 0
template:
  {{ include "synod.toolMetadata" (list . "restore") }}
  spec:
    restartPolicy: Never
    {{- include "synod.pod" . | nindent 4 }}
      - {name: data, persistentVolumeClaim: {claimName: data-{{ include "synod.restoredNode" . }}}}
      {{- range $name, $claim := $sources }}
      - {name: {{ $name }}, persistentVolumeClaim: {claimName: {{ quote $claim }}}}
      {{- end }}
    containers:
      - {{ include "synod.container" . | indent 8 | trim }}
          - {name: data, mountPath: /data}
          {{- range $name, $_ := $sources }}
          - {name: {{ $name }}, mountPath: /mnt/{{ $name }}}
          {{- end }}
        {{- include "synod.toolResources" . | nindent 8 }}
        env: [{name: CONTROL, value: {{ quote .Values.image.control }}}, {name: FILE, value: {{ quote .Values.restore.backupFile }}}]
        command: [sh, -ec]
        args:
          - |
            marker=/data/restore-{{ .Values.restore.id | default .Release.Revision }}.done # A rollback to this revision must not create another cluster.
            [ ! -e $marker ] || { echo "this restore is complete; a further one needs another restore.id"; exit; }
            until grep -c '^\[\[node' /etc/synod/cluster.conf | grep -qx 1; do sleep 1; done # The kubelet may have cached the earlier file.
            {{- if .Values.restore.backupClaim }}
            cd /mnt/backups
            latest=$(ls -v -- *.backup | tail -1)
            "$CONTROL" restore "${FILE:-${latest:?the claim has no backup}}" /data/node
            {{- else }}
            set -- /data/node {{- range $name, $_ := $sources }} /mnt/{{ $name }}/node{{ end }}
            if [ -d /data/node ] || [ ! -d /data/restored ]; then # Otherwise only some renames are missing.
              for survivor; do flock "$survivor/." true; done # Waits until the node has stopped.
              rm -rf /data/restored
              "$CONTROL" restore {{- if .Values.restore.pastGaps }} --past-gaps{{ end }} "$@" /data/restored
            fi
            for survivor; do [ ! -d "$survivor" ] || mv -v "$survivor" "$survivor.before-$(date +%s)"; done
            mv /data/restored /data/node
            {{- end }}
            touch $marker
            sync
{{- end }}

{{- with include "synod.restoredNode" . }}
{{- if not (regexMatch (printf "^%s-[0-%d]$" $.Release.Name (sub $.Values.replicas 1)) .) }}
{{- fail (printf "restore.survivors: expected a pod of the StatefulSet %s first, found %s" $.Release.Name .) }}
{{- end }}
{{ include "synod.job" (list $ "restore" (include "synod.restore" $)) }}
{{- if $.Values.restore.backupClaim }}
---
# The StatefulSet adopts this claim by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ . }}
  labels: {{- include "synod.labels" $ | nindent 4 }}
    app.kubernetes.io/component: node
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec: {{- include "synod.claim" $.Values.storage | nindent 2 }}
{{- end }}
{{- end }}
