"""A street of cars, charged in four ways: what each must keep, and how far it is from the best."""

import numpy as np
import pytest
from scipy.optimize import linprog
from scipy.sparse import coo_array

from tangleway.session_replay import PastSite, replay
from tangleway.session_replay.playing import QUARTER_S, quarters_of
from tangleway.session_replay.ways import ALONE, AT_ONCE, BOOKED, FAIR, PlayedPast
from tests.support.counted_work import count_calls
from tests.unit.tangleway.session_replay.evenings import LIMIT_W, street


def played(seed: int) -> PlayedPast:
    """Play a street again."""
    past, prices = street(seed)
    return replay(PastSite(past, limit_w=LIMIT_W, power_w=11_000), prices)


def least_cost(street: PlayedPast) -> float:
    """Return what a linear program pays that knows every car from the beginning."""
    site, costs, rows, columns, hours = street.site, [], [], [], []
    cars = len(site.sessions)
    upper = []
    for car, session in enumerate(site.sessions):
        for quarter, there_h in quarters_of(session.start_s, session.end_s):
            at = quarter - site.first_quarter
            rows += [car, cars + at]
            columns += [len(costs)] * 2
            hours += [-1.0, 1.0]
            costs.append(street.per_kwh[at] / 1000)
            upper.append(site.power_w(session) * there_h)
    matrix = coo_array((hours, (rows, columns)), shape=(cars + site.quarters, len(costs)))
    wanted = [-each.energy_wh for each in site.sessions]
    room = [LIMIT_W * QUARTER_S / 3600] * site.quarters
    bounds = np.column_stack([np.zeros(len(upper)), upper])
    found = linprog(costs, A_ub=matrix.tocsr(), b_ub=[*wanted, *room], bounds=bounds)
    assert found.success, found.message
    return float(found.fun)


@pytest.mark.heavy
@pytest.mark.parametrize("seed", range(3))
def test_all_strategies_conserve_energy_and_booking_ahead_keeps_the_grid_limit_cheaply(
    seed: int,
) -> None:
    """Fair sharing keeps the limit too."""
    street = played(seed)
    wanted_wh = sum(each.energy_wh for each in street.site.sessions)
    for way, outcome in street.outcomes.items():
        assert outcome.delivered_wh + outcome.missed_wh == pytest.approx(wanted_wh)
        assert sum(outcome.quarters_wh) == pytest.approx(outcome.delivered_wh, abs=2 * 120)
        if way in {FAIR, BOOKED}:
            assert outcome.highest_w <= LIMIT_W
            assert outcome.over_s == 0
    once, alone, booked = (street.outcomes[way] for way in (AT_ONCE, ALONE, BOOKED))
    assert alone.highest_w > once.highest_w > LIMIT_W
    assert alone.cost <= booked.cost < once.cost
    assert booked.missed_wh < 1
    assert booked.cost <= 1.03 * least_cost(street)


def test_coordinated_strategies_match_uncoordinated_ones_under_an_ample_limit() -> None:
    past, prices = street(7)
    site = PastSite(past, limit_w=1_000_000, power_w=11_000)
    outcomes = replay(site, prices).outcomes
    for alone, together in ((AT_ONCE, FAIR), (ALONE, BOOKED)):
        one, other = outcomes[alone], outcomes[together]
        assert one.highest_w == other.highest_w
        assert one.cost == pytest.approx(other.cost, rel=1e-4)


@pytest.mark.heavy
def test_cars_plus_other_loads_stay_within_the_grid_limit() -> None:
    """Homes and businesses come first, and cars share the rest."""
    past, prices = street(3)
    others_w = (10_000, 15_000, 20_000, 25_000)
    site = PastSite(past, limit_w=LIMIT_W + 25_000, power_w=11_000, others_w=others_w)
    outcomes = replay(site, prices).outcomes
    for way in (FAIR, BOOKED):
        assert outcomes[way].highest_w <= LIMIT_W + 25_000
        loads_w = [wh * 3600 / QUARTER_S for wh in outcomes[way].quarters_wh]
        together = zip(loads_w, site.others_w, strict=True)
        assert max(load_w + other_w for load_w, other_w in together) <= LIMIT_W + 25_000 + 1
    without = replay(PastSite(past, limit_w=LIMIT_W, power_w=11_000), prices).outcomes
    assert outcomes[AT_ONCE].cost == pytest.approx(without[AT_ONCE].cost)
    assert outcomes[AT_ONCE].highest_w >= without[AT_ONCE].highest_w + 10_000


@pytest.mark.heavy
def test_work_grows_about_linearly_with_the_number_of_sessions() -> None:
    """Four times as many cars behind four times the power are four times the work."""
    work = []
    for cars in (75, 300):
        past, prices = street(5, cars=cars, days=10)
        site = PastSite(past, limit_w=1_000 * cars, power_w=11_000)
        _, calls = count_calls(replay, site, prices)
        work.append(calls)
    assert work[1] < 8 * work[0]
