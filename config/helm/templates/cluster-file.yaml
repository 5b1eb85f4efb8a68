{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
{{- fail "the name of the release must start with a letter, and have at most 40 letters, digits and hyphens" }}
{{- end }}
{{- if and (hasSuffix "Mi" .Values.memory) (lt (trimSuffix "Mi" .Values.memory | int) 512) }}
{{- fail (printf "memory: expected at least 512Mi, found %s" .Values.memory) }}
{{- end }}
{{- if and (or (has "gateway" .Values.roles) .Values.gateways) (not .Values.tls.secret) (not (get .Values.config "allow-plain-traffic")) }}
{{- fail "passwords would cross the network in clear: set tls.secret (see kubernetes.md), or config.allow-plain-traffic=true if that network is trusted" }}
{{- end }}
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
