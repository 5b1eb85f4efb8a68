"""The procedures of config/manual/operators/kubernetes.md, as printed, while a client with Sentinel settings writes."""

import base64
import contextlib
import itertools
import json
import os
import pathlib
import re
import subprocess
import threading
import time
import urllib.error
import urllib.request

import pytest
import redis
import redis.sentinel

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = "config/manual/operators/kubernetes.md"
CHANGE = re.search(r"^change\(\).*\n", (ROOT / PAGE).read_text(), re.M)[0]
INSTALL = "helm install synod config/helm --wait --set tls.secret=synod-tls"
PATIENCE = 300  # seconds

pytestmark = [
    pytest.mark.skipif("SYNOD_OWN_KUBERNETES" not in os.environ, reason="needs tests/kubernetes/run"),
    pytest.mark.timeout(1200),
]
namespaces = ("case-%d" % number for number in itertools.count(os.getpid() * 100))


def shell(commands, check=True):
    done = subprocess.run(["bash", "-ec", CHANGE + commands], cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE)
    assert not check or done.returncode == 0, commands + "\n" + done.stdout + done.stderr
    return done.stdout


def await_true(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end
        time.sleep(1)


def status(pod="synod-0"):
    return shell("kubectl exec %s -- synod-ctl status" % pod, check=False)


def pod_ids():
    return set(shell("kubectl get pods -l synod/is-node -o jsonpath='{.items[*].metadata.uid}'").split())


@contextlib.contextmanager
def deleting_pods(count):
    """Waits until that many of the pods are gone. The wait of kubectl 1.34 can hang if a new pod has the same name."""
    before = pod_ids()
    yield
    await_true(lambda: len(before - pod_ids()) == count)


class Namespace:
    """A namespace with the policy "restricted", the documented secret, and a thread that adds numbers to a set."""

    def __init__(self):
        self.name = next(namespaces)
        shell(
            "kubectl create namespace {0}; kubectl label namespace {0} pod-security.kubernetes.io/enforce=restricted;"
            "kubectl config set-context --current --namespace {0}".format(self.name)
        )
        self.follow("The secret")
        self.password = base64.b64decode(shell("kubectl get secret synod -o jsonpath={.data.password}")).decode()
        certificate = base64.b64decode(shell(r"kubectl get secret synod-tls -o jsonpath='{.data.tls\.crt}'")).decode()
        self.tls = dict(ssl=True, ssl_ca_data=certificate, ssl_check_hostname=False)  # Further releases use it too.
        self.acknowledged, self.longest_pause, self.last_check = [], 0, time.monotonic()
        self.stopping = threading.Event()
        self.writer = threading.Thread(target=self.write)

    def follow(self, title):
        return shell(shell("tests/tools/documented-commands %s '%s'" % (PAGE, title)))

    def host(self, name):
        return "%s.%s.svc.cluster.local" % (name, self.name)

    def options(self):
        return dict(password=self.password, socket_timeout=7, socket_connect_timeout=1, **self.tls)

    def direct(self, name):
        return redis.Redis(self.host(name), **self.options())

    def master(self, release="synod"):
        sentinel = redis.sentinel.Sentinel([(self.host(release), 6379)], sentinel_kwargs=self.options())
        return sentinel.master_for("mymaster", **self.options())

    def write(self):
        client, last = self.master(), None
        for number in itertools.count():
            if self.stopping.wait(0.01):
                return
            try:
                client.sadd("numbers", number)
            except redis.RedisError:
                continue
            self.acknowledged.append(number)
            self.longest_pause, last = max(self.longest_pause, time.monotonic() - last if last else 0), time.monotonic()

    def stored(self, release="synod"):
        return set(map(int, self.master(release).smembers("numbers")))

    def check(self, after, tolerated=1):
        """Waits for a healthy cluster and further writes. Then no acknowledged write may be missing."""
        await_true(lambda: "is healthy, and survives %d more" % tolerated in status())
        count = len(self.acknowledged)
        await_true(lambda: len(self.acknowledged) > count + 100)
        assert not set(self.acknowledged) - self.stored()
        print(
            "\n%s: %.0f s, %d writes, longest pause %.1f s"
            % (after, time.monotonic() - self.last_check, count, self.longest_pause),
            end="",
        )
        self.longest_pause, self.last_check = 0, time.monotonic()


@pytest.fixture
def space(request):
    made, failures = Namespace(), request.session.testsfailed
    yield made
    made.stopping.set()
    if request.session.testsfailed > failures:
        print(
            status(), shell("kubectl get pods,pvc; kubectl logs --prefix --tail=15 -l app.kubernetes.io/name=synod", check=False)
        )
    shell("kubectl delete statefulsets,cronjobs,jobs,pods --all")


def test_each_procedure_of_the_page_is_followed():
    text = (ROOT / PAGE).read_text()
    followed = set(re.findall(r'follow\("(.*?)"', pathlib.Path(__file__).read_text())) | {"The image"}  # build-images
    assert set(re.findall("^## (.*)", text, re.M)) <= followed


@pytest.mark.parametrize(
    "values, reason",
    [
        ("replica=3", "replica"),
        ("replicas=0", "replicas"),
        ("memory=2G", "memory"),
        ("memory=64Mi,tls.secret=any", "at least"),
        ("config.http-tls=true,config.allow-plain-traffic=true", "needs tls.secret"),
        ("config.auto-bootstrap=true,tls.secret=any", "autoBootstrap"),
        ("restore.survivors={synod-3},tls.secret=any", "found synod-3"),
        ("nodeTls.secret=nodes,tls.secret=any", "needs nodeTls.clientSecret"),
        ("replicas=3", "passwords would cross the network in clear"),
        ("config.allow-plain-traffic=false", "passwords would cross the network in clear"),
    ],
)
def test_wrong_values_are_refused(values, reason):
    assert reason in shell("! helm template synod config/helm --set '%s' 2>&1" % values)


def template(options=""):
    return shell("helm template one config/helm --set tls.secret=any " + options)


def test_the_alerts_name_the_job_of_the_release():
    assert 'up{job="shop/one"}' in template("""--namespace shop --set-literal 'monitoring.rules=expr: up{job=~"synod.*"}'""")


def test_helm_template_bootstraps_and_allows_plain_traffic_only_on_request():
    assert "one-init-" not in template() and "allow-plain-traffic" not in template()
    assert "one-init-" in template("--set autoBootstrap=true")
    assert "allow-plain-traffic = true" in template("--set tls.secret=,config.allow-plain-traffic=true")


def test_only_nodes_get_the_certificate_of_nodes_and_it_replaces_the_secret():
    options = "--set autoBootstrap=true,backup.enabled=true,nodeTls.secret=of-nodes,nodeTls.clientSecret=of-jobs"
    text = template(options)
    for document in text.split("\n---\n"):
        assert ('"of-nodes"' in document) == ("\nkind: StatefulSet" in document)
        assert ('"of-jobs"' in document) == ("\nkind: Job" in document or "\nkind: CronJob" in document)
    assert "node-ca.crt" in text and "secret-file" not in text and "key: secret" not in text
    assert "secret-file" in template(options + ",nodeTls.keepsSecret=true")


def test_no_write_is_lost_through_an_upgrade_deleted_pods_a_deleted_claim_and_a_backup(space):
    space.writer.start()
    space.follow("Installing")
    space.check("installation")
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(space.host("synod"), **space.tls).get("key")
    before = pod_ids()
    space.follow("Upgrading")
    assert not before & pod_ids()
    space.check("rolling upgrade")
    with deleting_pods(3):
        shell("kubectl delete --wait=false pods --all")
    space.check("deletion of all pods")
    with deleting_pods(1):
        space.follow("A lost volume")
    space.check("deleted claim")
    shell("change --set backup.enabled=true")  # The writes up to the start of the Job should count.
    before = set(space.acknowledged)
    space.follow("Backups")
    space.follow("Restoring a backup")
    assert not before - space.stored("copy")
    await_true(lambda: "healthy" in status("copy-0"))
    space.check("backup and restore")


def test_no_write_is_lost_from_one_node_to_five_and_back_to_three(space):
    space.writer.start()
    shell("helm install synod config/helm --wait --set tls.secret=synod-tls,replicas=1")
    space.check("one node", tolerated=0)
    first = pod_ids()
    shell("change --set replicas=3")
    space.check("growth to three")
    space.follow("Growing")
    space.check("growth to five", tolerated=2)
    assert "would stop synod-3" in shell("! helm upgrade synod config/helm --set tls.secret=synod-tls,image.tag=next 2>&1")
    space.follow("Shrinking")
    space.check("back to three")
    assert first < pod_ids() and len(pod_ids()) == 3


def test_after_two_deleted_claims_no_pod_serves_until_the_restore(space):
    space.writer.start()
    shell(INSTALL)
    space.check("installation")
    with deleting_pods(2):
        shell("kubectl delete --wait=false pvc/data-synod-{0,1} pod/synod-{0,1}")
    await_true(lambda: "data-lost" in shell("kubectl exec synod-2 -- synod-ctl --json status", check=False))
    for number in range(3):
        with pytest.raises(redis.RedisError):
            space.direct("synod-%d.synod-nodes" % number).scard("numbers")
    before, space.acknowledged = space.acknowledged, []
    assert "may be missing" in space.follow("A lost majority of volumes")
    space.check("restore from one survivor")
    shell("helm rollback synod --wait --wait-for-jobs")
    shell("helm upgrade synod config/helm --reset-values --set tls.secret=synod-tls --wait --wait-for-jobs")
    space.check("rollback to the restore")
    lost = set(before) - space.stored()
    print("; %d of %d earlier writes are lost" % (len(lost), len(before)), end="")
    assert not lost & set(before[:100]), "the survivor had seconds to receive these"


def test_after_the_deletion_of_all_claims_no_pod_serves_until_init(space):
    shell(INSTALL)
    assert space.direct("synod").set("key", "lost")
    shell("kubectl delete --wait=false pvc/data-synod-{0,1,2} pod/synod-{0,1,2}; helm upgrade synod config/helm")
    await_true(lambda: status().count("not ready: waiting") == 3)
    assert "bootstrap it" in status()
    space.follow("All volumes are lost")
    await_true(lambda: "is healthy" in status())
    assert space.direct("synod-0.synod-nodes").get("key") is None


def test_gateways_and_read_replicas_serve_with_tls_and_are_monitored(space):
    space.tls["ssl_check_hostname"] = True
    space.writer.start()
    shell("helm install synod config/helm --wait --set tls.secret=synod-tls,memory=1Gi; change --set gateways=1,readReplicas=1")
    space.check("further pods")
    metrics = "http://%s:7401/metrics" % space.host("synod-0.synod-nodes")
    with pytest.raises(urllib.error.HTTPError):
        urllib.request.urlopen(metrics)
    for kind in "PodMonitor", "PrometheusRule":  # Only the names of the operator's types.
        version = dict(
            name="v1",
            served=True,
            storage=True,
            schema={"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
        )
        shell(
            "kubectl apply -f - <<<'%s'"
            % json.dumps(
                dict(
                    apiVersion="apiextensions.k8s.io/v1",
                    kind="CustomResourceDefinition",
                    metadata={"name": kind.lower() + "s.monitoring.coreos.com"},
                    spec=dict(
                        group="monitoring.coreos.com",
                        scope="Namespaced",
                        names={"kind": kind, "plural": kind.lower() + "s"},
                        versions=[version],
                    ),
                )
            )
        )
    shell("change --set memory=2Gi,sentinel=true")
    assert redis.Redis(space.host("synod"), 26379, **space.tls).sentinel_masters()["mymaster"]["port"] == 6379
    assert space.master().config_set("maxmemory", "768mb")
    space.follow("Monitoring")
    space.check("more memory, and monitoring")
    assert b"synod_node_ready" in urllib.request.urlopen(metrics).read()
    assert space.name + "/synod" in shell("kubectl get prometheusrule synod -o jsonpath={.spec.groups[0].rules[0].expr}")
    for pod in "synod-gateway-0", "synod-read-0":
        assert space.direct(pod + ".synod-nodes").sismember("numbers", space.acknowledged[-1])


def test_a_client_that_writes_for_ever_gets_oom_and_the_nodes_stay_below_their_limit(space):
    # These pods have no cgroups, so they get the limits that follow from 2 GiB.
    limits = "config.state-machine.store-limit=768MiB,config.state-machine.script-memory=128MiB"
    shell("helm install synod config/helm --wait --set config.allow-plain-traffic=true," + limits)
    client = redis.Redis(space.host("synod-0.synod-nodes"), password=space.password)
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        for count in itertools.count():
            client.set(count, bytes(1_000_000))
    client.delete(*range(count - 10, count))
    with pytest.raises(redis.ResponseError, match="memory"):
        client.eval("local s = ('x'):rep(1e5) for i = 1, 1e9 do redis.call('set', 's' .. i, s) end", 0)
    with deleting_pods(1):
        space.follow("A lost volume")
    for key in range(count - 10):  # Snapshots hold the old values meanwhile.
        client.set(key, b"x" * 1_000_000)
    await_true(lambda: "is healthy, and survives 1 more" in status())
    peaks = [
        int(shell("kubectl exec synod-%d -- sh -c 'grep VmHWM /proc/$(pidof synod-node)/status'" % pod).split()[1]) >> 10
        for pod in range(3)
    ]
    print("\n%d MB of data, peaks of %s MiB" % (count, peaks), end="")
    assert max(peaks) < 2048


def test_an_endless_script_fails_when_all_containers_are_killed_twice(space):
    shell(INSTALL)
    before, client = pod_ids(), space.direct("synod-0.synod-nodes")
    assert client.set("visits", 1) and client.config_set("synod-script-limit", 60_000_000_000)
    client.connection_pool.get_connection("EVAL").send_command("EVAL", "redis.call('incr', 'visits') while true do end", 0)

    def all_have_logged(text):
        return all(text in shell("kubectl logs synod-%d" % pod, check=False) for pod in range(3))

    for restarts in "111", "222":  # The kernel ends a node without memory in the same way.
        await_true(lambda: all_have_logged("has run for 10 s"))
        shell("for pod in 0 1 2; do kubectl exec synod-$pod -- sh -c 'kill -9 $(pidof synod-node)' & done; wait")
        counts = "kubectl get pods -l synod/is-node -o jsonpath='{.items[*].status.containerStatuses[0].restartCount}'"
        await_true(lambda: shell(counts).replace(" ", "") == restarts)
    await_true(lambda: all_have_logged("so it has failed without an effect"))
    await_true(lambda: "is healthy" in status())
    assert space.direct("synod-1.synod-nodes").get("visits") == b"1" and pod_ids() == before


def test_an_image_with_another_state_machine_and_role_runs_with_the_same_chart(space):
    space.follow("Your own state machine")
    space.direct("bank").execute_command("bank.open", "anna", 100)
    assert space.direct("bank-2.bank-nodes").execute_command("bank.balance", "anna") == 100
    assert "auditor" in shell("kubectl exec bank-0 -- bank-ctl status --tables", check=False)
