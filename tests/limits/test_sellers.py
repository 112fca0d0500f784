"""Whatever strangers repeat at a site, a car park or a gate, an honest car is served."""

import asyncio
from contextlib import ExitStack
from types import SimpleNamespace
from urllib.parse import urlsplit

import msgspec
import pytest
import structlog
from structlog.testing import capture_logs
from websockets.asyncio.client import connect

from charger_agent.drivers.ocpp.connection import listener
from charger_agent.drivers.ocpp.connection.dialects import OCPP16
from charger_agent.policy import Pricing
from tangleway.basics import limits
from tangleway.basics.connections import allow_many_files
from tangleway.negotiation import Cancel, Cfp, Confirm, Needs, Service, State
from tangleway.runtime import PlaceState, SystemClock
from tangleway.runtime.links import MemoryListener, ZmqTransport, zmq_transport
from tangleway.runtime.places import places
from tangleway.runtime.sessions import offers
from tangleway.runtime.sessions.seller import admission
from tangleway.runtime.sessions.settlement import unused_holds
from tests.limits.repeating import key, repeated
from tests.limits.strangers import CALL, OUTLETS, SMALL_CHARGE, charges, lower, street
from tests.support.patience import until
from tests.support.town.shopper import PARK
from tests.support.town.shops import car_park, charger, gate, tariff
from tests.support.town.town import key_of

CROSSING = Cfp(service=Service.TOLL, needs=Needs())


def step_s(flood):
    """Return a step of the clock with which a burst takes the seller a few seconds at most.

    The seller answers a fixed number of frames in each step, however long that is.
    """
    return min(0.25, 25 / flood.keys)


@repeated(limits.WAITING_FRAMES, short=100)
async def test_flood_of_offer_requests_leaves_no_state_at_the_seller(
    flood, town, monkeypatch
) -> None:
    """An offer from before the flood can still be accepted."""
    lower(monkeypatch, admission, "WAITING_FRAMES", 40)
    call = msgspec.structs.replace(CALL, returns_offer=True)
    async with street(town, charger()) as (shop, anna, strangers):
        (session,) = (await anna.offers(Service.CHARGE, SMALL_CHARGE)).values()
        for owner in flood.owners():
            await strangers.talk(key(owner)).send(call)
        await town.clock.sleep(1)

        assert not shop.desk._open
        assert not shop.desk._offers.without_tickets
        assert await town.entries("mill") == []
        assert await session.accept()
        assert await session.begin(22_000)
        assert (await session.result()).state is State.SETTLED


@repeated(limits.OFFERS_WITHOUT_TICKETS, short=100)
async def test_offers_stored_for_buyers_on_old_software_are_capped_and_block_no_other_buyer(
    flood, town, monkeypatch
) -> None:
    """They share one pool; current buyers need no room in it, and an old one finds some."""
    lower(monkeypatch, offers, "OFFERS_WITHOUT_TICKETS", 20)
    async with street(town, charger()) as (shop, anna, strangers):
        (session,) = (await anna.offers(Service.CHARGE, SMALL_CHARGE)).values()
        for owner in flood.owners():
            await strangers.talk(key(owner)).send(CALL)
        await town.clock.sleep(3)

        assert len(shop.desk._offers.without_tickets) == 20
        assert await town.entries("mill") == []
        assert await session.accept()
        await session.withdraw("the next one may have it")
        await town.until_idle(shop.desk)
        released = await strangers.offered(key_of("ben"), CALL, is_released=True)
        assert isinstance(await released.accept(), Confirm)


@repeated(limits.OFFERS_TO_PARKED_CARS, short=100)
async def test_flood_of_false_claims_to_be_parked_does_not_stop_a_parked_car_from_paying(
    flood, town, monkeypatch
) -> None:
    """They leave no debt in memory."""
    lower(monkeypatch, offers, "OFFERS_TO_PARKED_CARS", 20)
    claim = Cfp(service=Service.PARK, needs=PARK, stay=b"", returns_offer=True)
    async with street(town, car_park(), step_s=step_s(flood)) as (shop, anna, strangers):
        entry = await anna.agree(Service.PARK, PARK)
        assert await entry.begin(0)
        await town.clock.sleep(2)
        await entry.stop("it stays", stays=True)
        await entry.result()
        await town.until_idle(shop.desk)

        stay = msgspec.structs.replace(claim, stay=entry.memory.dialogue)
        inside = await strangers.offered(key_of("anna"), stay)
        for owner in flood.owners():
            await strangers.talk(key(owner)).send(claim)
        await town.clock.sleep(3)

        assert len(shop.backend._site.sales) == 20
        assert isinstance(await inside.accept(), Confirm)


