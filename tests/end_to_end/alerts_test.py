"""Prometheus scrapes three real nodes with the files of config/monitoring. Every query of the dashboard returns data, and alerts
fire for real faults. Only addresses, intervals and the waiting times of the alerts are changed. The Redis exporter works too."""

import json
import os
import re
import signal
import subprocess
import urllib.parse

import pytest

from cluster import ctl, free_ports, make_certificate, wait_until
from monitoring import EXAMPLES, example, get, program, series_of, server
from secure_cluster import PASSWORD, SecureCluster

EXTRA = '[replica]\nsnapshot-after = "256KiB"\nsnapshot-rate = "64KiB"\nsnapshot-chunk = "16KiB"\n'
PATIENCE = 90


def promtool(*arguments, text=None):
    done = subprocess.run([program("promtool"), *map(str, arguments)], input=text, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, "promtool %s: %s%s" % (arguments, done.stdout, done.stderr)


def test_each_alert_has_an_action_and_passes_its_test():
    tests = os.path.join(os.path.dirname(__file__), "alerts_test.yml")
    promtool("check", "config", EXAMPLES / "prometheus.yml")
    promtool("test", "rules", tests)
    rules = (EXAMPLES / "alerts.yml").read_text()
    names = re.findall(r"alert: (\w+)", rules)
    assert names == re.findall(r"- name: (\w+)", open(tests).read()), "each alert has a test"
    assert rules.count("  action: ") == len(names), "each alert says what to do"


def test_each_alert_links_to_its_own_section_of_the_runbook():
    page = "config/manual/operators/runbook.md"
    sections = re.findall(r"^### (Synod\w+)\n\n[^#\s]", (EXAMPLES.parents[1] / page).read_text(), re.M)
    rules = [rule.split("\n", 1) for rule in (EXAMPLES / "alerts.yml").read_text().split("- alert: ")[1:]]
    assert sections and sections == [name for name, _ in rules], "each alert has a section with a text"
    for name, rule in rules:
        assert re.findall(r'runbook_url: "(.*)"', rule) == ["file:///usr/share/doc/synod/%s#%s" % (page, name.lower())], name


class Prometheus:
    def __init__(self, cluster):
        self.port = free_ports(1)[0]
        targets = {"127.0.0.1:%d" % (7401 + i): "127.0.0.1:%d" % cluster.http[name] for i, name in enumerate("abc")}
        with open(cluster.path("prometheus.yml"), "w") as f:
            f.write(example("prometheus.yml", {**targets, ": 5s": ": 1s"}))
        with open(cluster.path("alerts.yml"), "w") as f:
            f.write(re.sub(r"for: \w+", "for: 1s", example("alerts.yml", {})))
        self.command = [
            program("prometheus"),
            "--config.file=" + cluster.path("prometheus.yml"),
            "--storage.tsdb.path=" + cluster.path("tsdb"),
            "--web.listen-address=127.0.0.1:%d" % self.port,
        ]

    def query(self, expression):
        status, body = get(self.port, "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
        assert status != 400, "%s: %s" % (expression, body)
        return json.loads(body)["data"]["result"] if status == 200 else []

    def fires(self, alert, node=None):
        return bool(self.query('ALERTS{alertstate="firing",alertname="%s"%s}' % (alert, ',node="%s"' % node if node else "")))

    def expect(self, alert, node=None, fires=True):
        wait_until(lambda: self.fires(alert, node) == fires, "%s %s" % (alert, "fires" if fires else "ends"), PATIENCE)


@pytest.fixture
def cluster(serving):
    cluster = serving(SecureCluster(EXTRA, nodes="abc", has_http=True))
    client = cluster.client("a")
    client.retry("SET", "private-key", "private-value")
    client.retry("GET", "private-key")
    return cluster


@pytest.fixture
def prometheus(start, cluster):
    prometheus = Prometheus(cluster)
    start(server(*prometheus.command))
    wait_until(lambda: len(prometheus.query("synod_node_ready == 1")) == 3, "all nodes are scraped", PATIENCE)
    return prometheus


def test_metrics_are_valid_and_contain_no_user_data(cluster):
    used = set(re.findall(r"synod_\w+", re.sub(r"action: .*", "", (EXAMPLES / "alerts.yml").read_text())))
    for node in "abc":
        text = get(cluster.http[node], "/metrics")[1]
        promtool("check", "metrics", text=text)
        series = series_of(text)
        assert len(series) <= 400 and series['synod_omitted_entries{node="%s"}' % node] == 0, "%d series" % len(series)
        assert "private" not in text, "the metrics contain a key or a value"
        missing = used - {name.split("{")[0] for name in series}
        assert not missing, "the rules use unknown metrics: %s" % missing


def test_every_query_of_the_dashboard_returns_data(cluster, prometheus):
    client = cluster.client("a")

    def has_data(expression):
        client.pipeline([("SET", "private-key", "private-value")])  # Percentiles need recent samples.
        client("GET", "private-key")
        return any(each["value"][1] != "NaN" for each in prometheus.query(expression))

    for panel in json.loads((EXAMPLES / "grafana-dashboard.json").read_text())["panels"]:
        for target in panel.get("targets", []):
            expression = target["expr"].replace("$job", "synod").replace("$__rate_interval", "1m")
            wait_until(lambda: has_data(expression), "data for " + expression, PATIENCE)


def test_the_redis_exporter_reads_a_node(cluster):
    port = free_ports(1)[0]
    cluster.set_users({"default": "read,write", "exporter": "read,admin"})
    wait_until(lambda: cluster.connect(None).pipeline([("AUTH", "exporter", PASSWORD["password"])]) == ["OK"], "the new user")
    with server(
        program("prometheus-redis-exporter"),
        "--redis.addr=rediss://127.0.0.1:%d" % cluster.port,
        "--redis.user=exporter",
        "--redis.password=" + PASSWORD["password"],
        "--skip-tls-verification",
        "--web.listen-address=127.0.0.1:%d" % port,
    ):
        wait_until(lambda: get(port, "/metrics")[0] == 200, "the exporter starts", PATIENCE)
        series = series_of(get(port, "/metrics")[1])
    for name in [
        "up",
        "connected_clients",
        "memory_used_bytes",
        "memory_max_bytes",
        "memory_used_rss_bytes",
        "config_maxmemory",
        "config_maxclients",
        "commands_processed_total",
        'commands_total{cmd="set"}',
        'db_keys{db="db0"}',
        "keyspace_hits_total",
        "net_input_bytes_total",
        "net_output_bytes_total",
        "connections_received_total",
        "cpu_user_seconds_total",
    ]:
        assert series.get("redis_" + name, 0) > 0, "the exporter lacks redis_" + name
    for name in ["slowlog_length", "expired_keys_total", "evicted_keys_total", "keyspace_misses_total", "uptime_in_seconds"]:
        assert "redis_" + name in series, "the exporter lacks redis_" + name


def test_alerts_fire_for_an_old_backup_and_an_expiring_certificate(cluster, prometheus):
    prometheus.expect("SynodBackupIsOld")
    ctl("--config-file=" + cluster.config, "backup", cluster.path("backup"))
    prometheus.expect("SynodBackupIsOld", fires=False)
    assert not prometheus.fires("SynodCertificateExpires"), "an alert fires for a certificate of 30 days"
    cluster.certificate += make_certificate(cluster.path("server"), days=5)
    prometheus.expect("SynodCertificateExpires", "a")


def test_alerts_fire_for_a_dead_node_and_a_full_disk(cluster, prometheus):
    """The reserve is larger than any disk."""
    ctl("--config-file=" + cluster.config, "backup", cluster.path("backup"))
    wait_until(
        lambda: prometheus.query('synod_node_last_backup_timestamp_seconds{node="c"} > 0'), "node c knows of the backup", PATIENCE
    )
    with open(cluster.path("full.conf"), "w") as f:
        f.write(open(cluster.config).read() + '[acceptor]\ndisk-reserve = "1000000GiB"\n')
    cluster.kill("c")
    prometheus.expect("SynodNodeDown")
    prometheus.expect("SynodNoFailureLeft", "a")
    cluster.launch("c", config=cluster.path("full.conf"))
    prometheus.expect("SynodDiskFull", "c")
    assert prometheus.query('synod_node_last_backup_timestamp_seconds{node="c"} > 0'), "a restart loses the time of the backup"
    restarts = prometheus.query("changes(synod_http_start_timestamp_seconds[30m])")
    assert {each["metric"]["node"]: each["value"][1] for each in restarts} == {"a": "0", "b": "0", "c": "1"}, "counted restarts"


def test_alerts_fire_for_a_lagging_replica_and_then_for_a_lost_majority(cluster, prometheus):
    cluster.kill("c")
    client = cluster.client("a")
    for i in range(200):  # Fetching the snapshot takes more than three minutes.
        client.retry("SET", "large:%d" % i, bytes(64 << 10), limit=PATIENCE)
    wait_until(
        lambda: client("SET", "more", bytes(256 << 10)) and prometheus.query("min(synod_acceptor_first_kept_slot) > 150"),
        "the logs are truncated",
        PATIENCE,
    )
    cluster.start("c")
    prometheus.expect("SynodReplicaLags", "c")
    assert get(cluster.http["c"], "/readyz")[1].startswith("lagging"), "a lagging node is ready"
    for node in "bc":
        cluster.signal(node, signal.SIGSTOP)
    prometheus.expect("SynodNoMajority", "a")
    cluster.signal("b", signal.SIGCONT)
    prometheus.expect("SynodNoMajority", "a", fires=False)
    for node in "ab":
        cluster.signal(node, signal.SIGSTOP)
    prometheus.expect("SynodClusterDown")
