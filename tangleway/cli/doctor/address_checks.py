"""Tries each address that a site uses, once and all at the same time.

An address that does not answer is only a warning, because the network may not exist yet. No device
gets a command, and no web server a request: a heartbeat would start its receiver's watch. Paths and
passwords are secrets, so a finding names only the host.
"""

import asyncio
import random
import socket
import ssl
import time
import urllib.request
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import wait
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

from charger_agent import ChargerSettings
from ledger_core import TanglewayError
from parking_agent import ParkingSettings
from tangleway.basics.daemon_executor import DaemonExecutor
from tangleway.basics.quantity_text import kw_text
from tangleway.capacity.building_load import MeterPower, PhasePowers
from tangleway.capacity.drivers import ConnectionSetup, load_meter
from tangleway.capacity.meter_delay import SAMPLED_S
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.cli.doctor.seller_checks import SellerFindings, WarningLog, fetch_prices
from tangleway.devices.device_address import DeviceAddress
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import (
    BrokerLink,
    BrokerSettings,
    SystemClock,
    is_loopback,
    run_until_first_done,
)
from tangleway.supervision.port_holders import port_holder

ANSWER_S = 3.0
"""How long an address may take to answer. [s]"""

SILENT = f"no answer within {ANSWER_S:g} s"

USUAL_PORTS = {"http": 80, "ws": 80, "https": 443, "wss": 443}

CHECK_ADDRESS = "check its address and the network"


class Probe(NamedTuple):
    """An attempt to reach one address."""

    subject: str
    """What is there, and its host."""
    attempt: Callable[[], MachineFinding | None]
    """Blocks for about `within_s`, and returns None or raises `OSError` unless it knows more."""
    advice: str = CHECK_ADDRESS
    within_s: float = ANSWER_S


def address_findings(
    site: PartSettings, parts: SellerFindings, *, is_running: bool
) -> Iterator[MachineFinding]:
    """Yield a finding for each address.

    Args:
        is_running: Whether the site runs. Its Modbus devices are then left alone, because many
            serve only one client.
    """
    probes = [*_broker_probes(site, parts, is_running=is_running), *_server_probes(site)]
    if not is_running:
        probes += _modbus_probes(parts)
    if site.charger is not None:
        probes += _meter_probes(site.charger, is_running=is_running)
        if site.charger.pricing.prices_url:
            probes.append(
                Probe("the price feed", partial(fetch_prices, site.charger, within_s=ANSWER_S))
            )

    attempts = {each: DaemonExecutor().submit(each.attempt) for each in probes}
    began_s = time.monotonic()
    for probe, attempt in attempts.items():
        # Looking up a name has no time limit.
        wait([attempt], max(0, began_s + max(probe.within_s, ANSWER_S) + 1 - time.monotonic()))
        try:
            yield attempt.result(0) or MachineFinding(f"{probe.subject} answers")
        except ssl.SSLCertVerificationError as error:
            text = f"{probe.subject} has a certificate that is not trusted: {error.verify_message}"
            yield MachineFinding(text, "renew it, or correct the address", CheckStatus.WARNING)
        except (OSError, UnicodeError) as error:
            text = f"{probe.subject} does not answer: {_reason(error)}"
            yield MachineFinding(text, probe.advice, CheckStatus.WARNING)
        except TanglewayError as error:
            yield MachineFinding(f"{probe.subject}: {error}", standing=CheckStatus.FAILED)


def _reason(error: Exception) -> str:
    if isinstance(error, socket.gaierror | UnicodeError):
        return "its name is unknown"
    if isinstance(error, ssl.SSLError):
        return "it does not speak TLS"
    return (
        SILENT if isinstance(error, TimeoutError) else getattr(error, "strerror", "") or str(error)
    )


# --- brokers


