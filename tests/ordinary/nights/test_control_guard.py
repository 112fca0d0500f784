"""A site's `control` function at OCPP stations, where no answer may leave a car short."""

import asyncio
import math
import threading
from functools import partial
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from tangleway.basics.daemon_executor import DaemonExecutor
from tangleway.basics.own_code import lent_name
from tests.ordinary.nights.garage import Garage, play
from tests.ordinary.nights.judge import failures
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import watch

PAUSED = "paused by your control function"
member = partial(Stay, 1, "member", 22, 24.05, 8, ready=24, named_kwh=8, minimum_kwh=0)


def never(site):
    return {car.outlet: 0 for car in site.cars}


def controlled(night, function, *, is_flat=False, beside=None, **more):
    """Play a night; return its outcomes, and the successive notes on outlet 1."""
    usual, notes = Garage._with_outlets, []

    def with_control(garage, example):
        settings = usual(garage, example)
        flat = {"prices_file": None, "prices_percent": 100, "prices_plus": None} if is_flat else {}
        return replace(settings, control=name, pricing=replace(settings.pricing, **flat), **more)

    async def read_notes(garage):
        while garage.hour() < night.stays[0].leaves:
            await garage.until(garage.hour() + 0.05)
            note = garage.seller.trade.status["control"].get("1")
            if note and [note] != notes[-1:]:
                notes.append(note)

    with lent_name(function) as name, patch.object(Garage, "_with_outlets", with_control):
        return play(night, beside=beside or read_notes), notes


def test_car_gets_its_minimum_and_is_ready_in_time_although_control_function_gives_0_w():
    stay = member(minimum_kwh=2)
    outcomes, notes = controlled(Night([stay]), never, is_flat=True, control_every_s=86_400)
    assert notes == [
        "control function overruled: minimum charge first",
        PAUSED,
        "control function overruled to be ready by 00:00",
    ]
    assert 2 <= max(each.kwh for each in outcomes[stay].cable if each.hour < 23) < 3.5
    assert max(each.kwh for each in outcomes[stay].cable if each.hour <= 24) == pytest.approx(8)


@pytest.mark.parametrize(
    ("night", "watts", "note"),
    [
        (Night([Stay(1, "visitor", 22, 22.4, 3)]), 0, "overruled: no departure time"),
        (Night([member()], [Outage(22.3, "restart", 2)], fee=6), 0, PAUSED),
        (
            Night([Stay(1, "agent", 22, 24.05, 6, ready=24, minimum_kwh=0, own_limit=100)]),
            0,
            PAUSED,
        ),
        (Night([member(least_a=8)]), 500, "limited to 4.1 kW"),
    ],
    ids=["no time", "a restart", "an agent", "a car that needs 8 A"],
)
def test_car_is_charged_and_billed_correctly_although_control_gives_too_little_power(
    night, watts, note
):
    outcomes, notes = controlled(night, lambda _: {"1": watts})
    assert failures(night, outcomes) == []
    assert note in " ".join(notes)


def test_a_nearly_full_car_is_not_paused():
    night = Night([Stay(1, "member", 22, 22.5, 2.9, ready=31, named_kwh=3, minimum_kwh=0)])
    outcomes, notes = controlled(night, lambda site: never(site) if site.hour >= 22.25 else {})
    assert notes == ["control function overruled: the car is nearly full"]
    assert outcomes[night.stays[0]].kwh == pytest.approx(2.9)


def test_a_full_car_is_not_paused_after_a_restart_and_pays_its_idle_fee():
    stay = Stay(1, "member", 22, 26, 2, ready=24.5, named_kwh=6, minimum_kwh=0)
    night = Night([stay], [Outage(22.6, "restart", 1)], fee=0.5)
    outcomes, notes = controlled(night, lambda site: never(site) if site.hour > 22.5 else {})
    assert failures(night, outcomes) == []
    assert PAUSED not in notes


