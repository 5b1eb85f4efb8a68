{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the name of the release must start with a letter, and have at most 40 letters, digits and hyphens" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "synod.labels" . | nindent 4 }}
data:
  cluster.conf: |
    may-found = {{ .Values.mayFound }}
    {{- print (include "synod.settings" .) (include "synod.nodes" .) | trim | nindent 4 }}
