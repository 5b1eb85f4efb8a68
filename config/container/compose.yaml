# Three nodes on one host, each with its own container and volume. config/manual/operators/containers.md has the commands.
name: synod

x-container: &container
  image: localhost/synod
  read_only: true
  cap_drop: [ALL]

x-node: &node
  <<: *container
  depends_on: {setup: {condition: service_completed_successfully}, pages: {condition: service_started}}
  environment: {RUNTIME_DIRECTORY: /run/synod}
  mem_limit: ${SYNOD_NODE_MEMORY:-2g} # Otherwise each node would count on the memory of the whole host.
  restart: unless-stopped
  stop_grace_period: 15s
  networks: {default: {aliases: [synod]}}
  healthcheck: {test: [CMD, bash, /etc/synod/is-ready], interval: 2s, start_period: 10m}

x-config: &config {type: volume, source: config, target: /etc/synod, read_only: true, volume: {nocopy: true}}

services:
  a:
    <<: *node
    # Bootstraps the cluster once. The marker has a volume of its own, so that nodes wait if they lose their data.
    command:
      - bash
      - -c
      - |
        [ -e /var/tmp/founded ] || { until synod-ctl init; do sleep 1; done; touch /var/tmp/founded; } &
        exec synod-node --config-file=/etc/synod/cluster.conf --data-dir=/data/node --node=a
    ports: ["127.0.0.1:7201:6379", "127.0.0.1:7401:7401"]
    volumes: [*config, "pages:/run/synod", "data-a:/data", "founded:/var/tmp"]
  b:
    <<: *node
    command: synod-node --config-file=/etc/synod/cluster.conf --data-dir=/data/node --node=b
    ports: ["127.0.0.1:7202:6379", "127.0.0.1:7402:7401"]
    volumes: [*config, "pages:/run/synod", "data-b:/data"]
  c:
    <<: *node
    command: synod-node --config-file=/etc/synod/cluster.conf --data-dir=/data/node --node=c
    ports: ["127.0.0.1:7203:6379", "127.0.0.1:7403:7401"]
    volumes: [*config, "pages:/run/synod", "data-c:/data"]

  # The replicas' pages of shared memory must outlast a restart of all nodes, but a tmpfs ends with its last container.
  pages:
    <<: *container
    network_mode: none
    restart: unless-stopped
    volumes: ["pages:/run/synod"]
    command: sleep infinity

  # Writes the files that the nodes share. Files of the host would have owners and modes that nodes refuse.
  setup:
    <<: *container
    network_mode: none
    volumes: ["config:/data"]
    working_dir: /data
    command:
      - bash
      - -ec
      - |
        umask 077
        save() { cat >new && mv new $$1; } # A running node must never read half a file.
        [ -s secret ] || synod-ctl make-secret | save secret
        [ -s password ] || synod-ctl hash-password | sed -n 's/^password //p' | save password
        [ -s users ] || synod-ctl hash-password --stdin <password | sed -n 's/^hash/default read,write,script,admin,monitor/p' | save users
        save is-ready <<'END'
        exec 3<>/dev/tcp/127.0.0.1/7401 && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3 | grep ' 200 '
        END
        shared='listen = "0.0.0.0", resp-listen = "0.0.0.0:6379", http = "0.0.0.0:7401", roles = ["replica", "leader", "acceptor", "gateway"]'
        save cluster.conf <<END
        cluster = "compose"
        secret-file = "secret"
        users-file = "users"
        allow-plain-traffic = true
        node = [
          {name = "a", address = "a:7301", resp = "127.0.0.1:7201", $$shared},
          {name = "b", address = "b:7301", resp = "127.0.0.1:7202", $$shared},
          {name = "c", address = "c:7301", resp = "127.0.0.1:7203", $$shared},
        ]
        END

# The volume "founded" keeps its name, or an existing deployment would run init again.
volumes:
  {config: {}, founded: {}, data-a: {}, data-b: {}, data-c: {}, pages: {driver_opts: {type: tmpfs, device: tmpfs, o: "mode=1777"}}}
