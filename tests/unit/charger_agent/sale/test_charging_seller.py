"""What a charging site offers, keeps, delivers and reads."""

import asyncio

import pytest
from msgspec.structs import replace

from charger_agent import DriverFaultedError, DriverSilentError, OutletSettings
from charger_agent.drivers import Capability, ChargerStatus, ConnectionState
from charger_agent.drivers.simulated import SimulatedCharger
from charger_agent.policy import Pricing
from charger_agent.sale.outlet_watch import RETRY_S
from charger_agent.staff.closures import Closures
from charger_agent.staff.events import EventLog
from tangleway.capacity import CapacitySource
from tangleway.negotiation import DialogueEnd, Needs, Reading, Service, State, Terms
from tangleway.runtime import (
    MemoryJournal,
    PlaceTakenError,
    SqlJournal,
    end_tasks,
    pass_turns,
)
from tangleway.runtime.journal.session_summary import SessionSummary
from tests.support.dialogues.memories import agreed, call_of, counter, in_state, memory_of
from tests.support.town.shops import tariff
from tests.unit.charger_agent.site_bench import NEEDS, SPEED, TWO, Site


@pytest.fixture
async def site() -> Site:
    """Return an open site with two outlets, 22 and 11 kW, behind 22 kW."""
    site = Site()
    await site.backend.open()
    return site


async def test_offers_the_most_powerful_free_outlet(site: Site) -> None:
    """Then the next, then none."""
    _, first = site.agree(1)
    _, second = site.agree(2)
    assert (first.place, second.place) == ("left", "right")
    memory = memory_of(Service.CHARGE, NEEDS, 3)
    assert (
        site.backend.offer_or_refuse(memory, call_of(memory), None).reason
        == "all outlets are taken"
    )


@pytest.mark.parametrize(
    ("service", "needs", "why"),
    [
        (Service.PARK, NEEDS, "this site does not sell park"),
        (Service.CHARGE, Needs(), "no offer fits this request"),
        (
            Service.CHARGE,
            Needs(energy_wh=1_000, arrival_us=2_000_000_000 * 1_000_000),
            "no outlet can be reserved for so long",
        ),
    ],
)
async def test_a_refusal_names_its_reason(
    site: Site, service: Service, needs: Needs, why: str
) -> None:
    """Other services, empty orders and starts in the far future get no offer."""
    memory = memory_of(service, needs)
    assert site.backend.offer_or_refuse(memory, call_of(memory), None).reason == why


async def test_order_whose_cost_exceeds_the_largest_possible_amount_raises_value_error(
    site: Site,
) -> None:
    """The seller's session expects this error."""
    memory = memory_of(Service.CHARGE, Needs(energy_wh=2**63))
    with pytest.raises(ValueError, match="amount_max"):
        site.backend.offer_or_refuse(memory, call_of(memory), None)


async def test_the_price_rises_with_the_sites_load(site: Site) -> None:
    await site.charge(1, demand_w=11_000)
    memory = memory_of(Service.CHARGE, NEEDS, 2)
    terms = agreed(memory, site.backend.offer_or_refuse(memory, call_of(memory), None))
    assert terms.tariff == tariff(energy=500)


async def test_simultaneous_buyers_are_offered_different_outlets(site: Site) -> None:
    """This holds while there are enough. A buyer keeps its outlet in a counter-offer."""
    places, memories = [], [memory_of(Service.CHARGE, NEEDS, number) for number in (1, 2, 3)]
    for memory in memories:
        terms = agreed(memory, site.backend.offer_or_refuse(memory, call_of(memory), None))
        places.append(terms.place)
    assert places == ["left", "right", "left"]
    again = site.backend.offer_or_refuse(memories[1], call_of(memories[1]), counter(tariff(flat=1)))
    assert agreed(memories[1], again).place == places[1]


async def test_counter_offer_above_the_price_floor_is_accepted(site: Site) -> None:
    """Down to the floor of what was offered, whatever the load is meanwhile."""
    memory = memory_of(Service.CHARGE, NEEDS)
    memory.terms = agreed(memory, site.backend.offer_or_refuse(memory, call_of(memory), None))
    terms = site.backend.offer_or_refuse(memory, call_of(memory), counter(tariff(energy=370)))
    assert agreed(memory, terms).tariff == tariff(energy=370)


