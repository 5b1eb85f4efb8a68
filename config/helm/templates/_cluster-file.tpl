{{/* The kinds of nodes. Each kind is a StatefulSet. */}}
{{- define "synod.groups" -}}
- {name: {{ .Release.Name | quote }}, component: node, count: {{ .Values.replicas }}, roles: {{ concat (list "replica" "leader" "acceptor") .Values.roles | uniq | toJson }}}
- {name: {{ .Release.Name }}-read, component: read-replica, count: {{ .Values.readReplicas }}, roles: {{ has "gateway" .Values.roles | ternary "[replica, gateway]" "[replica]" }}}
- {name: {{ .Release.Name }}-gateway, component: gateway, count: {{ .Values.gateways }}, roles: [gateway]}
{{- end }}

{{- define "synod.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The tables that divide the memory of a node. */}}
{{- define "synod.memoryBudget" -}}
{{- $mebibytes := mul (regexFind "[0-9]+" .Values.memory) (hasSuffix "Gi" .Values.memory | ternary 1024 1) }}
{{- if lt $mebibytes 1024 }}{{ fail (printf "memory: expected at least 1Gi, found %s" .Values.memory) }}{{ end }}
{{- if eq .Values.stateMachine "key-value" }}
state-machine: {store-limit: {{ min (div (mul $mebibytes 2) 5) (div (sub $mebibytes 512) 2) }}MiB, script-memory: {{ min 512 (div $mebibytes 16) }}MiB}
{{- end }}
{{- if or (has "gateway" .Values.roles) .Values.gateways }}
gateway: {unread-limit: {{ div $mebibytes 8 }}MiB}
{{- end }}
{{- end }}

{{/* The part of the cluster file whose changes need a restart. Values are written as JSON, because toToml turns 1 into 1.0. */}}
{{- define "synod.settings" -}}
{{- $all := dict "cluster" .Release.Name "secret-file" "secret" "users-file" "users" "drain-time" "5s" "allow-plain-traffic" (not .Values.tls.secret)
      "metrics-open" (or .Values.monitoring.open .Values.monitoring.podMonitor) "state-machine" (dict "name" .Values.stateMachine) }}
{{- if .Values.tls.secret }}
{{- $_ := set $all "resp-tls" (dict "certificate" "tls.crt" "key" "tls.key") }}
{{- end }}
{{- range $key, $value := mergeOverwrite $all (include "synod.memoryBudget" . | fromYaml) .Values.config }}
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

{{/* The node that a restore writes, or nothing if there is no restore. */}}
{{- define "synod.restoredNode" -}}
{{- with .Values.restore }}
{{- if and .survivors .backupClaim }}{{ fail "restore: expected either survivors or backupClaim, found both" }}{{ end }}
{{- if .survivors }}{{ first .survivors }}{{ else if .backupClaim }}{{ $.Release.Name }}-0{{ end }}
{{- end }}
{{- end }}
