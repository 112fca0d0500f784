"""`control = "surplus"` with real sales, stations and kiosk: what drivers and staff see and pay."""

import pytest
from msgspec.structs import replace

from charger_agent.staff import SiteHistory
from ledger_core import TOKEN
from tangleway.dashboard.drawing.site_figures import today_lines
from tests.ordinary.nights.garage import Garage
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.visits.virtual_time import wait

METER = {"driver": f"{__name__}:RoofMeter", "silent_w": 4_200}


class RoofMeter:
    """A meter that shows the cars less the surplus, with a little ripple."""

    bays, surplus_w, frozen_w = (), 0, None

    def __init__(self, _setup):
        pass

    async def run(self, receive):
        for count in range(10**6):
            cars_w = sum(bay.outlet.power_w for bay in self.bays)
            receive(self.frozen_w or cars_w - self.surplus_w + count % 7)
            await wait(20)


@pytest.fixture(autouse=True)
def flat_price(monkeypatch):
    usual = Garage._with_outlets

    def with_flat_price(garage, example):
        settings = usual(garage, example)
        flat = {"prices_file": None, "prices_percent": 100, "prices_plus": None}
        return replace(settings, pricing=replace(settings.pricing, **flat))

    monkeypatch.setattr(Garage, "_with_outlets", with_flat_price)
    monkeypatch.setattr("tests.ordinary.nights.shortcuts.STEADY_S", 60)
    monkeypatch.setattr(RoofMeter, "surplus_w", -500)
    monkeypatch.setattr(RoofMeter, "bays", ())


async def reasons(garage):
    return [each.why for each in (await garage.ask()).outlets]


def test_a_visitor_waits_for_the_sun_at_a_flat_price_and_pays_only_the_energy():
    stay = Stay(1, "visitor", 9, 11, 3, ready=15, named_kwh=10)

    async def observe(garage):
        RoofMeter.bays, visitor = garage.bays.values(), garage.visitors[stay]
        await garage.until(9.2)
        waiting = "waiting for the sun, starts at 12:34 at the latest, ready by 15:00"
        assert await reasons(garage) == [waiting]
        await visitor.phone.open()
        assert "Waiting for the sun Your car starts at 12:34" in visitor.phone.text

        RoofMeter.surplus_w = 7_500
        await garage.until(9.45)
        assert await reasons(garage) == ["6.9 of 11 kW: slowed down to use solar power"]
        await garage.until(11.05)
        await garage._read_bills()
        return garage.outcomes[stay], await garage.ask(), await garage.ask("history", SiteHistory)

    outcome, view, history = watch(Night([stay], fee=6), observe, control="surplus", meter=METER)
    assert outcome.billed_kwh == pytest.approx(3, abs=0.01)
    assert outcome.paid == pytest.approx(3 * view.kwh_price / TOKEN, abs=0.011)
    assert history.solar_today_percent >= 95
    solar = "".join(span.text for span in today_lines(view, history, [], columns=40)[1])
    assert solar.split()[:3] == ["Solar", str(history.solar_today_percent), "%"]


def test_site_restart_keeps_one_car_charging_and_another_waiting_for_solar_power():
    first = Stay(1, "member", 9, 11, 10, ready=17, named_kwh=10, minimum_kwh=0)
    second = Stay(2, "member", 9.3, 11, 10, ready=17, named_kwh=10, minimum_kwh=0)

    async def observe(garage):
        RoofMeter.bays, RoofMeter.surplus_w = garage.bays.values(), 6_000
        await garage.until(9.25)
        RoofMeter.surplus_w = -500
        await garage.until(9.39)
        before = await garage.ask("history", SiteHistory)
        await garage.until(9.6)
        after = await garage.ask("history", SiteHistory)
        assert 20 < after.solar_today_percent < before.solar_today_percent
        return await reasons(garage)

    night = Night([first, second], [Outage(9.4, "restart", 0.5)])
    started, waiting = watch(night, observe, control="surplus", meter=METER)
    assert started == "4.1 of 11 kW: slowed down to use solar power"
    assert waiting.startswith("waiting for the sun, starts at")


def test_staff_view_shows_why_a_car_does_not_wait_for_solar_power():
    stays = [
        Stay(1, "member", 9, 10, 20),
        Stay(2, "member", 9, 10, 20, ready=17, named_kwh=20),
    ]

    async def observe(garage):
        RoofMeter.bays = garage.bays.values()
        await garage.until(9.15)
        return await reasons(garage)

    assert watch(Night(stays, site_a=40), observe, control="surplus", meter=METER) == [
        "11 of 11 kW: station's maximum; not waiting for the sun: no departure time",
        "11 of 11 kW: station's maximum; not waiting for the sun: minimum charge first",
    ]


def test_car_stops_waiting_for_the_sun_if_the_building_meter_freezes_while_no_car_charges(
    monkeypatch,
):
    stay = Stay(1, "member", 9, 10, 10, ready=17, named_kwh=10, minimum_kwh=0)

    async def observe(garage):
        await garage.until(9.05)
        monkeypatch.setattr(RoofMeter, "frozen_w", 503)
        await garage.until(9.25)
        (before,) = await reasons(garage)
        await garage.until(9.45)
        return before, *await reasons(garage)

    before, after = watch(Night([stay]), observe, control="surplus", meter=METER)
    assert before.startswith("waiting for the sun")
    assert after == "4.1 of 11 kW: building meter is silent, 4.2 kW"
