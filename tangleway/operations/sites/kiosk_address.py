"""Whether phones can reach the address that a kiosk's stickers and cards show."""

from ipaddress import ip_address
from urllib.parse import urlsplit

from tangleway.kiosk import KioskSettings
from tangleway.operations.sites.own_address import lan_address
from tangleway.runtime import is_loopback
from tangleway.runtime.links import is_own_address


def reach_problem(settings: KioskSettings) -> str:
    """Return why phones may not reach a kiosk, as far as its settings show; else empty."""
    address = urlsplit(settings.address)
    host = address.hostname or ""
    listen_host = settings.listen.rpartition(":")[0]
    if is_loopback(host) or host == "0.0.0.0":  # noqa: S104 (nothing listens there)
        return (
            f"phones cannot reach {settings.origin}, which means this machine only: set"
            f' address = "http://{lan_address()}:{address.port or 8080}" in [kiosk]'
        )
    if is_loopback(listen_host) and settings.listen.endswith(f":{address.port}"):
        return (
            f"phones cannot reach {settings.origin}, because the kiosk only listens at"
            f" {settings.listen}: delete listen in [kiosk], unless a web server passes requests on"
        )
    try:
        is_private = ip_address(host).is_private
    except ValueError:
        is_private = "." not in host or host.endswith((".local", ".lan", ".home.arpa", ".internal"))
    else:
        if is_private and not is_own_address(host):
            return f"phones may not reach {settings.origin}: this machine is {lan_address()}"
    if is_private:
        return (
            f"only phones in this machine's network reach {settings.origin}: for others, you need"
            " a public name with HTTPS (see the manual on the kiosk)"
        )
    return ""
