# config/manual/operators/kubernetes.md has the procedures.

image:
  repository: localhost/synod
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: []      # names
  node: synod-node     # for your own image: a program with the options of synod-node
  control: synod-ctl   # the program that changes members and restores

replicas: 3            # nodes with every role
readReplicas: 0        # further nodes that hold the data and serve clients, but do not vote
gateways: 0            # further nodes that only serve clients
removedNodes: []       # to lower one of these three numbers, run synod-ctl remove-node, and name the pods here
roles: [gateway]       # of the first kind of nodes, in addition to replica, leader and acceptor
stateMachine: key-value
sentinel: false        # true: gateways also answer Sentinel's commands at port 26379, without a login

# Whether a Job runs synod-ctl init. Upgrades never do, so losing all claims causes an outage instead of an empty store.
# helm-install: only that command does, if the Secret exists. true: also each result of helm template, as in Argo CD. false: never.
autoBootstrap: helm-install

secret: ""             # an existing Secret with the keys "secret" and "users"; default: the name of the release
tls:
  secret: ""           # an existing Secret of the type kubernetes.io/tls, for clients; required unless config.allow-plain-traffic is true
nodeTls:               # Certificates between the nodes. Both are existing Secrets with tls.crt, tls.key and ca.crt, as cert-manager writes them.
  secret: ""           # has the names of all pods, and the usages "server auth" and "client auth"
  clientSecret: ""     # for the Jobs; has only the usage "client auth"
  keepsSecret: false   # true: nodes also accept the shared secret, while a running cluster moves to certificates

# The request and the limit of each node, in Mi or Gi. The default limits follow from it; see sizing.md.
memory: 2Gi
cpu: 250m              # the request; a limit would pause nodes and cause elections
storage:
  size: 10Gi           # see sizing.md; fixed at the installation
  className: ""        # default: that of the Kubernetes cluster

placement:             # Nodes are spread over hosts and zones if possible. Require both in production.
  oneNodePerHost: false  # true: a node waits rather than sharing a host
  requireZones: false    # true: a node waits rather than making the zones uneven
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""

backup:
  enabled: false       # the claim RELEASE-backups outlives the release
  schedule: "17 3 * * *"
  keep: 7
  size: 10Gi
  className: ""

# While `survivors` or `backupClaim` is set, all nodes are stopped, and a Job restores.
restore:
  survivors: []        # pods whose claims have survived; the first claim receives the new cluster
  pastGaps: false      # accept that the survivors lack writes
  backupClaim: ""
  backupFile: ""       # default: the latest one
  id: ""               # a restore runs once for each id; default: the revision, which is always 1 with helm template

monitoring:
  open: false          # /metrics needs no login
  podMonitor: false    # for the Prometheus operator; implies `open`
  rules: ""            # for the same: --set-file monitoring.rules=config/monitoring/alerts.yml
  labels: {}           # with which Prometheus selects both

clusterDomain: cluster.local
listen: 0.0.0.0        # "::" if pods have IPv6 addresses
securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
podLabels: {}          # both also for Jobs, which finish only if their sidecars are native ones
podAnnotations: {}
extraArgs: []          # such as --log-json

# Further keys and tables of the cluster file, such as {leader: {min-timeout: 1s}}. They override those of the chart.
# After a mistake here, no pod can restart until you correct it.
config: {}
