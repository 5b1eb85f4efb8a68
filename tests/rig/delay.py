"""Forwards IPv4 packets between tun devices after a delay, because not every kernel has netem.

Usage: delay.py SECONDS ADDRESS=DESCRIPTOR ...    Each descriptor is the open tun device of the host with that address.
"""

import collections
import contextlib
import os
import select
import socket
import sys
import time

VIRTIO_HEADER_BYTES = 10
DESTINATION = slice(VIRTIO_HEADER_BYTES + 16, VIRTIO_HEADER_BYTES + 20)
MAX_PACKET_BYTES = VIRTIO_HEADER_BYTES + 65_535
MAX_READS_AT_ONCE = 64  # A busy device must not hold up packets that are due.


def forward(delay, devices):
    in_flight = collections.deque()  # (due time, packet)
    while True:
        timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else None
        for device in select.select(devices.values(), [], [], timeout)[0]:
            with contextlib.suppress(BlockingIOError):
                for _ in range(MAX_READS_AT_ONCE):
                    in_flight.append((time.monotonic() + delay, os.read(device, MAX_PACKET_BYTES)))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, packet = in_flight.popleft()
            if packet[DESTINATION] in devices:  # The kernel also sends IPv6 multicasts.
                os.write(devices[packet[DESTINATION]], packet)


def main():
    with contextlib.suppress(PermissionError):
        os.nice(-15)  # Otherwise busy servers would lengthen the delay.
    hosts = (argument.split("=") for argument in sys.argv[2:])
    forward(float(sys.argv[1]), {socket.inet_aton(address): int(descriptor) for address, descriptor in hosts})


with contextlib.suppress(KeyboardInterrupt):
    main()
