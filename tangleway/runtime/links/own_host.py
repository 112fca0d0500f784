"""This machine's network addresses, which a router may change at any time. Nothing is sent."""

import socket
from contextlib import suppress
from urllib.parse import urlsplit


def host_towards(endpoints: str) -> str | None:
    """Return this machine's address on its route to a node; None if there is no route.

    Looking up a host name may take seconds.

    Args:
        endpoints: The node's `tcp://host:port`; of several, separated by commas, the first counts.
    """
    with suppress(OSError, ValueError, TypeError):
        node = urlsplit(endpoints.partition(",")[0])
        family = socket.AF_INET6 if "[" in node.netloc else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((node.hostname, node.port))
            host: str = probe.getsockname()[0]
        return f"[{host}]" if ":" in host else host
    return None


def is_own_address(address: str) -> bool:
    """Return whether one of this machine's interfaces has an IP address."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with suppress(OSError), socket.socket(family) as probe:
        probe.bind((address, 0))  # It neither listens nor sends.
        return True
    return False
