"""Drops or delays the packets of chosen TCP ports, on the loopback device of a private network namespace."""

import contextlib
import fcntl
import os
import pathlib
import struct
import subprocess
import sys

from isolation import own_network

DELAY = pathlib.Path(__file__).resolve().parents[2] / "tests/rig/delay.py"


def run(command):
    """Returns the output of the command, or raises OSError."""
    done = subprocess.run(command.split(), capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError("%s: %s" % (command, done.stderr.strip()))
    return done.stdout


class Loopback(contextlib.ExitStack):
    """Moves this thread to a new network until close(). Without root, the thread stays in the host's network, and no fault is supported."""

    def __init__(self):
        super().__init__()
        self.is_private = False
        with contextlib.suppress(OSError):
            self.enter_context(own_network())
            run("ip link set lo mtu 1500")  # The rate limit would drop packets that exceed its burst.
            self.is_private = True

    def start(self, fault):
        """Starts silent_ports() or slow_ports(). Closing the result or this network stops the fault."""
        if not self.is_private:
            raise PermissionError("the host's network must stay unchanged")
        active = self.enter_context(contextlib.ExitStack())
        active.enter_context(fault)
        return active

    def supports(self, fault):
        try:
            self.start(fault).close()
        except OSError:
            return False
        return True


def ports_of(pid):
    """Returns the local ports of the process's listeners and connections."""
    return {int(line.split()[3].rpartition(":")[2]) for line in run("ss -Hatnp").splitlines() if "pid=%d," % pid in line}


@contextlib.contextmanager
def silent_ports(ports):
    rules = "".join("tcp %s { %s } drop; " % (side, ", ".join(map(str, ports))) for side in ("sport", "dport"))
    run("nft table ip silent { chain input { type filter hook input priority 0; %s}; }" % rules)
    try:
        yield
    finally:
        run("nft delete table ip silent")


@contextlib.contextmanager
def slow_ports(ports, megabits_per_second, round_trip_seconds):
    """Redirects the packets to a tun device with a rate limit, from which delay.py returns them."""
    set_interface, tun_with_virtio_header = 0x400454CA, 0x5001  # TUNSETIFF: IFF_TUN | IFF_NO_PI | IFF_VNET_HDR
    with contextlib.ExitStack() as cleanup:
        device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        cleanup.callback(os.close, device)
        fcntl.ioctl(device, set_interface, struct.pack("16sH22x", b"slow", tun_with_virtio_header))
        # By default, the kernel accepts packets of 127.0.0.1 only from the loopback device.
        for setting, value in ("slow/route_localnet", "1"), ("slow/accept_local", "1"), ("slow/rp_filter", "0"), ("all/rp_filter", "0"):
            pathlib.Path("/proc/sys/net/ipv4/conf", setting).write_text(value)
        run("ip link set slow up")
        run("tc qdisc add dev slow root tbf rate %dmbit burst 20kb latency 100ms" % megabits_per_second)
        delay = cleanup.enter_context(subprocess.Popen([sys.executable, DELAY, str(round_trip_seconds / 2), "127.0.0.1=%d" % device], pass_fds=[device]))
        cleanup.callback(delay.kill)
        run("tc qdisc add dev lo ingress")
        cleanup.callback(run, "tc qdisc delete dev lo ingress")
        for port in ports:
            for side in "sport", "dport":
                run("tc filter add dev lo ingress protocol ip u32 match ip %s %d 0xffff action mirred egress redirect dev slow" % (side, port))
        yield