def _broker_probes(
    site: PartSettings, parts: SellerFindings, *, is_running: bool
) -> Iterator[Probe]:
    own = site.common.broker
    users: dict[str, str] = {}
    if "broker" in site.layout.table:
        users[own.url] = "the site's broker"
    urls = list(_device_brokers(site))
    usual = BrokerSettings()  # A driver without the option uses it.
    is_named = any(BrokerSettings(url=each).port == usual.port for each in urls)
    if not is_named and any(
        each.protocol == "mqtt" and each.port == usual.port for each in parts.devices
    ):
        urls.append(usual.url)
    for url in urls:
        if not (site.is_emulated and url == site.layout.device_broker):
            users.setdefault(url, "the devices' broker")

    for url, user in users.items():
        broker = BrokerSettings(url=url)
        is_started = site.starts_broker and broker.port == own.port and is_loopback(broker.host)
        subject = f"{user} at {broker.place}"
        attempt = partial(_log_in, broker, subject, may_be_absent=is_started and not is_running)
        yield Probe(subject, attempt, "start it, or correct its address")


def _device_brokers(site: PartSettings) -> Iterator[str]:
    for options in _device_options(site):
        with suppress(ValueError):  # A custom driver's option may mean something else.
            yield BrokerSettings(url=str(options.get("broker"))).url


def _device_options(site: PartSettings) -> Iterator[Mapping[str, Any]]:
    """Yield the options of each device of a site."""
    if (charger := site.charger) is not None:
        yield from map(charger.options_of, charger.outlets)
        yield from (each.options for each in (charger.meter, charger.operator) if each)
    for barrier in site.barriers.values():
        yield from (each.options for each in (barrier, barrier.sensor, barrier.camera) if each)
    for seller in site.sellers.values():
        if isinstance(seller, ParkingSettings):
            yield from (each.options for each in seller.bay_sensors.values())


def _log_in(broker: BrokerSettings, subject: str, *, may_be_absent: bool) -> MachineFinding | None:
    """Connect to a broker, and publish nothing.

    Args:
        may_be_absent: Whether the site starts this broker itself if its port is free.
    """
    _ = broker.password  # Its file may be missing.
    if not broker.alternatives:
        socket.getaddrinfo(broker.host, broker.port)  # The library's thread would delay the exit.
    link = BrokerLink(broker, clock=SystemClock(), chance=random.Random(), log=None)  # noqa: S311
    reason = asyncio.run(_first_attempt(link))
    if link.is_login_refused:
        login = (
            f"the user {broker.user} or the password" if broker.user else "clients without a user"
        )
        advice = "correct the user and the password in its address"
        return MachineFinding(f"{subject} refuses {login}", advice, CheckStatus.FAILED)
    if reason and may_be_absent and port_holder(broker.port) is None:
        return MachineFinding(f"{subject} starts with the site")
    if reason:
        raise ConnectionError(reason)
    return None


async def _first_attempt(link: BrokerLink) -> str:
    """Return why a link's first attempt to connect has failed; empty if it has worked."""
    reasons = asyncio.Queue[str]()
    link.on_change = lambda is_up, reason: reasons.put_nowait("" if is_up else reason or SILENT)
    async with link:
        with suppress(TimeoutError):
            async with SystemClock().timeout(ANSWER_S):
                return await reasons.get()
    return SILENT


# --- other servers


def _server_probes(site: PartSettings) -> Iterator[Probe]:
    common = site.common
    urls = {common.heartbeat: "the heartbeat's receiver", common.notify: "the receiver of notify"}
    if not site.layout.has_own_ledger:
        urls |= {each.strip(): "the ledger's node" for each in common.ledger.endpoint.split(",")}
    if (charger := site.charger) is not None:
        for outlet in charger.outlets:
            urls[str(charger.options_of(outlet).get("forward", ""))] = "the stations' back end"
        if charger.operator is not None:
            urls[str(charger.operator.options.get("url", ""))] = "the grid operator's server"
    for url, name in urls.items():
        yield from _connection_probe(url, name)

    if (kiosk := site.kiosk) is not None and not _is_served_directly(kiosk.address, kiosk.listen):
        advice = f"set up a web server there that passes requests on to {kiosk.listen}"
        yield from _connection_probe(kiosk.address, "the kiosk's address", advice=advice)