@repeated(limits.BUYER_DIALOGUES, limits.SELLER_DIALOGUES, short=60)
async def test_unpaid_toll_agreements_are_capped_and_an_honest_car_still_passes(
    flood, town, monkeypatch
) -> None:
    """A toll needs no money until the car is there."""
    monkeypatch.setattr(admission, "DIALOGUES_MAX", 30)
    async with street(town, gate()) as (shop, anna, strangers):
        for owner in flood.owners():
            await strangers.agree(key(owner), CROSSING)
        await town.clock.sleep(1)
        assert len(shop.desk._open) == (limits.BUYER_DIALOGUES.most if flood.keys == 1 else 30)

        session = await anna.agree(CROSSING.service, CROSSING.needs)
        await session.pay()
        assert (await session.result()).state is State.SETTLED


@pytest.mark.parametrize("stay", [None, bytes(16)], ids=["plain", "with an invented stay"])
@repeated(limits.UNFUNDED_BUYERS, short=30)
async def test_agreements_by_unfunded_buyers_are_capped_and_an_honest_car_still_charges(
    flood, town, monkeypatch, stay
) -> None:
    monkeypatch.setattr(places, "NEWCOMERS_MAX", 10)
    call = msgspec.structs.replace(CALL, stay=stay)
    async with street(town, charger()) as (shop, anna, strangers):
        for owner in flood.owners():
            await strangers.agree(key(owner), call)
        await town.clock.sleep(0.5)

        assert len(shop.desk._open) <= 10
        assert await charges(anna)


@pytest.mark.parametrize("fee", [{}, {"reservation": 600}], ids=["no fee", "an unpaid fee"])
@repeated(limits.ACCOUNT_PLACE_MINUTES, limits.STRANGERS_PLACE_MINUTES, short=40)
async def test_repeated_no_shows_block_outlets_only_up_to_the_quota_of_free_reservation_time(
    flood, town, fee
) -> None:
    """Accounts with money agree once a minute, and never come."""
    for owner in range(flood.keys):
        await town.grant(f"stranger {owner}", 500)
    site = charger(outlets=OUTLETS[:2], pricing=Pricing(tariff=tariff(energy=400, **fee)))

    async with street(town, site, step_s=10) as (shop, _, strangers):
        kept_minutes = 0
        for owner in flood.owners():
            await strangers.agree(key_of(f"stranger {owner}"), CALL)
            await town.clock.sleep(30)
            outlets = shop.backend.site.outlets.values()
            kept_minutes += sum(each.state is PlaceState.RESERVED for each in outlets)
            await town.clock.sleep(30)

    row = limits.ACCOUNT_PLACE_MINUTES if flood.keys == 1 else limits.STRANGERS_PLACE_MINUTES
    assert 0 < kept_minutes <= 1.1 * row.most * min(flood.keys, 2)


@repeated(limits.AGENT_CONNECTIONS, short=100)
async def test_connection_flood_evicts_idle_connections_but_not_those_of_running_sales(
    flood, monkeypatch
) -> None:
    """A kiosk has several sales, from the flood's own address."""
    allow_many_files()
    lower(monkeypatch, zmq_transport, "AGENT_CONNECTIONS", 40)
    async with ZmqTransport() as transport:
        site = transport.listen("tcp://127.0.0.1:*", key_of("mill"))
        lines, peers = [], []
        for _ in range(4):  # One after another, so that the site accepts them in this order.
            lines.append(line := transport.connect(site.endpoint, key_of("mill").public_key))
            await line.send(b"a call")
            peers.append((await site.receive())[0])
        site.spare(lambda: peers[:3])
        *sales, idle = site._connections._open.values()

        with ExitStack() as stack:
            for owner in flood.owners():
                source = (f"127.0.{owner // 250}.{1 + owner % 250}", 0)
                _, writer = await asyncio.open_connection(
                    "127.0.0.1", urlsplit(site.endpoint).port, local_addr=source
                )
                stack.callback(writer.close)

            await until(lambda: idle not in site._connections._open.values(), "the first ends")
            assert list(site._connections._open.values())[:3] == sales