async def test_reserved_time_is_billed_and_covered_by_the_hold(site: Site) -> None:
    site = Site(pricing=Pricing(tariff=tariff(energy=400, reservation=3_600)))
    memory, terms = site.agree()
    kept_s = (terms.start_by_us - site.clock.now_us()) / 1e6 * SPEED
    assert terms.limits.amount_max >= (4_000 + kept_s) * 1.1 - 1
    await site.pass_time(600)
    await site.backend.arrived(memory)
    await site.backend.deliver(terms, 22_000)
    opening = await site.backend.read(terms)
    assert opening.reserved_s == 0
    await site.pass_time(60)
    reading = await site.backend.read(terms)
    assert reading.since(opening).reserved_s == 600


async def test_an_expired_reservation_frees_its_outlet(site: Site) -> None:
    """This holds even if its negotiation never ends. The late car gets an error."""
    memory, terms = site.agree()
    await site.clock.advance((terms.start_by_us - site.clock.now_us()) / 1e6 + 60)
    _, other = site.agree(2)
    assert other.place == terms.place
    with pytest.raises(PlaceTakenError):
        await site.backend.arrived(memory)


async def test_two_cars_share_the_sites_power_and_the_remaining_one_gets_all(site: Site) -> None:
    first = await site.charge(1)
    second = await site.charge(2)
    shared = await site.run(90, first, second)
    assert [used.energy_wh for used in shared] == pytest.approx([275, 275], rel=0.02)
    await site.backend.end(second)
    await site.backend.free(second, DialogueEnd.SETTLED)
    (alone,) = await site.run(60, first)
    assert alone.energy_wh == pytest.approx(22_000 / 60, rel=0.02)


