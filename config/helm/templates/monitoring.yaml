{{- $job := printf "%s/%s" .Release.Namespace .Release.Name }}
{{- $metadata := dict "name" .Release.Name "labels" (merge (include "synod.labels" . | fromYaml) .Values.monitoring.labels) | toJson }}
{{- if .Values.monitoring.podMonitor }}
# The operator names the job NAMESPACE/RELEASE.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ $metadata }}
spec:
  selector:
    matchLabels: {{- include "synod.labels" . | nindent 6 }}
      synod/is-node: "true"
  podMetricsEndpoints:
    - port: http
      interval: 5s
      relabelings: [{sourceLabels: [pod], targetLabel: instance}] # A new pod has a new address, but continues its node's series.
      {{- if get .Values.config "http-tls" }}
      scheme: https
      tlsConfig:
        serverName: {{ .Release.Name }}-0.{{ include "synod.domain" . }}
        ca: {secret: {name: {{ quote .Values.tls.secret }}, key: ca.crt}}
      {{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ $metadata }}
spec: {{- . | replace "job=~\"synod.*\"" (printf "job=%q" $job) | nindent 2 }}
{{- end }}
