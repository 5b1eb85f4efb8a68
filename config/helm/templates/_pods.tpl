{{- define "synod.labels" -}}
app.kubernetes.io/name: synod
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The fields that all pods share. Jobs get the client's certificate, unless the context has `isNode`. The last one is the list of volumes, which the caller may continue. */}}
{{- define "synod.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
shareProcessNamespace: true # As process 1, a program without a handler would ignore SIGTERM.
securityContext: {{ toJson .Values.securityContext }}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{name: {{ quote . }}}, {{ end }}]
nodeSelector: {{ toJson .Values.placement.nodeSelector }}
tolerations: {{ toJson .Values.placement.tolerations }}
priorityClassName: {{ quote .Values.placement.priorityClassName }}
volumes:
  - {name: tmp, emptyDir: {}}
  - name: config
    projected:
      defaultMode: 0440
      sources:
        - configMap: {name: {{ quote .Release.Name }}}
        - secret: {name: {{ .Values.secret | default .Release.Name | quote }}, items: [{{ if include "synod.usesSecret" . }}{key: secret, path: secret}, {{ end }}{key: users, path: users}]}
        {{- if .Values.nodeTls.secret }}
        - secret:
            name: {{ .isNode | empty | ternary (required "nodeTls.secret needs nodeTls.clientSecret" .Values.nodeTls.clientSecret) .Values.nodeTls.secret | quote }}
            items: [{key: tls.crt, path: node.crt}, {key: tls.key, path: node.key}, {key: ca.crt, path: node-ca.crt}]
        {{- end }}
        {{- with .Values.tls.secret }}
        - secret: {name: {{ quote . }}}
        {{- end }}
{{- end }}

{{/* The same for containers, with the list of mounts at the end. */}}
{{- define "synod.container" -}}
name: synod
image: "{{ .Values.image.repository }}:{{ toJson .Values.image.tag | trimAll "\"" }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  - {name: config, mountPath: /etc/synod}
{{- end }}

{{/* The metadata of a Job's pod. Takes a list: the chart's context, and a component. */}}
{{- define "synod.toolMetadata" -}}
{{- $chart := first . }}
{{- $labels := merge (dict "app.kubernetes.io/component" (last .)) (include "synod.labels" $chart | fromYaml) $chart.Values.podLabels -}}
metadata: {{ dict "labels" $labels "annotations" $chart.Values.podAnnotations | toJson }}
{{- end }}

{{- define "synod.toolResources" -}}
resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: {{ .Values.memory }}}}
{{- end }}

{{/* Takes values with `size` and `className`. */}}
{{- define "synod.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Takes a list: the chart's context, a component, and a spec. A Job cannot change, so its name has a hash of its spec and of the nodes. */}}
{{- define "synod.job" -}}
{{- $chart := index . 0 }}{{ $component := index . 1 }}{{ $spec := index . 2 -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $chart.Release.Name }}-{{ $component }}-{{ print $spec (include "synod.nodes" $chart) | sha256sum | trunc 8 }}
  labels: {{- include "synod.labels" $chart | nindent 4 }}
spec: {{- $spec | nindent 2 }}
{{- end }}
