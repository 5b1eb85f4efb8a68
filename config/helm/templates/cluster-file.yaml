{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the name of the release must start with a letter, and have at most 40 letters, digits and hyphens" }}
{{- end }}
{{- if hasKey .Values "mayFound" }}{{ fail "mayFound has a new name: expected autoBootstrap" }}{{ end }}
{{- if hasKey .Values.config "auto-bootstrap" }}{{ fail "config.auto-bootstrap: a Job bootstraps the cluster once; see autoBootstrap" }}{{ end }}
{{- if and (get .Values.config "http-tls") (not .Values.tls.secret) }}{{ fail "config.http-tls needs tls.secret" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "synod.labels" . | nindent 4 }}
data:
  cluster.conf: |
    {{- print (include "synod.settings" .) (include "synod.nodes" .) | trim | nindent 4 }}
