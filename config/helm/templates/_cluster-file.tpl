{{/* The kinds of nodes. Each kind is a StatefulSet. */}}
{{- define "synod.groups" -}}
- {name: {{ .Release.Name | quote }}, component: node, count: {{ .Values.replicas }}, roles: {{ concat (list "replica" "leader" "acceptor") .Values.roles | uniq | toJson }}}
- {name: {{ .Release.Name }}-read, component: read-replica, count: {{ .Values.readReplicas }}, roles: {{ has "gateway" .Values.roles | ternary "[replica, gateway]" "[replica]" }}}
- {name: {{ .Release.Name }}-gateway, component: gateway, count: {{ .Values.gateways }}, roles: [gateway]}
{{- end }}

{{- define "synod.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Not empty if the nodes accept the shared secret. */}}
{{- define "synod.usesSecret" -}}
{{- if or (not .Values.nodeTls.secret) .Values.nodeTls.keepsSecret }}true{{ end }}
{{- end }}

{{/* The part of the cluster file whose changes need a restart. Values are written as JSON, because toToml turns 1 into 1.0. */}}
{{- define "synod.settings" -}}
{{- $all := dict "cluster" .Release.Name "secret-file" "secret" "users-file" "users" "drain-time" "5s"
      "metrics-open" (or .Values.monitoring.open .Values.monitoring.podMonitor) "state-machine" (dict "name" .Values.stateMachine) }}
{{- if .Values.tls.secret }}
{{- $_ := set $all "resp-tls" (dict "certificate" "tls.crt" "key" "tls.key") }}
{{- end }}
{{- if .Values.nodeTls.secret }}
{{- $_ := set $all "node-tls" (dict "certificate" "node.crt" "key" "node.key" "authorities" "node-ca.crt") }}
{{- end }}
{{- if not (include "synod.usesSecret" .) }}
{{- $_ := unset $all "secret-file" }}
{{- end }}
{{- range $key, $value := mergeOverwrite $all .Values.config }}
{{- if kindIs "map" $value }}
{{- range $option, $setting := $value }}
{{- if not (kindIs "invalid" $setting) }}
{{ $key }}.{{ $option }} = {{ toJson $setting }}
{{- end }}
{{- end }}
{{- else if not (kindIs "invalid" $value) }}
{{ $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The nodes of the cluster file. During a restore, the file has only the node that receives the new cluster. */}}
{{- define "synod.nodes" -}}
{{- $restored := include "synod.restoredNode" . }}
{{- range $group := include "synod.groups" . | fromYamlArray }}
{{- range until (int $group.count) }}
{{- $name := printf "%s-%d" $group.name . }}
{{- if has $restored (list "" $name) }}

[[node]]
name = "{{ $name }}"
roles = {{ toJson $group.roles }}
address = "{{ $name }}.{{ include "synod.domain" $ }}:7301"
listen = "{{ $.Values.listen }}"
http = "{{ eq $.Values.listen "::" | ternary "[::]" $.Values.listen }}:7401"
{{- if has "gateway" $group.roles }}
resp = "{{ $name }}.{{ include "synod.domain" $ }}:6379"
resp-listen = "{{ $.Values.listen }}"
{{- if $.Values.sentinel }}
sentinel = "{{ $name }}.{{ include "synod.domain" $ }}:26379"
sentinel-listen = "{{ $.Values.listen }}"
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Not empty if a Job bootstraps the cluster. helm template always renders an installation, but its lookups find no Secret. */}}
{{- define "synod.bootstraps" -}}
{{- if and .Release.IsInstall (not (include "synod.restoredNode" .)) }}
{{- if kindIs "bool" .Values.autoBootstrap }}
{{- ternary "true" "" .Values.autoBootstrap }}
{{- else if lookup "v1" "Secret" .Release.Namespace (.Values.secret | default .Release.Name) }}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | empty | ternary "true" "" }}
{{- end }}
{{- end }}
{{- end }}

{{/* The node that a restore writes, or nothing if there is no restore. */}}
{{- define "synod.restoredNode" -}}
{{- with .Values.restore }}
{{- if and .survivors .backupClaim }}{{ fail "restore: expected either survivors or backupClaim, found both" }}{{ end }}
{{- if .survivors }}{{ first .survivors }}{{ else if .backupClaim }}{{ $.Release.Name }}-0{{ end }}
{{- end }}
{{- end }}
