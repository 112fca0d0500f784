"""Who may buy at an outlet with a cable in it, and for how long it is kept."""

import asyncio
import random
from collections.abc import AsyncIterator

import pytest

from charger_agent import ChargerSettings, OutletSettings
from charger_agent.drivers import ConnectionState
from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.sale.outlet_watch import WATCH_S
from charger_agent.visit import PLUG_IN_TIMEOUT_S
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Needs,
    Refusal,
    Service,
    StopReason,
    Terms,
)
from tangleway.runtime import DeliveryOverError, DevicePorts, MemoryJournal, PlaceTakenError
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.places.access import LEFT_S, PRESENT_KEPT_S
from tangleway.wallet import encode_address
from tests.support.dialogues.memories import call_of, memory_of
from tests.support.town.shops import charger
from tests.support.town.town import key_of
from tests.unit.charger_agent.sale.slow_wallbox import Wallbox

NOT_PLUGGED_IN = "your car is not plugged in: plug it in, and name the outlet"
"""What a buyer hears whose car is not there."""

ANNA, BEN, EVE = "anna", "ben", "eve"


class Site:
    """A site with real devices, as its seller sees them, and people who call it."""

    def __init__(self, *names: str, journal: MemoryJournal, **accounts: str) -> None:
        self.clock = ManualClock()
        self.journal = journal
        driver = f"{Wallbox.__module__}:Wallbox"
        network = charger().network
        self.settings: ChargerSettings = charger(
            outlets=tuple(
                OutletSettings(
                    name=name,
                    driver=driver,
                    accounts=tuple(
                        encode_address(key_of(owner).public_key, network=network)
                        for place, owner in accounts.items()
                        if place == f"outlet_{name}"
                    ),
                )
                for name in names
            )
        )
        self._dialogues = 0
        self.start()

    def start(self) -> None:
        """Start the site's agent, after a stop with the same journal."""
        ports = DevicePorts(clock=self.clock, random=random.Random(1), journal=self.journal)
        self.backend = ChargingSeller(self.settings, ports, account=bytes(32))

    async def plug(self, outlet: str, *, has_cable: bool = True) -> None:
        """Plug a car in, or pull its cable, and let the site see it."""
        state = ConnectionState.CONNECTED if has_cable else ConnectionState.AVAILABLE
        Wallbox.made[outlet].car = state
        await self.clock.advance(2 * WATCH_S)

    def ask(self, who: str, place: str = "", *, in_s: int = 0) -> tuple[DialogueState, Terms | str]:
        """Call the site as somebody's agent."""
        self._dialogues += 1
        arrival_us = self.clock.now_us() + in_s * 1_000_000
        needs = Needs(
            energy_wh=10_000, arrival_us=arrival_us, **({"place": place} if place else {})
        )
        memory = memory_of(Service.CHARGE, needs, self._dialogues)
        memory.partner = key_of(who).public_key
        terms = self.backend.offer_or_refuse(memory, call_of(memory), None)
        memory.terms = terms if isinstance(terms, Terms) else None
        return memory, terms

    def place(self, who: str, place: str = "", *, in_s: int = 0) -> str:
        """Return which outlet somebody is offered, or why none."""
        _, terms = self.ask(who, place, in_s=in_s)
        return terms.reason if isinstance(terms, Refusal) else terms.place

    async def charge(self, who: str, place: str = "") -> None:
        """Let somebody buy some energy."""
        memory, terms = self.ask(who, place)
        assert isinstance(terms, Terms), terms
        assert self.backend.reserve_or_refuse(terms) is None
        await self.backend.arrived(memory)
        await self.backend.deliver(terms, 22_000)
        for _ in range(3):
            await self.backend.read(terms)
            await self.clock.advance(10)
        await self.backend.end(terms, StopReason.BUYER)
        await self.backend.free(terms, DialogueEnd.SETTLED)

    async def miss(self, who: str) -> None:
        """Let somebody buy, but not plug in in time."""
        memory, terms = self.ask(who)
        assert isinstance(terms, Terms), terms
        await self.backend.arrived(memory)
        await self.backend.deliver(terms, 22_000)
        await self.backend.read(terms)
        await self.clock.advance(PLUG_IN_TIMEOUT_S)
        with pytest.raises(DeliveryOverError, match="no cable was plugged in") as over:
            await self.backend.read(terms)
        await self.backend.end(terms, over.value.why)
        await self.backend.free(terms, DialogueEnd.RELEASED)


async def watched(site: Site) -> AsyncIterator[Site]:
    """Open a site, and let it look after its outlets."""
    await site.backend.open()
    watching = asyncio.create_task(site.backend.watch())
    await site.clock.advance(WATCH_S)
    yield site
    watching.cancel()
    await asyncio.gather(watching, return_exceptions=True)


