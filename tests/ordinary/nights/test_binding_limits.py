"""Each limit that can slow a car is produced at OCPP stations, and found on the staff's screens."""

import asyncio
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from charger_agent.settings import CircuitSettings
from charger_agent.staff import SiteHistory, event_words
from tangleway.basics.own_code import lent_name
from tangleway.capacity import CapacitySource
from tangleway.cli.site.show import site_lines
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tests.ordinary.nights.garage import Garage
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.support.dashboard.received import model_of, news
from tests.support.drivers.setups import fake_setup
from tests.unit.tangleway.dashboard.still_site import site_picture
from tests.visits.virtual_time import wait


def car(outlet, **more):
    return Stay(outlet, "member", 22, 31, 60, **more)


def meter(*loads_w, **options):
    options = {"building_w": loads_w, "every_s": 60, **options}
    return {"driver": "simulated", "valid_for_s": 120, "options": options}


def observed(night, *, wiring=None, circuits=(), booked_w=0, hour=22.17, **settings):
    """Return the site's answers and telemetry at some hour. `wiring` changes its outlets."""
    usual = Garage._with_outlets

    def wired(outlet):
        changes = dict((wiring or {}).get(outlet.name, {}))
        return replace(outlet, options=outlet.options | changes.pop("options", {}), **changes)

    def with_wiring(garage, example):
        made = usual(garage, example)
        return replace(made, outlets=tuple(map(wired, made.outlets)), circuits=circuits)

    async def observe(garage):
        if booked_w:
            await garage.until(22.05)
            capacity = garage.seller.trade.power.capacity
            capacity.set(CapacitySource.BOOKED, booked_w, valid_for_s=3_600, guaranteed_w=0)
        await garage.until(hour)
        status = garage.seller.trade.status
        return await garage.ask(), await garage.ask("history", SiteHistory), status

    with patch.object(Garage, "_with_outlets", with_wiring):
        return watch(night, observe, **settings)


def assert_shown(view, history, *rows):
    """Each outlet has this code, and its row this reason, in `site show` and in the overview."""
    screens = (site_lines(view), asyncio.run(site_picture(view, history, (80, 24))).splitlines())
    for outlet, (code, why) in zip(view.outlets, rows, strict=True):
        assert (outlet.limited_by, outlet.why) == (code, why)
        for lines in screens:
            assert any(f" {outlet.station}/1 " in each and why in each for each in lines), lines


def test_staff_view_names_circuit_station_or_car_as_the_binding_limit():
    night = Night([car(1), car(2), car(3), car(4, amperes=14), car(5, phases=1)], site_a=100)
    view, history, _ = observed(
        night,
        wiring={name: {"circuit": "east"} for name in "12"},
        circuits=(CircuitSettings(name="east", power_w_max=11_040),),
    )

    assert_shown(
        view,
        history,
        *[("circuit", "5.5 of 11 kW: circuit east limit shared by 2 cars")] * 2,
        ("station", "11 of 11 kW: station's maximum"),
        ("car", "9.7 of 11 kW: the car takes no more"),
        ("car", "3.7 of 11 kW: the car takes no more"),
    )


def test_staff_view_names_the_site_limit_if_the_control_function_asks_for_more():
    with lent_name(lambda site: {each.outlet: 8_000 for each in site.cars}) as name:
        view, history, _ = observed(Night([car(1), car(2), car(3)], site_a=30), control=name)

    assert_shown(view, history, *[("site", "6.9 of 11 kW: site limit shared by 3 cars")] * 3)


def test_staff_view_explains_that_a_one_phase_car_gets_a_third_of_the_power():
    view, history, _ = observed(Night([car(1, phases=1), car(2)], site_a=20))

    limit = "site limit shared by 2 cars"
    assert_shown(
        view,
        history,
        ("site", f"2.3 of 11 kW: {limit}; one-phase car"),
        ("site", f"6.9 of 11 kW: {limit}"),
    )


def test_staff_view_names_the_control_function_as_the_binding_limit():
    night = Night([car(1, ready=31, named_kwh=10, minimum_kwh=0)])
    with lent_name(lambda site: {each.outlet: 6_900 for each in site.cars}) as name:
        view, history, _ = observed(night, control=name)

    assert_shown(view, history, ("control", "6.9 of 11 kW: limited by your control function"))


