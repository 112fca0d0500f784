"""Announces a seller, and serves its buyers until it is stopped.

The agent provides a `BaseSeller`: its decisions (offers, places) and its devices (delivery,
meter). `SellerSessions` handles the messages of all buyers, and each dialogue is one
`SellerSession`.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial

from tangleway.basics.heartbeat import has_runner
from tangleway.negotiation import (
    Service,
)
from tangleway.runtime.change_inbox import follow_changes
from tangleway.runtime.discovery import place_ranges
from tangleway.runtime.discovery.advert_files import site_advert_folder
from tangleway.runtime.endpoint_exposure import advertised_endpoint, publishes_telemetry
from tangleway.runtime.last_port import listen_as_before
from tangleway.runtime.own_checks import OwnChecks
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.dispatcher import SellerSessions, keep_job
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.sessions.seller.listening import SellerSockets, needs_seller_sockets
from tangleway.runtime.sessions.seller.status import SellerStatus
from tangleway.runtime.sessions.session import SILENCE_FACTOR
from tangleway.runtime.settings import AgentSettings

ADVERT_PRICES_MAX = 8
"""Maximum number of prices in an advert; if a tariff has more, buyers only see them in offers."""

ADVERT_PLACES_MAX = 200
"""Maximum number of places that an advert names; a site with more names ranges of them, because
all buyers of a network receive its advert."""

ADVERT_RANGES_MAX = 256
"""Maximum number of these ranges: as many as a charging site can have outlets."""


async def sell(
    runtime: Runtime,
    trade: BaseSeller,
    *,
    service: Service,
    position_m: tuple[float, float] | None,
    details: Mapping[str, object],
    on_start: Callable[[SellerSessions], None] | None = None,
) -> None:
    """Announce a seller and serve its buyers until cancelled, then complete its dialogues.

    Args:
        runtime: The agent's connections, journal and clock.
        trade: The agent's decisions and devices.
        position_m: The position on the road map; None for a shop that sells anywhere. [m]
        details: Further information for the advert, ready for JSON. `places` contains the names of
            all outlets or bays.
        on_start: Called with the seller's sessions, before the first one runs.

    Raises:
        EndpointInUseError: Another program uses the address.
        JournalUnavailableError: The journal cannot be written.
        JournalDamagedError: The journal is damaged.
    """
    seller = trade
    if runtime.settings.location is not None:
        details = {**details, "location": runtime.settings.location}
    if position_m is None:
        details = {**details, "anywhere": True}

    control = runtime.seller_control
    advertised: dict[int, tuple[Runtime, str]] = {}  # By the ledger's number.

    async def advertise(on: Runtime, endpoint: str) -> None:
        advertised[on.network_number] = on, endpoint
        prices = _public_prices(control.priced(runtime.settings))
        await on.discovery.advertise(
            endpoint=endpoint,
            services=(service,),
            position_m=position_m or (0.0, 0.0),
            details={**_with_short_places(details), **prices, **control.advert_details},
        )

    async def advertise_again() -> None:
        for on, endpoint in list(advertised.values()):
            if on.discovery.has_advert:  # A seller that is stopping has withdrawn it.
                await advertise(on, endpoint)

    await control.attach(seller, runtime.settings, runtime.journal)
    control.listeners.append(advertise_again)

    (runtime.own or runtime).discovery.advertise_also_in(site_advert_folder())
    sockets = SellerSockets(runtime, advertise) if needs_seller_sockets(runtime) else None
    await seller.open()
    try:
        listener = sockets or await listen_as_before(runtime, runtime.settings.listen)
        desk = SellerSessions(runtime, seller, listener)
        if on_start is not None:
            on_start(desk)
        if sockets:
            await sockets.open()
        else:
            await advertise(runtime, advertised_endpoint(runtime.settings, desk.endpoint))
        await _serve_until_cancelled(runtime, seller, desk, sockets=sockets)
    finally:
        await seller.close()
        if sockets:
            await sockets.close()


def _with_short_places(details: Mapping[str, object]) -> dict[str, object]:
    """Return an advert's details, with ranges instead of too many places; or else with neither."""
    places = details.get("places")
    if not isinstance(places, list) or len(places) <= ADVERT_PLACES_MAX:
        return dict(details)
    others = {key: each for key, each in details.items() if key != "places"}
    ranges = place_ranges(map(str, places))
    return others | {"place_ranges": ranges} if len(ranges) <= ADVERT_RANGES_MAX else others


def _public_prices(settings: AgentSettings) -> dict[str, object]:
    """Return the prices for an advert; none if there are too many, or they are not public."""
    prices: dict[str, str] = getattr(settings, "prices", {})
    are_public = 0 < len(prices) <= ADVERT_PRICES_MAX and publishes_telemetry(settings)
    return {"prices": prices} if are_public else {}


async def _serve_until_cancelled(
    runtime: Runtime, seller: BaseSeller, desk: SellerSessions, *, sockets: SellerSockets | None
) -> None:
    """Serve buyers until cancelled, then accept no more requests and end the open dialogues."""
    status = SellerStatus(runtime, seller, desk.sales, queue_length=lambda: desk.queue_length)
    runtime.telemetry.offer_status("seller", lambda: status.news)
    runtime.telemetry.offer_status("waiting list", lambda: {"queue": desk.queue_length})
    serving = asyncio.create_task(desk.run())
    tasks = [serving, asyncio.create_task(status.report())]

    def start(job: Callable[[], Awaitable[None]], what: str) -> None:
        tasks.append(asyncio.create_task(keep_job(runtime, job, what)))

    is_study = SILENCE_FACTOR.get() > 1
    for on in runtime.on_each_ledger:
        watch = partial(on.clock_offset.watch, on.ledger, on.clock, on.log, once=is_study)
        start(watch, "comparing the clock")
    start(seller.watch, "looking after the devices")
    if runtime.settings.clock.run_folder and runtime.seller_control.is_attached:
        start(partial(follow_changes, runtime), "following the run's changes")
    if sockets:
        start(sockets.follow_address, "following the machine's address")
    if runtime.folder is not None and not runtime.settings.clock.epoch_us:  # It is no scenario.
        checks = OwnChecks(runtime, lambda: runtime.settings.public_endpoint or desk.endpoint)
        start(checks.run, "looking for faults")
        start(partial(status.report_locally, runtime.folder), "reporting faults")
        if has_runner():
            start(partial(status.follow_runner, runtime.folder), "following site run")

    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    except asyncio.CancelledError:
        for on in runtime.on_each_ledger:
            await on.discovery.withdraw()
        winding_up = asyncio.create_task(desk.wind_up())
        # If serving has failed, the dialogues can no longer end.
        await asyncio.wait({winding_up, serving}, return_when=asyncio.FIRST_COMPLETED)
        winding_up.cancel()
        raise
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
