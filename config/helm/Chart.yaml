apiVersion: v2
name: synod
description: A durable, linearizable store for Redis applications, replicated by Paxos
type: application
version: 1.2.0
appVersion: 1.2.0
kubeVersion: ">=1.27.0-0"
