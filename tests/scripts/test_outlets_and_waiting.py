"""Cars get suitable outlets on any supply, and a run says why one has ended up short."""

import pytest

import tangleway as tw
from tests.support.depot import depot, meter, outlets, pricing, van

CHEAP_LATE = {"follows_clock": True, "hours": [{"from_hour": 12, "until_hour": 16, "percent": 50}]}
IDLE_FEE = {"kind": "parking_time", "price": "1"}
AFTERNOON = {"leaves_s": "15:00"}
WAKING_BUILDING = {"meter": meter([0] * 12 + [18_000] * 12)}
AMERICAN = {"site_phases": 1, "site_voltage_v": 240, "outlets": outlets(11.52)}


def behind_circuit(kw, *ratings_kw, **keys):
    circuit = {"name": "c", "power_w_max": 1000 * kw, **keys}
    return {"circuits": [circuit], "outlets": outlets(*ratings_kw, circuit="c")}


@pytest.mark.parametrize(
    ("site", "kw"),
    [
        (AMERICAN, 11.52),
        (behind_circuit(12, 11.52, phases=1) | {"site_power_w": "40 kW"}, 11.52),
        (AMERICAN | {"site_voltage_v": 120, "site_power_w": "1.2 kW"}, 1.2),
    ],
)
def test_outlets_on_a_single_phase_supply_give_a_one_phase_car_their_full_power(site, kw):
    [step] = tw.simulate(depot(van(phases=1, step={"leaves_s": "09:00"}), **site)).steps

    assert step["kwh"] == pytest.approx(kw, rel=0.01)


def test_one_phase_car_in_a_hurry_picks_the_more_powerful_of_two_single_phase_sites():
    town = depot(van(phases=1, policy="fastest"), **AMERICAN)
    town["charger"] += depot(name="slower", **AMERICAN | {"outlets": outlets(7.68)})["charger"]

    assert tw.simulate(town).steps[0]["seller"] == "depot"


@pytest.mark.parametrize(
    ("vans", "site", "ratings_kw"),
    [
        ([van(), van("taxi", starts_s="08:10", step={"leaves_s": "09:00"})], {}, [11, 50]),
        ([van(step={"leaves_s": "09:00"})], {}, [50]),
        ([van(step={"leaves_s": "08:10"})], {}, [50]),
        ([van(step={"leaves_s": None})], {}, [50]),
        ([van(phases=1)], {}, [50]),
        ([van()], {"pricing": pricing({"kind": "time", "price": "1"})}, [50]),
        ([van()], behind_circuit(4, 11), [50]),
        ([van(count=2)], behind_circuit(11, 11, 11), [11, 50]),
        ([van(count=2)], behind_circuit(16, 11, 11), [11, 11]),
        (
            [van(step={"leaves_s": "10:30"}), van("late", starts_s="08:10", step=AFTERNOON)],
            behind_circuit(11, 11, 11),
            [11, 50],
        ),
    ],
)
def test_car_gets_the_slowest_outlet_that_meets_its_departure_time(vans, site, ratings_kw):
    mixed = {"outlets": site.get("outlets", outlets(11)) + outlets(50), "site_power_w": "72 kW"}

    sales = tw.simulate(depot(*vans, **site | mixed)).sales

    sales.sort(key=lambda sale: (round(sale["start_h"], 1), sale["place"].endswith("50")))
    assert [int(sale["place"].split("/")[1]) for sale in sales] == ratings_kw


def test_a_declined_offer_does_not_keep_the_fast_outlet_from_the_next_car():
    first = van(policy="cheapest", step={"leaves_s": None})
    taxi = van("taxi", starts_s="08:05", patience_s=0, step={"leaves_s": None})
    town = depot(first, taxi, outlets=outlets(11, 50))
    town["charger"] += depot(name="cheap", outlets=1, pricing=pricing(kwh="0.10"))["charger"]

    assert tw.simulate(town).sales[1]["place"] == "1/50"


