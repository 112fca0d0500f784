"""Behind `deployment/nginx.conf`, a visitor buys and a station boots, and a flood is refused."""

import asyncio
import ssl
from collections import Counter
from contextlib import asynccontextmanager
from http import HTTPStatus

from aiohttp import ClientSession, CookieJar, TCPConnector

from tests.integration.support.certificates import make_certificate
from tests.integration.support.flood import SOURCE
from tests.integration.support.flood_street import open_street
from tests.support.kiosk.visitor_phone import Phone
from tests.support.processes.servers import answering, free_port
from tests.support.project import ROOT

TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@asynccontextmanager
async def nginx(program, folder, ports):
    """Run the shipped file; yield its ports for kiosk and OCPP, and a TLS context."""
    certificate, key = make_certificate(folder)
    public = free_port(), free_port()
    shipped = (ROOT / "deployment/nginx.conf").read_text()
    for port in public:
        shipped = shipped.replace("listen 443", f"listen 127.0.0.1:{port}", 1)
    for old, new in {
        "/etc/tangleway/tls/fullchain.pem": certificate,
        "/etc/tangleway/tls/privkey.pem": key,
        ":8080;": f":{ports['kiosk']};",
        ":9016;": f":{ports['ocpp']};",
    }.items():
        shipped = shipped.replace(old, str(new))

    paths = "".join(f"{each}_temp_path {each};" for each in TEMPORARY)
    main = "daemon off; master_process off; pid nginx.pid; events { worker_connections 4096; }"
    (folder / "nginx.conf").write_text(f"{main} http {{ {paths}\n{shipped} }}")
    process = await asyncio.create_subprocess_exec(
        program, "-p", folder, "-c", "nginx.conf", "-e", "nginx.errors"
    )
    try:
        await answering(public[1])
        yield *public, ssl.create_default_context(cafile=certificate)
    finally:
        process.terminate()
        await process.wait()


async def statuses(method, address, *, times, tls):
    """Send requests from the flood's address, 20 at a time, and count the answers."""

    async def status(session):
        async with session.request(method, address) as answer:
            await answer.read()
            return answer.status

    connector = TCPConnector(ssl=tls, limit=20, local_addr=(SOURCE, 0))
    async with ClientSession(connector=connector) as session:
        return Counter(await asyncio.gather(*(status(session) for _ in range(times))))


async def test_nginx_rate_limits_a_flooding_address_while_other_clients_are_served(
    tmp_path, server_program
):
    async with (
        open_street(tmp_path, server_program, has_kiosk=False) as street,
        nginx(server_program("nginx"), tmp_path, street.ports) as (kiosk, ocpp, tls),
    ):
        address, stations = f"https://127.0.0.1:{kiosk}", f"127.0.0.1:{ocpp}/ocpp"
        await street.start_kiosk(address)

        for method, target, burst in (
            ("POST", f"{address}/card", 60),
            ("GET", f"{address}/card/SECRET-CODE", 100),
            ("GET", f"https://{stations}/unknown", 256),
        ):
            counted = await statuses(method, target, times=10 * burst, tls=tls)
            assert 0 < counted[HTTPStatus.TOO_MANY_REQUESTS] <= 9 * burst, counted

        await street.station_boots(f"wss://{stations}", ssl=tls)
        connector, cookies = TCPConnector(ssl=tls), CookieJar(unsafe=True)
        async with ClientSession(connector=connector, cookie_jar=cookies) as session:
            phone = Phone(session, street.kiosk)
            await phone.load("/at/mill/1")
            await phone.tap(code=street.code)
            await phone.until("<dt>Energy")
            await phone.tap(do="stop")
            await phone.until("Receipt")

    assert "SECRET-CODE" not in (tmp_path / "nginx.errors").read_text()
