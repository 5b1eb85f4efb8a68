"""Hosts in network namespaces, rate limits and packet delays. Needs root, and raises OSError if the kernel lacks a feature."""

import contextlib
import fcntl
import os
import struct
import subprocess
import sys

from isolation import own_mounts, own_network, run

DELAY = os.path.join(os.path.dirname(os.path.abspath(__file__)), "delay.py")


def ip(*arguments):
    run("ip", *arguments)


@contextlib.contextmanager
def own_namespaces():
    """Hides the block's devices and named namespaces from the machine. They vanish with their processes, even after SIGKILL."""
    with own_network(), own_mounts():
        run("mount", "--mkdir", "-t", "tmpfs", "synod-test", "/run/netns")
        yield


class Network:
    """Hosts on one bridge, for use inside own_namespaces().

    The bridge is called `name`. A host's namespace and its port on the bridge are called `name + host`, and its own device is e0.
    """

    def __init__(self, name, addresses, cleanup):
        """`addresses` maps the hosts to addresses of one /24 subnet. The ExitStack `cleanup` removes the network."""
        self.name, self.addresses = name, addresses
        ip("link", "add", "name", name, "up", "type", "bridge")
        cleanup.callback(ip, "link", "delete", name)
        for host, address in addresses.items():
            ip("netns", "add", name + host)
            cleanup.callback(ip, "netns", "delete", name + host)
            ip(
                "link",
                "add",
                "name",
                name + host,
                "up",
                "master",
                name,
                "type",
                "veth",
                "peer",
                "name",
                "e0",
                "netns",
                name + host,
            )
            cleanup.callback(ip, "link", "delete", name + host)  # Deleting a namespace removes its links only later.
            self.ip(host, "address", "add", address + "/24", "dev", "e0")
            for device in "e0", "lo":
                self.ip(host, "link", "set", device, "up")

    def on(self, host):
        """Returns the start of a command that runs on this host."""
        return ["ip", "netns", "exec", self.name + host]

    def ip(self, host, *arguments):
        ip("-n", self.name + host, *arguments)


def limit_rate(device, megabits_per_second, burst="20kb", latency="100ms", prefix=()):
    """Limits the device's outgoing traffic. `burst` and `latency` are those of tc-tbf, and `prefix` comes from Network.on()."""
    run(
        *prefix,
        "tc",
        "qdisc",
        "add",
        "dev",
        device,
        "root",
        "tbf",
        "rate",
        "%dmbit" % megabits_per_second,
        "burst",
        burst,
        "latency",
        latency
    )


def add_tun_device(name, cleanup, has_offload=False):
    """Returns the descriptor of a new device for delay_packets(). With `has_offload`, TCP segments pass in groups of up to 64 KiB."""
    set_interface, tun_with_virtio_header = 0x400454CA, 0x5001  # TUNSETIFF: IFF_TUN | IFF_NO_PI | IFF_VNET_HDR
    set_offload, checksums_and_segmentation = 0x400454D0, 0x3  # TUNSETOFFLOAD: TUN_F_CSUM | TUN_F_TSO4
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    cleanup.callback(os.close, device)
    fcntl.ioctl(device, set_interface, struct.pack("16sH22x", name.encode(), tun_with_virtio_header))
    if has_offload:
        fcntl.ioctl(device, set_offload, checksums_and_segmentation)
    return device


def delay_packets(devices, round_trip_seconds, cleanup):
    """Forwards each packet after half a round trip, until the cleanup. `devices` maps destination addresses to tun descriptors."""
    command = [sys.executable, DELAY, str(round_trip_seconds / 2), *("%s=%d" % each for each in devices.items())]
    process = cleanup.enter_context(subprocess.Popen(command, pass_fds=devices.values()))
    cleanup.callback(process.kill)