async def test_power_limit_is_not_renewed_once_the_order_is_delivered(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A slow device would deliver unpaid energy while the limit is being sent."""
    memory, terms = site.agree(needs=Needs(energy_wh=60, power_w_max=22_000))
    await site.backend.arrived(memory)
    await site.backend.deliver(terms, 22_000)
    opening = await site.backend.read(terms)
    driver, reported_at_wh = site.backend.drivers[terms.place], []
    set_limit, used_wh = driver.set_limit, 0

    async def note(power_w: int, *, valid_for_s: float) -> None:
        reported_at_wh.append(used_wh)
        await set_limit(power_w, valid_for_s=valid_for_s)

    monkeypatch.setattr(driver, "set_limit", note)
    while used_wh < 60:
        await site.pass_time(3)
        used_wh = (await site.backend.read(terms)).since(opening).energy_wh
    renewals = len(reported_at_wh)
    await site.pass_time(3)
    await site.backend.read(terms)
    assert 0 < renewals == len(reported_at_wh)


async def test_power_limit_left_unrenewed_expires_within_a_quarter_of_one_payments_energy(
    site: Site,
) -> None:
    terms = await site.charge()
    await site.pass_time(600)
    energy_wh = (await site.backend.read(terms)).energy_wh
    share_wh = terms.slice_amount * 1_000 / 400 / 4
    assert share_wh / 1.15 < energy_wh <= share_wh  # it would be all of it at 253 V


@pytest.mark.alerts("outlet-fault")
async def test_a_faulty_outlet_does_not_affect_other_sessions() -> None:
    broken = OutletSettings(name="left", options={"fault_at_s": 60.0})
    site = Site(outlets=(broken, TWO[1]))
    first = await site.charge(1)
    second = await site.charge(2)
    await site.pass_time(120)
    await site.backend.read(second)
    await site.backend.pause(first)
    with pytest.raises(DriverFaultedError):
        await site.backend.deliver(first, 22_000)
    assert set(site.backend.status["faults"]) == {"left"}  # type: ignore[call-overload]
    await site.backend.deliver(second, 11_000)
    (used,) = await site.run(60, second)
    assert used.energy_wh > 150


async def test_a_fault_is_reported_and_the_energy_before_it_is_billed() -> None:
    site = Site(outlets=(OutletSettings(name="left", options={"fault_at_s": 60.0}),))
    terms = await site.charge()
    await site.run(60, terms)
    await site.pass_time(10)
    with pytest.raises(DriverFaultedError, match="'left' is faulted"):
        await site.backend.read(terms)
    assert (await site.backend.end(terms)).energy_wh == pytest.approx(22_000 / 60, rel=0.02)


async def test_a_fault_at_arrival_takes_the_outlet_out_of_service_for_a_while() -> None:
    site = Site(outlets=(OutletSettings(name="left", options={"fault_at_s": 1.0}),))
    memory, _ = site.agree()
    await site.pass_time(10)
    with pytest.raises(DriverFaultedError, match="'left' is faulted: ground failure"):
        await site.backend.arrived(memory)
    other = memory_of(Service.CHARGE, NEEDS, 2)
    refusal = site.backend.offer_or_refuse(other, call_of(other), None)
    assert refusal.reason == "no outlet is free, 1 out of service: ground failure"
    await site.pass_time(RETRY_S)
    assert isinstance(site.backend.offer_or_refuse(other, call_of(other), None), Terms)


async def test_neither_energy_nor_time_is_billed_during_a_pause(site: Site) -> None:
    terms = await site.charge()
    await site.pass_time(60)
    await site.backend.pause(terms)
    paused = await site.backend.read(terms)
    await site.pass_time(600)
    assert (await site.backend.read(terms)).since(paused) == Reading(at_us=0).since(
        Reading(at_us=0)
    )
    await site.backend.deliver(terms, 22_000)
    (used,) = await site.run(60, terms)
    assert used.time_s == pytest.approx(60, abs=1)
    assert used.energy_wh == pytest.approx(22_000 / 60, rel=0.02)


@pytest.mark.heavy
async def test_a_deferred_car_is_not_billed_for_its_wait(site: Site) -> None:
    terms = await site.charge()
    site.backend.power.defer_charging(frozenset({terms.place}))
    await site.run(30, terms)  # Until the power has gone down.
    (waited,) = await site.run(7_200, terms)
    assert (waited.energy_wh, waited.time_s, waited.idle_s) == (0, 0, 0)
    site.backend.power.defer_charging(frozenset())
    await site.run(30, terms)
    (used,) = await site.run(60, terms)
    assert used.time_s == pytest.approx(60, abs=1)
    assert used.energy_wh == pytest.approx(22_000 / 60, rel=0.02)


async def test_car_without_a_power_share_is_not_billed_for_its_wait() -> None:
    """Behind 6 kW only one of two cars can charge on three phases, and the other one waits."""
    outlets = tuple(OutletSettings(name=name, options={"phases": 3}) for name in "ab")
    site = Site(outlets=outlets, site_power_w=6_000)
    await site.backend.open()
    first, second = await site.charge(1), await site.charge(2)
    await site.run(30, first, second)
    served, waited = await site.run(600, first, second)
    assert (served.time_s, waited.energy_wh) == (pytest.approx(600, abs=1), 0)
    assert (waited.time_s, waited.idle_s) == (0, 0)


async def test_time_counts_as_idle_when_a_car_requests_no_power(site: Site) -> None:
    terms = await site.charge()
    await site.pass_time(60)
    await site.backend.read(terms)
    await site.backend.deliver(terms, 0)
    await site.pass_time(30)
    reading = await site.backend.read(terms)
    assert (reading.time_s, reading.idle_s) == (60, 30)


async def test_ending_a_session_stops_the_power_and_frees_the_outlet(site: Site) -> None:
    """The last reading is final, and asking for it again is harmless."""
    terms = await site.charge()
    await site.pass_time(60)
    last = await site.backend.end(terms)
    await site.pass_time(60)
    again = await site.backend.end(terms)
    assert again.energy_wh == last.energy_wh
    await site.backend.free(terms, DialogueEnd.SETTLED)
    assert (site.backend.site.occupancy, site.backend.site.load) == (0, 0)
    with pytest.raises(DriverSilentError):
        await site.backend.end(terms)


@pytest.mark.parametrize(
    ("state", "outlet"),
    [
        (State.CONFIRMED, "reserved"),
        (State.STARTED, "occupied"),
        (State.CLOSING, "occupied"),
        (State.OFFERED, "free"),
        (State.SETTLED, "free"),
    ],
)
async def test_a_restart_restores_reservations_and_sales_but_no_offers(
    site: Site, state: State, outlet: str
) -> None:
    memory, _ = site.agree()
    in_state(memory, state)
    new = Site()
    new.backend.restore(memory)
    assert str(new.backend.site.outlets["left"].state) == outlet


async def test_running_sale_at_an_outlet_closed_by_staff_continues_after_a_restart(
    site: Site, tmp_path
) -> None:
    memory, terms = site.agree()
    new = Site()
    in_state(memory, State.STARTED)
    journal = await SqlJournal.open(tmp_path / "journal.db")
    try:
        await EventLog(journal).open()
        await journal.save(SessionSummary(opened_at_us=1).entry(memory, 1))
        await Closures(site.backend, journal, site.clock).close("left", "damaged")
        await Closures(new.backend, journal, new.clock).load()
    finally:
        await journal.close()
    outlet = new.backend.site.outlets["left"]
    assert "closed" in new.backend.reserve_or_refuse(replace(terms, dialogue=bytes(16))).reason

    new.backend.restore(memory)
    assert outlet.dialogue == terms.dialogue

    await new.backend.free(terms, DialogueEnd.SETTLED)
    assert "closed" in new.backend.reserve_or_refuse(terms).reason


async def test_a_restart_tolerates_an_outlet_that_was_removed_from_the_settings(site: Site) -> None:
    memory, terms = site.agree()
    new = Site(outlets=(OutletSettings(name="other"),))
    assert new.backend.reserve_or_refuse(terms).reason == "outlet 'left' no longer exists"
    new.backend.restore(memory)
    await new.backend.free(terms, DialogueEnd.CANCELLED)
    assert new.backend.site.occupancy == 0


async def test_the_cars_limits_follow_the_grid_operators_limit(site: Site) -> None:
    first, second = await site.charge(1), await site.charge(2, 11_000)
    watching = asyncio.create_task(site.backend.watch())
    site.backend.power.capacity.set(
        CapacitySource.OPERATOR, 10_000, valid_for_s=15, guaranteed_w=4_200
    )
    await pass_turns()
    assert site.limits_w() == {"left": 5_000, "right": 5_000}
    await site.pass_time(6)  # Devices are told before it is over.
    assert site.limits_w() == {"left": 2_100, "right": 2_100}
    site.backend.power.capacity.withdraw(CapacitySource.OPERATOR)
    await pass_turns()
    for terms in (first, second, first):
        await site.backend.read(terms)
    assert site.limits_w() == {"left": 11_000, "right": 11_000}
    await end_tasks(watching)


@pytest.mark.parametrize("is_there", [False, True])
async def test_after_a_crash_an_outlet_keeps_its_share_until_its_limit_expires(
    monkeypatch, *, is_there
) -> None:
    """It is silent or still charges, so no other outlet may use that power."""
    journal = MemoryJournal()
    await Site(journal=journal).charge()
    site = Site(journal=journal)

    async def be_silent() -> None:
        raise DriverSilentError("it does not answer")

    async def go_on() -> ChargerStatus:
        return ChargerStatus(connection=ConnectionState.CHARGING, enabled=True, limit_w=22_000)

    changed = ("status", go_on) if is_there else ("open", be_silent)
    monkeypatch.setattr(site.backend.drivers["left"], *changed)
    await site.backend.open()
    if is_there:
        site.agree(3)  # Somebody is on its way to the outlet that still charges.
    terms = await site.charge(2, 11_000)
    assert site.limits_w() == {"left": 0, "right": 0}
    await site.run(130, terms)
    assert site.limits_w() == {"left": 0, "right": 11_000}


class Locking(SimulatedCharger):
    """A charger that locks its cable, and may be deaf when it should let it go."""

    capabilities = SimulatedCharger.capabilities | {Capability.LOCK}
    is_locked = is_deaf = False

    async def lock(self, on: bool) -> None:
        """Lock the cable, or let it go."""
        if self.is_deaf:
            raise DriverSilentError("it does not answer")
        type(self).is_locked = on


async def test_a_cable_is_unlocked_as_soon_as_its_device_answers() -> None:
    """This also holds after a crash of the site."""
    outlets = (OutletSettings(name="left", driver=f"{__name__}:Locking"),)
    site = Site(outlets=outlets)
    await site.backend.open()
    terms, driver = await site.charge(), site.backend.drivers["left"]
    assert isinstance(driver, Locking)
    driver.is_deaf = True
    await site.backend.end(terms)
    with pytest.raises(DriverSilentError):
        await site.backend.free(terms, DialogueEnd.SETTLED)
    assert driver.is_locked
    driver.is_deaf = False
    await site.backend._handle_status("left", await driver.status())
    assert not driver.is_locked
    await site.pass_time(RETRY_S + 1)
    await site.charge(2)
    assert driver.is_locked
    site = Site(outlets=outlets)
    await site.backend._handle_status("left", await site.backend.drivers["left"].status())
    assert not Locking.is_locked
