"""Drops or delays the packets of chosen TCP ports, on the loopback device of a private network namespace."""

import contextlib
import pathlib

from isolation import own_network, run
from network import add_tun_device, delay_packets, ip, limit_rate


class Loopback(contextlib.ExitStack):
    """Moves this thread to a new network until close(). Without root, the thread stays in the host's network, and no fault is supported."""

    def __init__(self):
        super().__init__()
        self.is_private = False
        with contextlib.suppress(OSError):
            self.enter_context(own_network())
            ip("link", "set", "lo", "mtu", "1500")  # The rate limit would drop packets that exceed its burst.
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
    return {int(line.split()[3].rpartition(":")[2]) for line in run("ss", "-Hatnp").splitlines() if "pid=%d," % pid in line}


@contextlib.contextmanager
def silent_ports(ports):
    rules = "".join("tcp %s { %s } drop; " % (side, ", ".join(map(str, ports))) for side in ("sport", "dport"))
    run("nft", "table ip silent { chain input { type filter hook input priority 0; %s}; }" % rules)
    try:
        yield
    finally:
        run("nft", "delete table ip silent")


@contextlib.contextmanager
def slow_ports(ports, megabits_per_second, round_trip_seconds):
    """Redirects the packets to a tun device with a rate limit, from which they return after a delay."""
    with contextlib.ExitStack() as cleanup:
        device = add_tun_device("slow", cleanup)
        # By default, the kernel accepts packets of 127.0.0.1 only from the loopback device.
        for setting, value in (
            ("slow/route_localnet", "1"),
            ("slow/accept_local", "1"),
            ("slow/rp_filter", "0"),
            ("all/rp_filter", "0"),
        ):
            pathlib.Path("/proc/sys/net/ipv4/conf", setting).write_text(value)
        ip("link", "set", "slow", "up")
        limit_rate("slow", megabits_per_second)
        delay_packets({"127.0.0.1": device}, round_trip_seconds, cleanup)
        run("tc", "qdisc", "add", "dev", "lo", "ingress")
        cleanup.callback(run, "tc", "qdisc", "delete", "dev", "lo", "ingress")
        for port in ports:
            for side in "sport", "dport":
                run(
                    *f"tc filter add dev lo ingress protocol ip u32 match ip {side} {port} 0xffff action mirred egress redirect dev slow".split()
                )
        yield