def _is_served_directly(address: str, listen: str) -> bool:
    parts = urlsplit(address)
    return parts.scheme == "http" and listen.endswith(f":{parts.port or USUAL_PORTS['http']}")


def _connection_probe(url: str, name: str, *, advice: str = CHECK_ADDRESS) -> Iterator[Probe]:
    """Yield the probe for an address, unless a proxy or a library decides where it leads."""
    try:
        parts = urlsplit(url)
        port = parts.port or USUAL_PORTS.get(parts.scheme)
    except ValueError:
        return
    host = parts.hostname
    if not host or not port or parts.scheme not in {"tcp", *USUAL_PORTS}:
        return
    has_proxy = parts.scheme in urllib.request.getproxies() and not is_loopback(host)
    if not has_proxy or urllib.request.proxy_bypass(host):
        attempt = partial(_connect, host, port, has_tls=parts.scheme in {"https", "wss"})
        yield Probe(f"{name} at {host}:{port}", attempt, advice)


def _connect(host: str, port: int, *, has_tls: bool = False) -> None:
    with socket.create_connection((host, port), ANSWER_S) as connection:
        if has_tls:
            ssl.create_default_context().wrap_socket(connection, server_hostname=host).close()


# --- devices


def _modbus_probes(parts: SellerFindings) -> Iterator[Probe]:
    lines = {(each.host, each.port): each for each in parts.devices if each.protocol == "modbus"}
    for (host, port), address in lines.items():
        if port:
            yield Probe(f"the Modbus device at {host}:{port}", partial(_connect, host, port))
        else:
            yield Probe(f"the serial port {host}", partial(_find_port, address), "plug it in")


def _find_port(address: DeviceAddress) -> MachineFinding:
    Path(address.host).stat()
    return MachineFinding(f"the serial port {address.host} exists")


def _meter_probes(charger: ChargerSettings, *, is_running: bool) -> Iterator[Probe]:
    meter = charger.meter
    if meter is None or meter.driver == "simulated":
        return
    if is_running and meter.driver not in {"mqtt", "http"}:
        return
    topic = meter.options.get("topic")
    subject = f"the building's meter on the topic {topic}" if topic else "the building's meter"
    # The other drivers ask for a value, but this one must wait until the meter sends one.
    within_s = SAMPLED_S if meter.driver == "mqtt" else ANSWER_S
    attempt = partial(_read_meter, meter.driver, meter.options, subject=subject, within_s=within_s)
    yield Probe(subject, attempt, "check its options", within_s)


def _read_meter(
    kind: str, options: Mapping[str, Any], *, subject: str, within_s: float
) -> MachineFinding:
    log = WarningLog()

    async def first_value_w() -> float:
        clock = SystemClock()
        chance = random.Random()  # noqa: S311 (jitter, no secret)
        setup = ConnectionSetup(options=options, clock=clock, random=chance, log=log.logger)
        values_w: list[float] = []
        has_value = asyncio.Event()

        def receive(value: MeterPower) -> None:
            values_w.append(PhasePowers.of(value).busiest_w)
            has_value.set()

        async def wait_for_value() -> None:
            await has_value.wait()

        async def wait_for_warning() -> None:
            await clock.sleep(ANSWER_S)
            while not log.lines:
                await clock.sleep(ANSWER_S)

        with suppress(TimeoutError):
            async with clock.timeout(within_s):
                reading = load_meter(kind)(setup).run(receive)
                await run_until_first_done(reading, wait_for_value(), wait_for_warning())
        if not values_w:
            raise ConnectionError(next(iter(log.lines), f"no value within {within_s:g} s"))
        return values_w[0]

    try:
        return MachineFinding(f"{subject} reads {kw_text(asyncio.run(first_value_w()))} kW")
    except Exception as error:  # A custom driver may raise anything.
        raise ConnectionError(str(error) or repr(error)) from error
