# Gives each node its name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "synod.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "synod.labels" . | nindent 4 }}
    synod/is-node: "true"
  ports: [{name: tcp-redis, port: 6379}, {name: tcp-nodes, port: 7301}, {name: http, port: 7401}{{ if .Values.sentinel }}, {name: tcp-sentinel, port: 26379}{{ end }}]
---
# One address for clients, also as their sentinel.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "synod.labels" . | nindent 4 }}
spec:
  selector: {{- include "synod.labels" . | nindent 4 }}
    synod/has-gateway: "true"
  ports: [{name: tcp-redis, port: 6379}{{ if .Values.sentinel }}, {name: tcp-sentinel, port: 26379}{{ end }}]