@pytest.fixture
async def site() -> AsyncIterator[Site]:
    """Return a site with two outlets."""
    async for each in watched(Site("1", "2", journal=MemoryJournal())):
        yield each


@pytest.fixture
async def single() -> AsyncIterator[Site]:
    """Return a site with one outlet."""
    async for each in watched(Site("1", journal=MemoryJournal())):
        yield each


async def test_buyer_gets_the_outlet_it_requests_or_a_refusal(site: Site) -> None:
    """However strong the others are."""
    assert site.place(ANNA, "2") == "2"
    assert site.place(ANNA, "3") == "there is no outlet '3' here"
    _, terms = site.ask(BEN, "2")
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    assert site.place(ANNA, "2") == "outlet '2' is reserved"


async def test_buyer_that_names_no_outlet_is_offered_only_one_with_no_car_plugged_in(
    site: Site,
) -> None:
    """It never charges a car that somebody else has plugged in."""
    await site.plug("1")
    assert [site.place(ANNA) for _ in range(3)] == ["2"] * 3
    await site.plug("2")
    assert site.place(ANNA) == "every outlet has a car: name the one where yours is"
    assert site.place(ANNA, "1") == "1"


async def test_buyer_need_not_name_the_outlet_of_its_plugged_in_car_at_a_single_outlet_site(
    single: Site,
) -> None:
    """Agents of earlier versions charge there as before, also if they have plugged in first."""
    await single.plug("1")
    assert single.place(ANNA) == "1"


async def test_outlet_with_a_charged_car_goes_to_another_buyer_only_if_requested_by_name(
    site: Site,
) -> None:
    await site.plug("2")
    await site.charge(ANNA, "2")
    assert (site.place(ANNA), site.place(BEN)) == ("2", "1")
    assert site.place(BEN, "2") == "2"
    assert site.place(BEN, "2", in_s=600).endswith("is still plugged in")