async def test_connection_is_matched_to_its_peer_even_if_a_message_precedes_the_connect_event() -> (
    None
):
    async with ZmqTransport() as transport:
        site = transport.listen("tcp://127.0.0.1:*", key_of("mill"))
        [monitor] = site._connections._monitors.values()
        asyncio.get_running_loop().remove_reader(monitor.FD)

        line = transport.connect(site.endpoint, key_of("mill").public_key)
        await line.send(b"a call")
        peer, _ = await site.receive()
        assert [each.peer for each in site._connections._open.values()] == [peer]


async def test_only_connections_with_an_open_hold_are_exempt_from_eviction(
    town, monkeypatch
) -> None:
    asked = []
    monkeypatch.setattr(MemoryListener, "spare", lambda _, each: asked.append(each), raising=False)
    async with street(town, charger(outlets=OUTLETS)) as (shop, anna, strangers):
        [spared] = asked
        assert isinstance(await strangers.agree(key_of("ben"), CALL), Confirm)
        session = await anna.agree(Service.CHARGE, SMALL_CHARGE)
        assert await session.begin(22_000)
        await town.clock.sleep(1)
        assert spared() == [shop.desk._open[session.memory.dialogue].memory.peer]

        await session.result()
        await town.clock.sleep(1)
        assert spared() == []


@repeated(limits.WAITING_CANCELLATIONS, short=100)
async def test_flood_of_bogus_cancellations_does_not_block_charging_or_fill_the_queue(
    flood, town, monkeypatch
) -> None:
    lower(monkeypatch, unused_holds, "WAITING_CANCELLATIONS", 10)
    async with street(town, charger(), step_s=step_s(flood)) as (shop, anna, strangers):
        for owner in flood.owners():
            await strangers.talk(key(owner)).send(Cancel(reason="", hold=bytes(32)))

        assert await charges(anna)
        assert shop.desk._unused_holds._waiting.empty(), "a real cancellation finds room"


@repeated(limits.STRANGERS_LOG_LINES, short=100)
async def test_flood_of_invalid_frames_logs_few_lines_and_an_honest_car_still_charges(
    flood, town
) -> None:
    with capture_logs() as lines:
        async with street(town, charger(), step_s=step_s(flood)) as (_, anna, strangers):
            for owner in flood.owners():
                await strangers.talk(key(owner)).connection.send(b"nothing")
            assert await charges(anna)

    events = [line["event"] for line in lines]
    assert 0 < events.count("ignoring a frame") <= 2 * limits.STRANGERS_LOG_LINES.most


@repeated(limits.STATION_HANDSHAKES, short=100)
async def test_flood_of_idle_connections_on_the_ocpp_port_locks_no_station_out(
    flood, monkeypatch
) -> None:
    """A station from before the flood stays, and one from the flood's own address gets in."""
    allow_many_files()
    lower(monkeypatch, listener, "STATION_HANDSHAKES", 40)
    monkeypatch.setattr(listener, "HANDSHAKE_S", 1_000)
    over = asyncio.Event()

    async def choose_dialect(_):
        return OCPP16

    stations = [
        SimpleNamespace(
            identity=name,
            choose_dialect=choose_dialect,
            passwords=(),
            serve=lambda _: over.wait(),
        )
        for name in ("early", "late")
    ]
    port = listener.StationListener(
        "ws://127.0.0.1:0/ocpp", clock=SystemClock(), log=structlog.get_logger()
    )
    for station in stations:
        await port.join(station)

    with ExitStack() as stack:
        async with connect(f"{port.url}early", subprotocols=["ocpp1.6"]) as early:
            silent = []
            for owner in flood.owners():
                reader, writer = await asyncio.open_connection(
                    "127.0.0.1",
                    urlsplit(port.url).port,
                    local_addr=(f"127.0.{owner // 250}.{1 + owner % 250}", 0),
                )
                stack.callback(writer.close)
                silent.append(reader)

            await until(lambda: sum(not each.at_eof() for each in silent) <= 40, "their end")
            async with connect(f"{port.url}late", subprotocols=["ocpp1.6"]) as late:
                await asyncio.gather(await early.ping(), await late.ping())
                over.set()
    for station in stations:
        await port.leave(station)
