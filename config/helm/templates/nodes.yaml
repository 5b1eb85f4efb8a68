{{- range $group := include "synod.groups" . | fromYamlArray }}
{{- range untilStep (int $group.count) (lookup "apps/v1" "StatefulSet" $.Release.Namespace $group.name | dig "spec" "replicas" 0 | int) 1 }}
{{- $pod := printf "%s-%d" $group.name . }}
{{- if not (has $pod $.Values.removedNodes) }}
{{- fail (printf "these values would stop %s, which may still be a member. Keep the earlier values, or run synod-ctl remove-node and add the pod to removedNodes" $pod) }}
{{- end }}
{{- end }}
{{- if $group.count }}
{{- $labels := set (include "synod.labels" $ | fromYaml) "app.kubernetes.io/component" $group.component }}
{{- $selector := dict "matchLabels" $labels | toJson }}
{{- $hasData := has "replica" $group.roles }}
{{- $scheme := get $.Values.config "http-tls" | empty | ternary "HTTP" "HTTPS" }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $group.name }}
  labels: {{ toJson $labels }}
spec:
  serviceName: {{ $.Release.Name }}-nodes
  replicas: {{ include "synod.restoredNode" $ | empty | ternary $group.count 0 }}
  podManagementPolicy: Parallel # No node is ready without a majority.
  minReadySeconds: 5
  selector: {{ $selector }}
  template:
    metadata:
      labels: {{ merge (dict "synod/is-node" "true" "synod/has-gateway" (has "gateway" $group.roles | toString)) $labels $.Values.podLabels | toJson }}
      annotations: {{ merge (dict "synod/settings" (print (include "synod.settings" $) $group.roles $.Values.listen (ternary "sentinel" "" $.Values.sentinel) | sha256sum)) $.Values.podAnnotations | toJson }}
    spec:
      {{- include "synod.pod" (dict "isNode" true "Values" $.Values "Release" $.Release) | nindent 6 }}
        - {name: pages, emptyDir: {medium: Memory}} # Outlasts the restarts of the container.
        {{- if not $hasData }}
        - {name: data, emptyDir: {}}
        {{- end }}
      topologySpreadConstraints:
        - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: {{ $.Values.placement.requireZones | ternary "DoNotSchedule" "ScheduleAnyway" }}, labelSelector: {{ $selector }}}
      affinity:
        podAntiAffinity:
          {{- $host := printf "{topologyKey: kubernetes.io/hostname, labelSelector: %s}" $selector }}
          {{- if $.Values.placement.oneNodePerHost }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $host }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $host }}}]
          {{- end }}
      containers:
        - {{ include "synod.container" $ | indent 10 | trim }}
            - {name: data, mountPath: /data}
            - {name: pages, mountPath: /run/synod}
          command: [{{ quote $.Values.image.node }}, --config-file=/etc/synod/cluster.conf, --node=$(POD), --data-dir=/data/node]
          args: {{ toJson $.Values.extraArgs }}
          env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}, {name: RUNTIME_DIRECTORY, value: /run/synod}]
          ports: [{name: redis, containerPort: 6379}, {name: tcp-nodes, containerPort: 7301}, {name: http, containerPort: 7401}{{ if $.Values.sentinel }}, {name: sentinel, containerPort: 26379}{{ end }}]
          resources: {requests: {cpu: {{ quote $.Values.cpu }}, memory: {{ $.Values.memory }}}, limits: {memory: {{ $.Values.memory }}}}
          # A restart helps only a frozen process. With /readyz?write, a full store would remove every pod from the Service.
          livenessProbe: {httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}, timeoutSeconds: 5, failureThreshold: 30}
          readinessProbe: {httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}, periodSeconds: 1, timeoutSeconds: 2}
  {{- if $hasData }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "synod.claim" $.Values.storage | nindent 8 }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote $group.name }}
  labels: {{ toJson $labels }}
spec: {maxUnavailable: 1, selector: {{ $selector }}}
{{- end }}
{{- end }}