async def test_kiosk_purchase_does_not_block_a_cars_own_agent_from_its_outlet(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The visitor pays remotely. An agreement from before the car came still does not start."""
    kiosk = key_of("kiosk").public_key
    monkeypatch.setattr(ChargingSeller, "is_own_kiosk", lambda _, account: account == kiosk)
    early, terms = site.ask(EVE, "2", in_s=600)
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    await site.plug("2")
    await site.clock.advance(PRESENT_KEPT_S + 1)
    await site.charge("kiosk", "2")

    with pytest.raises(PlaceTakenError, match="another account pays for"):
        await site.backend.arrived(early)
    assert site.place(ANNA) == "1"
    await site.charge(ANNA, "2")
    await site.charge("kiosk", "2")  # The agent has bought no more than the visitor.


async def test_sale_cancelled_before_any_energy_flowed_leaves_the_outlet_open_to_other_buyers(
    site: Site,
) -> None:
    await site.plug("2")
    memory, terms = site.ask(EVE, "2")
    assert isinstance(terms, Terms)
    await site.backend.arrived(memory)
    await site.backend.free(terms, DialogueEnd.CANCELLED)
    assert site.place(ANNA, "2") == "2"


async def test_an_outlet_with_a_cable_is_reserved_for_only_half_a_minute(site: Site) -> None:
    """A buyer that arrives in an hour must not block the driver who is there."""
    await site.plug("2")
    _, terms = site.ask(EVE, "2", in_s=3_600)
    assert isinstance(terms, Terms)
    assert (terms.start_by_us - site.clock.now_us()) / 1e6 == pytest.approx(PRESENT_KEPT_S, abs=1)
    assert site.backend.reserve_or_refuse(terms) is None
    assert site.place(ANNA, "2") == "outlet '2' is reserved"
    await site.clock.advance(PRESENT_KEPT_S + 1)
    assert site.place(ANNA, "2") == "2"


async def test_repeated_reservations_cannot_block_an_outlet(site: Site) -> None:
    """After one no-show, the first buyer that starts gets the outlet."""
    await site.plug("2")
    _, terms = site.ask(EVE, "2")
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    await site.clock.advance(PRESENT_KEPT_S + 1)
    _, terms = site.ask(EVE, "2")
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    await site.charge(ANNA, "2")
    assert site.place(ANNA) == "2"


async def test_remote_reservation_lapses_half_a_minute_after_a_car_plugs_in(site: Site) -> None:
    _, terms = site.ask(EVE, "2", in_s=3_600)
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    await site.clock.advance(120)
    assert site.place(ANNA, "2") == "outlet '2' is reserved"
    await site.plug("2")
    await site.clock.advance(PRESENT_KEPT_S + 1)
    assert site.place(ANNA, "2") == "2"


async def test_reservation_cannot_start_once_another_account_pays_for_the_plugged_in_car(
    site: Site,
) -> None:
    memory, terms = site.ask(EVE, "2", in_s=600)
    assert isinstance(terms, Terms)
    assert site.backend.reserve_or_refuse(terms) is None
    await site.plug("2")
    await site.clock.advance(PRESENT_KEPT_S + 1)
    await site.charge(ANNA, "2")
    with pytest.raises(PlaceTakenError, match="another account pays for"):
        await site.backend.arrived(memory)


async def test_after_unplugging_the_same_buyer_gets_no_offer_until_a_cable_is_in_again(
    single: Site,
) -> None:
    """An agent that goes on asking would pay for the next car; after a while it may come again."""
    memory, terms = single.ask(ANNA)
    assert isinstance(terms, Terms)
    await single.plug("1")
    await single.backend.arrived(memory)
    await single.backend.deliver(terms, 22_000)
    for _ in range(2):
        await single.backend.read(terms)
    await single.plug("1", has_cable=False)
    with pytest.raises(DeliveryOverError, match="the cable was pulled"):
        await single.backend.read(terms)
    await single.backend.end(terms, StopReason.BUYER)  # The device decides, not this code.
    await single.backend.free(terms, DialogueEnd.SETTLED)
    assert (single.place(ANNA), single.place(BEN), single.place(ANNA, "1")) == (
        NOT_PLUGGED_IN,
        "1",
        "1",
    )
    await single.plug("1")
    assert single.place(ANNA) == "1"
    await single.plug("1", has_cable=False)
    assert single.place(ANNA) == NOT_PLUGGED_IN
    await single.clock.advance(LEFT_S)
    assert single.place(ANNA) == "1"


@pytest.mark.parametrize("outlet", ["1", "2"])
async def test_a_driver_who_plugs_in_late_still_charges(site: Site, outlet: str) -> None:
    """Its agent asks again and names no outlet: the site offers the only new cable."""
    await site.miss(ANNA)
    assert site.place(ANNA) == NOT_PLUGGED_IN
    await site.plug(outlet)
    assert site.place(ANNA) == outlet
    await site.charge(ANNA)
    assert site.place(ANNA) == outlet


async def test_driver_who_once_plugged_in_late_is_offered_free_outlets_again_after_a_charge(
    site: Site,
) -> None:
    """Its car is soon back, and finds free outlets like any other."""
    await site.miss(ANNA)
    await site.plug("2")
    await site.charge(ANNA)
    await site.plug("2", has_cable=False)
    assert site.place(ANNA) == "1"


async def test_driver_who_plugs_in_late_is_never_offered_another_cars_outlet(site: Site) -> None:
    """Neither for one that was there before, nor for one of two that have come since."""
    await site.plug("2")
    await site.miss(ANNA)
    assert site.place(ANNA) == NOT_PLUGGED_IN
    await site.plug("2", has_cable=False)
    await site.plug("2")
    await site.plug("1")
    assert site.place(ANNA) == NOT_PLUGGED_IN
    await site.charge(BEN, "2")
    assert site.place(ANNA) == "1"


async def test_a_buyer_whose_car_has_left_pays_for_no_other_car(site: Site) -> None:
    """Its agent may still ask when the next car comes."""
    await site.plug("1")
    memory, terms = site.ask(ANNA, "1")
    assert isinstance(terms, Terms)
    await site.backend.arrived(memory)
    await site.backend.deliver(terms, 22_000)
    for _ in range(2):
        await site.backend.read(terms)
    Wallbox.made["1"].car = ConnectionState.AVAILABLE
    with pytest.raises(DeliveryOverError, match="the cable was pulled"):
        await site.backend.read(terms)
    await site.backend.end(terms, StopReason.CABLE)
    await site.backend.free(terms, DialogueEnd.SETTLED)
    await site.plug("2")
    assert site.place(ANNA) == NOT_PLUGGED_IN


async def test_outlet_can_be_restricted_to_specific_accounts() -> None:
    """Their agents need not name it, and nobody else buys there."""
    site = Site("1", "2", journal=MemoryJournal(), outlet_2=ANNA)
    async for _ in watched(site):
        await site.plug("1")
        await site.plug("2")
        assert site.place(ANNA) == "2"
        assert site.place(BEN, "2") == "outlet '2' is reserved for other accounts"
        await site.plug("1", has_cable=False)
        assert (site.place(ANNA), site.place(BEN)) == ("2", "1")


async def test_offer_states_how_long_the_cable_has_been_plugged_in(site: Site) -> None:
    """A driver can then tell whether it is their car."""
    _, terms = site.ask(ANNA, "2")
    assert isinstance(terms, Terms)
    assert site.backend.seen_car(terms).plugged_in_s is None
    await site.plug("2")
    await site.clock.advance(60)
    assert site.backend.seen_car(terms).plugged_in_s in {60, 61, 62}