def test_a_full_car_is_not_paused_before_a_meter_value_shows_its_stop():
    def after_the_stop(site):
        return never(site) if site.hour > 22.185 else {}

    stay = Stay(1, "member", 22, 25.2, 2, ready=24.5, named_kwh=6, minimum_kwh=0, tapers=False)
    night = Night([stay], fee=0.5, outlets=1, habits={1: ("values_on_request",)})
    outcomes, notes = controlled(night, after_the_stop, control_every_s=60)
    assert failures(night, outcomes) == []
    assert PAUSED not in notes


def test_staff_view_shows_whether_control_function_pauses_a_car_or_is_overruled():
    async def observe(garage):
        await garage.until(22.2)
        return [each.why for each in (await garage.ask()).outlets]

    stays = [member(ready=31), Stay(2, "member", 22, 23, 8)]
    with lent_name(never) as name:
        reasons = watch(Night(stays), observe, control=name)
    assert reasons == [
        PAUSED,
        "11 of 11 kW: station's maximum; control function overruled: no departure time",
    ]


def test_a_car_that_sleeps_after_its_pause_raises_an_alert():
    stay = member(wakes_s=math.inf)
    outcomes, _ = controlled(Night([stay]), never)
    assert "may be asleep" in " ".join(outcomes[stay].alerts)


@pytest.mark.parametrize("error", [KeyError, SystemExit])
def test_failing_control_function_lifts_the_pause_and_raises_an_alert_until_it_recovers(error):
    def function(site):
        if 22.25 <= site.hour < 22.5:
            raise error
        return never(site)

    async def check(garage):
        for hour, fails in ((22.2, False), (22.4, True), (22.6, False)):
            await garage.until(hour)
            seller = garage.seller.trade
            assert ("control" in seller.overview.faults) == bool(seller.power.limit_w("1")) == fails

    stay = Stay(1, "member", 22, 22.65, 8, ready=24, named_kwh=8, minimum_kwh=0)
    controlled(Night([stay]), function, beside=check)


def test_negative_watts_from_the_control_function_raise_an_alert_and_the_car_charges():
    stay = member()

    async def check(garage):
        await garage.until(22.2)
        assert "this car sells no energy" in garage.seller.trade.overview.faults["control"]

    outcomes, _ = controlled(Night([stay]), lambda _: {"1": -7_000}, beside=check)
    assert outcomes[stay].kwh == pytest.approx(8)


def test_car_charges_while_the_control_function_hangs():
    may_return, threads, stay = threading.Event(), set(), member()

    async def check(garage):
        loop, before = asyncio.get_running_loop(), set(threading.enumerate())
        at_once, in_thread = (
            loop.run_in_executor,
            partial(asyncio.BaseEventLoop.run_in_executor, loop),
        )
        loop.run_in_executor = lambda executor, *call: (
            in_thread if isinstance(executor, DaemonExecutor) else at_once
        )(executor, *call)
        await garage.until(22.6)
        threads.update(each for each in threading.enumerate() if each not in before)
        assert "did not return within 10 s" in garage.seller.trade.overview.faults["control"]

    try:
        outcomes, _ = controlled(Night([stay]), lambda _: may_return.wait(), beside=check)
    finally:
        may_return.set()
    assert {thread.daemon for thread in threads} == {True}
    for thread in threads:
        thread.join()
    assert outcomes[stay].kwh == pytest.approx(8)


@pytest.mark.parametrize(
    ("phases", "watts", "has_currents"),
    [(1, 2_990, True), (1, 2_990, False), (2, 5_980, False), (3, 4_830, False)],
)
def test_car_gets_the_power_set_by_the_control_function_on_any_number_of_phases(
    phases, watts, has_currents
):
    async def check(garage):
        await garage.until(22.25)
        assert bool(garage.seller.trade.site.draws["1"].value.current_a) == has_currents
        assert sum(garage.bays[1].outlet.currents_a) * 230 == pytest.approx(watts, abs=100)
        assert f"limited to {round(watts / 1_000, 1):g} kW" in garage.seller.trade.control.note("1")

    stay = Stay(1, "member", 22, 22.3, 8, ready=31, named_kwh=8, minimum_kwh=0, phases=phases)
    night = Night([stay], site_a=15 if has_currents else 32)  # A roomy site asks for no currents.
    controlled(night, lambda _: {"1": watts}, beside=check)
