{{- if and .Values.backup.enabled (not (include "synod.restoredNode" .)) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backups
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
  # Without the release's labels, this claim survives a deletion of the nodes' claims by label.
spec: {{- include "synod.claim" .Values.backup | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "synod.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 43200 # A backup that hangs would prevent all later ones.
      template:
        {{ include "synod.toolMetadata" (list . "backup") }}
        spec:
          restartPolicy: Never
          {{- include "synod.pod" . | nindent 10 }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ .Release.Name }}-backups}}
          containers:
            - {{ include "synod.container" . | indent 14 | trim }}
                - {name: backups, mountPath: /backups}
              {{- include "synod.toolResources" . | nindent 14 }}
              command: [flock, /backups, /usr/libexec/synod/rotate-backups, /backups, {{ quote .Values.backup.keep }}]
{{- end }}
