"""The address at which other devices in the local network reach this machine."""

import socket
import struct
from contextlib import suppress
from pathlib import Path

GET_ADDRESS = 0x8915
"""`SIOCGIFADDR` of linux/sockios.h, the request for an interface's IPv4 address."""

ADDRESS_BYTES = slice(20, 24)
"""Where the answer to that request has the address."""


def lan_address() -> str:
    """Return the IPv4 address of the interface with the default route; else the machine's name."""
    with suppress(OSError, ImportError), socket.socket() as probe:
        import fcntl

        rows = [line.split() for line in Path("/proc/net/route").read_text("ascii").splitlines()]
        for name, *_ in sorted(rows[1:], key=lambda row: int(row[7], 16)):  # by their masks
            answer = fcntl.ioctl(probe, GET_ADDRESS, struct.pack("256s", name.encode()))
            return socket.inet_ntoa(answer[ADDRESS_BYTES])
    return socket.gethostname()
