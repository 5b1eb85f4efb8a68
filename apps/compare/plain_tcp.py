"""Measures what plain TCP carries from one host to several others at once.

Usage: plain_tcp.py receive SECONDS     Prints an empty line when it listens, and then the bytes per second that it received.
       plain_tcp.py send ADDRESS ...    Sends until the receivers close their connections.
"""

import contextlib
import socket
import sys
import threading
import time

PORT = 7400
WARM_UP_SECONDS = 1  # Excludes TCP's slow start.
CHUNK_BYTES = 1 << 20
TIMEOUT_SECONDS = 30


def receive_rate(connection, seconds):
    buffer, received, start = bytearray(CHUNK_BYTES), 0, time.monotonic()
    while time.monotonic() < start + seconds:
        received += connection.recv_into(buffer) or sys.exit("the sender has closed its connection")
    return received / (time.monotonic() - start)


def receive(seconds):
    with socket.create_server(("", PORT)) as listener:
        print(flush=True)
        with listener.accept()[0] as connection:
            receive_rate(connection, WARM_UP_SECONDS)
            print(receive_rate(connection, seconds))


def send(address):
    chunk = bytes(CHUNK_BYTES)
    with socket.create_connection((address, PORT)) as connection, contextlib.suppress(ConnectionError):
        while True:
            connection.sendall(chunk)


def main():
    socket.setdefaulttimeout(TIMEOUT_SECONDS)
    if sys.argv[1] == "receive":
        return receive(float(sys.argv[2]))
    senders = [threading.Thread(target=send, args=[address], daemon=True) for address in sys.argv[2:]]
    for sender in senders:
        sender.start()
    for sender in senders:
        sender.join()


with contextlib.suppress(KeyboardInterrupt):
    main()
