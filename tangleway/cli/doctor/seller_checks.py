"""Creates a site's sellers as its start does, and reports what they find in their files.

The sellers are not opened, so no device is contacted. The rules are all theirs.
"""

import asyncio
import logging
import random
from collections.abc import MutableMapping
from dataclasses import dataclass, field
from typing import Any, NoReturn

import structlog

from charger_agent import ChargerSettings
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.coming_prices import ComingPrices
from ledger_core import TanglewayError
from parking_agent import ParkingSettings
from parking_agent.barriers import new_gate, wiring_alert
from parking_agent.parking_seller import ParkingSeller
from parking_agent.toll import new_seller
from tangleway.alerts.kinds.barriers import RELAY_SHARED
from tangleway.alerts.kinds.outlets import DEVICE_SHARED
from tangleway.alerts.kinds.prices import PRICES_UNUSABLE
from tangleway.alerts.problem import Problem
from tangleway.capacity import QuarterClock
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.devices.device_address import DeviceAddress, addresses_of
from tangleway.negotiation import Service
from tangleway.operations.folders.network_folder import CUSTOMERS
from tangleway.operations.sites.members import site_member_problems
from tangleway.operations.sites.seller_kinds import SELLER_KINDS
from tangleway.operations.sites.site_file import PartSettings, SellerSettings
from tangleway.pricing.buyer_prices import CustomerList
from tangleway.runtime import DevicePorts, MemoryJournal, SystemClock

NO_ACCOUNT = bytes(32)

FEED_POLL_INTERVAL_S = 0.05


class WarningLog:
    """Collects the warnings of a logger as sentences."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.logger = structlog.wrap_logger(
            structlog.PrintLogger(),
            processors=[self._collect],
            wrapper_class=structlog.make_filtering_bound_logger(logging.WARNING),
        )

    def _collect(self, _logger: object, _level: str, event: MutableMapping[str, Any]) -> NoReturn:
        line = f" (line {event['line']})" if "line" in event else ""
        self.lines.append(": ".join(filter(None, [event["event"] + line, event.get("reason")])))
        raise structlog.DropEvent


@dataclass
class SellerFindings:
    """What a site's sellers have found, and the devices that they would use."""

    findings: list[MachineFinding] = field(default_factory=list)
    devices: list[DeviceAddress] = field(default_factory=list)


async def create_parts(site: PartSettings) -> SellerFindings:
    """Create each seller, and read the members."""
    parts = SellerFindings()
    for part, settings in site.sellers.items():
        try:
            _create_seller(settings, _ports(WarningLog()), parts)
        except TanglewayError as error:
            text = f"the {SELLER_KINDS[part].label} cannot start: {error}"
            parts.findings.append(MachineFinding(text, standing=CheckStatus.FAILED))
    parts.findings += map(_warning, _customer_problems(site))
    parts.findings += (_finding(key, each) for key, each in site.shared_relays().items())
    parts.findings += map(_warning, site_member_problems(site, WarningLog().logger))
    return parts


def _ports(log: WarningLog) -> DevicePorts:
    chance = random.Random(0)  # noqa: S311 (the sellers are discarded)
    return DevicePorts(clock=SystemClock(), random=chance, log=log.logger, journal=MemoryJournal())


def _create_seller(settings: SellerSettings, ports: DevicePorts, parts: SellerFindings) -> None:
    if isinstance(settings, ChargerSettings):
        seller = ChargingSeller(settings, ports, account=NO_ACCOUNT)
        for driver in seller.drivers.values():
            parts.devices += addresses_of(driver)
        listeners = (getattr(each, "listener", None) for each in seller.drivers.values())
        is_expired = any(each.has_expired_certificate for each in listeners if each)
        for about, problem in seller.overview.device_faults.problems():
            subject = f"outlet {about}" if about in seller.drivers else about
            is_fatal = is_expired and about == "certificate"
            parts.findings.append(_finding(subject, problem, is_fatal=is_fatal))
        return

    if isinstance(settings, ParkingSettings):
        ParkingSeller(settings, ports, account=NO_ACCOUNT)
        barriers = {**settings.ways_in, **settings.ways_out}
    else:
        new_seller(settings, ports, account=NO_ACCOUNT, service=Service.TOLL)
        barriers = {"gate": settings.gate}
    for name, barrier in barriers.items():
        gate = new_gate(barrier, ports, name=name)
        parts.devices += addresses_of(gate)
        is_exit = isinstance(settings, ParkingSettings) and name in settings.ways_out
        if is_exit and (wiring := wiring_alert(barrier, gate)):
            parts.findings.append(_finding(name, wiring))


def _finding(subject: str, problem: Problem, *, is_fatal: bool = False) -> MachineFinding:
    is_fatal |= problem.kind in {DEVICE_SHARED.code, RELAY_SHARED.code}
    standing = CheckStatus.FAILED if is_fatal else CheckStatus.WARNING
    if problem.kind == PRICES_UNUSABLE.code:  # It names its source, and may end with a reason.
        return MachineFinding(str(problem), standing=standing)
    return MachineFinding(f"{subject}: {problem.cause}", problem.remedy, standing)


def _warning(text: str) -> MachineFinding:
    return MachineFinding(text, standing=CheckStatus.WARNING)


def _customer_problems(site: PartSettings) -> list[str]:
    """Return the unusable lines of each customers' file that the owner has named."""
    log = WarningLog()
    for each in site.sellers.values():
        if each.pricing.customers_file != str(site.layout.data / CUSTOMERS):
            CustomerList(each.pricing, network=each.network, log=log.logger)
    return list(dict.fromkeys(log.lines))


def fetch_prices(settings: ChargerSettings, *, within_s: float) -> MachineFinding:
    """Fetch a site's day-ahead prices once.

    Raises:
        TimeoutError: The feed has not answered in time.
    """

    async def fetch() -> list[tuple[str, Problem]]:
        ports = _ports(WarningLog())
        quarters = QuarterClock(ports.clock, settings.clock, zone=settings.pricing.time_zone)
        prices = ComingPrices(settings, ports, quarters)
        await prices.open()
        try:
            async with ports.clock.timeout(within_s):
                while prices.awaits_first_fetch:
                    await ports.clock.sleep(FEED_POLL_INTERVAL_S)
        finally:
            await prices.close()
        return list(prices.faults.problems())

    found = [_finding(*each) for each in asyncio.run(fetch())]
    return found[0] if found else MachineFinding("the price feed has the price of this hour")