def test_staff_view_names_a_shared_phase_as_the_binding_limit(monkeypatch):
    def with_one_phase(url, *, power_w, options, **more):
        return fake_setup(url, power_w=power_w // 3, options=options | {"phases": "1"}, **more)

    monkeypatch.setattr("tests.ordinary.nights.garage.fake_setup", with_one_phase)
    monkeypatch.setattr("tests.ordinary.nights.bay.AMPERE_W", 230)
    wiring = {
        name: {"power_w_max": 3_680, "phase_rotation": rotation, "options": {"phases": 1}}
        for name, rotation in zip("123", ("STR", "STR", "RST"), strict=True)
    }
    night = Night([car(each, phases=1) for each in (1, 2, 3)], site_a=20)
    view, history, _ = observed(night, wiring=wiring)

    assert_shown(
        view,
        history,
        *[("phase", "2.3 of 3.7 kW: phase L2 limit shared by 2 cars")] * 2,
        ("station", "3.7 of 3.7 kW: station's maximum"),
    )


def test_staff_view_names_the_building_load_as_the_binding_limit():
    view, history, status = observed(Night([car(1), car(2)]), meter=meter(8_280))

    why = "6.9 of 11 kW: building leaves 13.8 kW, shared by 2 cars"
    assert_shown(view, history, *[("building", why)] * 2)
    assert status["outlets_wh"]["1"] == pytest.approx(view.outlets[0].energy_wh, abs=2)
    lines = summary(model_of(news(0, "mill", "seller", **status)))
    assert "power     mill: 22.1 of 22.1 kW (cars 13.8, building 8.3)" in lines


def test_staff_view_names_a_silent_building_meter_as_the_binding_limit():
    silent = meter(3_000, silent_at_s=0) | {"silent_w": 6_900}
    view, history, _ = observed(Night([car(1)]), meter=silent)

    assert_shown(view, history, ("meter", "6.9 of 11 kW: building meter is silent, 6.9 kW"))


def test_staff_view_names_the_grid_operators_limit_when_cars_take_turns():
    operator = {"driver": "simulated", "options": {"orders": [{"at_s": 0, "limit_w": 4_200}]}}
    view, history, _ = observed(
        Night([car(1), Stay(2, "member", 22.05, 31, 60)]), operator=operator
    )

    limit = "grid operator's limit shared by 2 cars"
    assert_shown(
        view,
        history,
        ("operator", f"4.1 of 11 kW: {limit}"),
        ("operator", f"waits its turn: {limit}"),
    )


def test_staff_view_names_the_booked_capacity_as_the_binding_limit():
    view, history, _ = observed(Night([car(1)]), booked_w=6_900)

    assert_shown(view, history, ("booked", "6.9 of 11 kW: booked capacity"))


def test_staff_view_shows_that_a_station_has_not_applied_its_limit(monkeypatch):
    def ignoring(url, *, options, **more):
        return fake_setup(url, options=options | {"ignores_limits": "true"}, **more)

    monkeypatch.setattr("tests.ordinary.nights.garage.fake_setup", ignoring)
    night = Night([car(1), Stay(2, "member", 22.15, 31, 60)], site_a=20)
    view, history, _ = observed(night, hour=22.192)

    first = replace(view, outlets=view.outlets[:1])
    assert_shown(first, history, ("unconfirmed", "11 of 11 kW: station has not applied its limit"))


def test_staff_view_shows_that_the_sharing_function_prioritises_other_cars():
    with lent_name(lambda each: int(each.outlet)) as name:
        view, history, _ = observed(Night([car(1), car(2)], site_a=24), sharing=name)

    assert_shown(
        view,
        history,
        ("station", "11 of 11 kW: station's maximum"),
        ("site", "5.5 of 11 kW: site limit shared by 2 cars, others first"),
    )


def test_row_of_a_visitor_who_waits_for_minimum_charges_says_so():
    member = car(1, ready=31, named_kwh=20)
    night = Night([member, Stay(2, "visitor", 22.05, 31, 60)], site_a=10)
    view, _, _ = observed(night)

    assert view.outlets[1].why == (
        "waits its turn: site limit shared by 2 cars, minimum charges first"
    )


def test_status_names_the_outlets_whose_power_is_unknown():
    night = Night([car(1), car(2)], (Outage(22.05, "network", 20, (2,)),))
    view, _, status = observed(night)

    [site] = status_of(model_of(news(0, "mill", "seller", **status))).agents
    assert [each.is_power_unknown for each in view.outlets] == [False, True]
    assert site.unknown_power == ("2",)


def test_staff_view_shows_power_that_a_car_leaves_unused_as_reserved_not_free():
    view, history, _ = observed(Night([car(1, timer=23)], outlets=2, site_a=48))

    assert (view.power_w, view.outlets[1].reserved_w) == (0, 0)
    title = "Power 0 of 33.1 kW, 11 reserved, 22.1 kW free"
    picture = asyncio.run(site_picture(view, history, (80, 24)))
    assert title in picture
    assert "; 11 kW reserved" in next(each for each in picture.splitlines() if "CP1/1" in each)
    assert "0 of 33.1 kW, 11 kW reserved" in site_lines(view)[0]


def test_daily_peak_power_survives_charge_end_and_restart_and_resets_at_midnight():
    night = Night([Stay(1, "member", 23.5, 23.56, 60)], (Outage(23.6, "restart", 1),))

    async def observe(garage):
        peaks_w = []
        for hour in (23.55, 23.58, 23.7, 24.02):
            await garage.until(hour)
            peaks_w.append((await garage.ask()).peak_w)
        return peaks_w

    assert watch(night, observe) == pytest.approx([11_040, 11_040, 11_040, 0], abs=50)


@pytest.mark.parametrize(
    ("act", "ending"),
    [
        (lambda bay: bay.unplug(), "the driver unplugged the car"),
        (
            lambda bay: bay.station.press_stop(1),
            "the driver stopped it at the station or in the car",
        ),
    ],
    ids=["cable", "local"],
)
def test_event_history_records_why_a_session_ended_and_has_no_outdated_state(act, ending):
    async def observe(garage):
        await garage.until(22.05)
        act(garage.bays[1])
        for pause_s in (0.01,) * 20 + (1, 2, 70):  # Each question makes the site record its state.
            await wait(pause_s)
            view = await garage.ask()
        return view

    view = watch(Night([car(1)]), observe)

    events, [outlet] = [event_words(each) for each in view.events], view.outlets
    later = events[[word for word, _ in events].index("charging") + 1 :]
    assert {word for word, _ in later} - {"attempt", "plugged", "free"} == {"sale"}, later
    assert next(text for word, text in later if word == "sale").endswith(ending)
    assert (outlet.state, outlet.why) in {("free", ""), ("plugged", f"ended: {ending}")}
