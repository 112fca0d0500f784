"""Checks that a site can listen at its ports."""

import errno
import re
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

from tangleway.basics.connections import StrangersLimit
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.operations.sites.layout import OCPP_PORTS
from tangleway.operations.sites.site_file import PartSettings
from tangleway.supervision.port_holders import port_holder


def port_findings(site: PartSettings, *, is_running: bool) -> Iterator[MachineFinding]:
    """Open all of a site's ports at once, as its start would, and yield those that fail."""
    own = _ports_of_last_start(site) if is_running else set()
    opened: dict[int, str] = {}
    with ExitStack() as sockets:
        for key, address in _listeners(site):
            try:
                parts = urlsplit(address if "//" in address else f"//{address}")
                port = parts.port
            except ValueError:  # The system chooses the port `*`.
                continue
            host = None if parts.hostname == "*" else parts.hostname
            if not port or (port in own and port not in opened):
                opened[port or 0] = key
                continue
            try:
                for each in StrangersLimit(1).listen(host, port):
                    sockets.enter_context(each)
                opened[port] = key
            except OSError as error:
                yield _refusal(key, error, host=host, port=port, other_key=opened.get(port))


def _refusal(
    key: str, error: OSError, *, host: str | None, port: int, other_key: str | None
) -> MachineFinding:
    if error.errno == errno.EADDRINUSE:
        holder = other_key or port_holder(port) or "another program"
        advice = "choose another port" + ("" if other_key else ", or stop that program")
        return MachineFinding(f"{key}: port {port} is used by {holder}", advice, CheckStatus.FAILED)

    # The service may have the right to use the port, and the network may come later.
    text = f"{key}: this machine has no address {host}, so the site cannot start"
    advice = "connect its network, or choose 0.0.0.0 (all its addresses)"
    if error.errno == errno.EACCES:
        text = f"{key}: this user may not listen at port {port}"
        advice = "choose a port above 1023"
    return MachineFinding(text, advice, CheckStatus.WARNING)


def _listeners(site: PartSettings) -> Iterator[tuple[str, str]]:
    """Yield the setting and the address of each of a site's servers."""
    for address in dict.fromkeys(site.stations.values()):
        yield "the stations' listen", address
    if site.kiosk is not None:
        yield "kiosk.listen", site.kiosk.listen
    for part, seller in site.sellers.items():
        table = "" if part == "charger" else f"{part}."
        yield f"{table}listen", seller.listen
        yield f"{table}prometheus", getattr(seller, "prometheus", None) or ""
    if site.layout.has_own_ledger:
        yield "ledger.endpoint", site.common.ledger.endpoint
        yield "ledger.publish", site.common.ledger.publish or ""
    if "broker" not in site.layout.table and site.layout.run_folder.exists():
        yield "the site's own broker", site.common.broker.url


def _ports_of_last_start(site: PartSettings) -> set[int]:
    """Return the ports that a running site may hold itself, even if its file has changed since."""
    ports = set(OCPP_PORTS.values())
    for file in site.layout.run_folder.glob("*.toml"):
        with suppress(OSError):
            ports.update(map(int, re.findall(rb":([0-9]{2,5})\b", file.read_bytes())))
    return ports