@pytest.mark.parametrize("energy", ["22 kWh", "2 kWh"])
def test_warning_names_the_default_spending_limit_that_stops_a_charge(energy):
    kroner = pricing({"kind": "flat", "price": "25"}, kwh="5")

    with pytest.warns(UserWarning, match="purse.daily_loss_max"):
        tw.simulate(depot(van(step={"energy_wh": energy}), pricing=kroner))
    raised = van(step={"energy_wh": energy}, purse={"daily_loss_max": "110"})
    assert not tw.simulate(depot(raised, pricing=kroner)).skipped


def test_warning_names_the_default_toll_limit_that_blocks_the_route_to_a_charger():
    town = depot(van(place="farm")) | {"road": [{"ends": ["farm", "yard"]}]}
    town["place"].append({"name": "farm", "position_m": [2_000, 0]})
    gate = {"name": "gate", "road": ["farm", "yard"], "at_m": 500}

    with pytest.warns(UserWarning, match="purse.toll_max"):
        tw.simulate(town | {"toll_gate": [gate | {"pricing": {"classes": {"car": "8"}}}]})


def order(at, limit):
    return {"driver": "simulated", "options": {"orders": [{"at_s": at, "limit_w": limit}]}}


@pytest.mark.parametrize(
    ("vans", "site", "cause"),
    [
        ([van(step=AFTERNOON)], WAKING_BUILDING, "the building"),
        ([van(step={"leaves_s": None, "by_s": "15:00"})], WAKING_BUILDING, "the building"),
        ([van(step=AFTERNOON)], {"operator": order("12:00", "5 kW")}, "the grid operator"),
        (
            [van(step=AFTERNOON), van("taxi", starts_s="12:05", step={"leaves_s": None})],
            {"site_power_w": "11 kW"},
            "other cars",
        ),
    ],
)
def test_warning_names_what_took_the_power_if_a_deferred_charge_ends_short(vans, site, cause):
    with pytest.warns(UserWarning, match=f"^van: .* waiting and then {cause} took the power"):
        tw.simulate(depot(*vans, pricing=pricing(**CHEAP_LATE), **site))


@pytest.mark.parametrize(
    ("prices", "leaves", "kwh"),
    [({}, "15:00", 22), (CHEAP_LATE, "09:00", 11), (CHEAP_LATE, "19:00", 22)],
)
def test_site_is_not_blamed_if_a_car_is_fully_charged_or_its_charge_was_not_deferred(
    prices, leaves, kwh
):
    town = depot(van(step={"leaves_s": leaves}), pricing=pricing(**prices), **WAKING_BUILDING)

    run = tw.simulate(town)

    assert run.steps[0]["kwh"] == pytest.approx(kwh, abs=0.1)
    assert not [each for each in run.warnings if each.startswith("van: ")]
    assert len(run.warnings) == (0 if kwh == 22 else 1)


def test_queued_car_charges_fully_at_night_if_it_leaves_before_solar_power_is_available():
    sun = {"surplus_w": [11_000 * (10 <= hour < 15) for hour in range(24)]}
    first = van("first", step={"leaves_s": "04:00"})
    second = van("second", starts_s="10 min", step={"leaves_s": "08:00"})

    run = tw.simulate(depot(first, second, begins_at="18:00", outlets=outlets(11), sun=sun))

    assert [step["kwh"] for step in run.steps] == [22, 22]


@pytest.mark.parametrize(
    ("prices", "times", "paid"),
    [
        (CHEAP_LATE, {"leaves_s": None, "stays_s": "38 h"}, 4.4),
        (CHEAP_LATE, {"leaves_s": "38 h", "by_s": "30 h"}, 4.4 + 8),
        (CHEAP_LATE, {"leaves_s": "62 h", "by_s": "10 h"}, 4.4 + 52),
        ({}, {"leaves_s": "38 h"}, 8.8 + 36),
    ],
)
def test_idle_fee_of_a_multi_day_session_runs_from_the_ready_by_time_to_departure(
    prices, times, paid
):
    [step] = tw.simulate(depot(van(step=times), pricing=pricing(IDLE_FEE, **prices))).steps

    assert step["paid"] == pytest.approx(paid, abs=0.05)
