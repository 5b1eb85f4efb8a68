apiVersion: v2
name: synod
description: A durable, linearizable store for Redis applications, replicated by Paxos
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
