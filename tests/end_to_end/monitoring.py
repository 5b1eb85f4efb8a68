"""HTTP requests to nodes, and the servers that operators run next to a cluster."""

import contextlib
import http.client
import os
import pathlib
import subprocess
import tempfile

from cluster import check

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "config/monitoring"
SERVERS = ROOT / "build/servers"


def program(name):
    """Returns the path of haproxy, prometheus, promtool or prometheus-redis-exporter."""
    found = [path for path in (SERVERS / "usr/bin" / name, SERVERS / "usr/sbin" / name) if path.exists()]
    check(found, "%s is missing: run tests/tools/unpack-servers" % name)
    return str(found[0])


def example(name, replacements):
    """Returns a file of config/monitoring with other addresses."""
    text = (EXAMPLES / name).read_text()
    for old, new in replacements.items():
        check(old in text, "%s lacks %s" % (name, old))
        text = text.replace(old, new)
    return text


@contextlib.contextmanager
def server(*command):
    """Runs a program, and prints its output if the test fails."""
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(command, stdout=output, stderr=subprocess.STDOUT)
        try:
            yield process
        except BaseException:
            output.seek(0)
            print("---- output of %s\n%s" % (os.path.basename(command[0]), output.read()[-3000:]))
            raise
        finally:
            process.kill()
            process.wait()


def get(port, path, host="127.0.0.1", method="GET", headers=None, tls=None):
    """Returns the status and the body. The status is 0 if the port does not answer."""
    connection = (
        http.client.HTTPSConnection(host, port, timeout=30, context=tls)
        if tls
        else http.client.HTTPConnection(host, port, timeout=30)
    )
    try:
        connection.request(method, path, headers=headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as problem:
        return 0, repr(problem)
    finally:
        connection.close()


def series_of(text):
    """Returns the values of a text in Prometheus's format, by the name and labels of their series."""
    return {line.rsplit(" ", 1)[0]: float(line.rsplit(" ", 1)[1]) for line in text.splitlines() if not line.startswith("#")}


def metric(cluster, node, name, labels=""):
    status, text = get(cluster.http[node], "/metrics")
    check(status == 200, "/metrics of node %s: %s %s" % (node, status, text))
    return series_of(text).get('%s{node="%s"%s}' % (name, node, labels))
