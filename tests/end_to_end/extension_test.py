"""Runs the example's state machine and roles against an unmodified Synod, as separate processes and in one process."""

import os
import subprocess

import pytest

from cluster import EVERY_ROLE, Client, Cluster, ReplyError, wait_until

BANK = os.environ["BANK_BIN"]  # the directory of the example's programs
LAYOUT = {
    "a": EVERY_ROLE + ["auditor"],
    "b": EVERY_ROLE + ["branch"],
    "c": EVERY_ROLE + ["branch"],
    "d": ["payer", "head-office"],
}


def use_bank(ports):
    clients = [Client(p) for p in ports]
    for i in range(4):
        assert clients[i % 3]("BANK.OPEN", "account%d" % i, 100) == "OK", "an account is opened"
    for i in range(300):
        try:
            clients[i % 3]("BANK.MOVE", "account%d" % (i % 4), "account%d" % ((i * 7 + 1) % 4), i % 50)
        except ReplyError as problem:
            assert "not enough money" in str(problem), str(problem)
    for c in clients:
        assert c("BANK.TOTAL") == 400, "transfers changed the total"
    try:
        clients[0]("BANK.OPEN", "rich", 10**9)
        pytest.fail("the limit in the cluster file is not enforced")
    except ReplyError as problem:
        assert "from 0 to 1000" in str(problem), str(problem)
    assert (
        clients[0].pipeline([["MULTI"], ["BANK.MOVE", "account0", "account1", 0], ["BANK.BALANCE", "account1"], ["EXEC"]])[3][1]
        >= 0
    ), "transactions work on any state machine"


def check_auditor(cluster):
    auditor = lambda: cluster.status()["a"]["roles"]["auditor"]
    wait_until(lambda: auditor()["attempts"] >= 76, "the auditor has seen all moves from account0")
    assert auditor()["missed slots"] == 0


def check_payer(cluster, kills):
    """Each payment of a standing order is performed exactly once, even if the payer's replica is killed."""
    c = Client(cluster.resp["c"])

    def balance(account):
        try:
            return c("BANK.BALANCE", account)
        except ReplyError:  # during an election
            return -1

    c("BANK.OPEN", "landlord", 0)
    c("BANK.OPEN", "rent", 1000)
    wait_until(lambda: balance("landlord") > 20, "the standing order is paid")
    if kills:
        before = balance("landlord")
        cluster.kill("a")  # A client without a local replica uses the first one.
        wait_until(lambda: balance("landlord") > before + 20, "payments continue through the other nodes")
        cluster.start("a")
    wait_until(lambda: balance("rent") == 0, "all rent is paid", 60)
    payer = lambda: cluster.status()["d"]["roles"]["payer"]
    wait_until(lambda: payer()["refused"] > 0 and payer()["paid"] > 0, "the payer has received its results")
    status = payer()
    assert status["unknown"] == 0 and status["paid"] == 1000, "each payment is made once: %s" % status
    assert balance("landlord") == 1000, "payments are missing from the balance"


def check_offices(cluster, kills):
    """Typed peers, spawning and a handle in a message work between three nodes. The loss of the clerk's node is noticed."""

    def count(node, role, name):
        return cluster.status()[node].get("roles", {}).get(role, {}).get(name, 0)

    def wait_for_statements():
        for node in "bc":
            wait_until(lambda: count(node, "branch", "printed") > 0, "branch %s has a statement printed" % node, 60)
        wait_until(lambda: count("d", "head-office", "statements") > 1, "the head office receives statements", 60)

    wait_for_statements()
    if kills:
        cluster.kill("b", "c")
        cluster.start("b", "c")
        wait_for_statements()
        assert count("d", "head-office", "clerks") > 1, "a lost clerk is replaced"


def bank_cluster():
    extra = '[auditor]\naccount = "account0"\n[payer]\ninterval = "1ms"\n[state-machine]\nname = "bank"\nmax-amount = 1000\n'
    return Cluster(LAYOUT, extra=extra, program=os.path.join(BANK, "bank-node"))


def test_the_bank_runs_in_one_process():
    cluster = bank_cluster()
    data = os.path.join(cluster.dir, "one-process")
    process = subprocess.Popen(
        [os.path.join(BANK, "bank-dev"), "--config-file=" + cluster.config, "--data-dir=" + data],
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        for line in process.stdout:
            if line.startswith("Ctrl-C"):
                break
        c = Client(cluster.resp["a"])
        assert c("BANK.TOTAL") == 0, "a new bank is empty"
        use_bank(cluster.resp.values())
        check_auditor(cluster)
        check_payer(cluster, False)
        check_offices(cluster, False)
    finally:
        process.terminate()
        assert process.wait(10) == 0, "bank-dev did not stop cleanly"


def test_the_bank_runs_as_separate_processes(start):
    cluster = start(bank_cluster())
    cluster.leader()
    use_bank(cluster.resp.values())
    check_auditor(cluster)
    check_payer(cluster, True)
    check_offices(cluster, True)
    for name in "dabc":
        assert cluster.terminate(name) == 0, "node %s did not stop cleanly" % name
    verified = subprocess.run([os.path.join(BANK, "bank-ctl"), "verify", cluster.data("a")], stdout=subprocess.PIPE, text=True)
    assert verified.returncode == 0, "bank-ctl verify: " + verified.stdout
