"""Cars that take turns get their power on time, although the site rarely reads their meters."""

import random

import pytest

import tangleway as tw
from charger_agent.power.site_shares import SiteShares
from charger_agent.site import Site
from scenarios.simulation import world
from scenarios.simulation.site_watch import SiteWatch
from scenarios.simulation.studies import STUDY_SPEED

CARS = 6
CHECK_EVERY_S = 15
OUTDATED_S_MAX = 90


def depot(seed):
    """A night in which the site has enough power for half of its cars."""
    dice = random.Random(seed)
    outlets = [{"power_w_max": 11_000, "power_w_min": 4_140}] * CARS
    site = {"name": "depot", "place": "yard", "outlets": outlets, "site_power_w": 2_200 * CARS}
    site["pricing"] = {"tariff": {"elements": [{"kind": "energy", "price": "0.35"}]}}
    cars = []
    for number in range(CARS):
        drive = {"step": "drive", "to": "yard", "depart_s": 60 * dice.randint(0, 120)}
        charge = {"step": "charge", "budget": "30", "energy_wh": dice.randint(10_000, 20_000)}
        car = {"name": f"car-{number}", "place": "yard", "funds": "100", "charge_percent": 10}
        cars.append(car | {"itinerary": [drive, charge]})
    return {"place": [{"name": "yard", "position_m": [0, 0]}], "charger": [site], "vehicle": cars}


@pytest.mark.parametrize("seed", [0, pytest.param(1, marks=pytest.mark.slow)])
def test_power_allocation_stays_current_for_queued_cars_without_frequent_polling(seed, monkeypatch):
    allocations = []
    outdated_s = [0]
    queues = []
    allocate = Site.allotments_w
    share = SiteShares.share

    def count(shares, **options):
        allocations.append(shares)
        share(shares, **options)

    def compare(_watch):
        if not allocations:
            return
        shares = allocations[-1]
        fresh_w = allocate(shares.site, shares._clock.story_s())
        queues.append(0 in fresh_w.values())
        is_current = fresh_w == shares.site.allocation
        outdated_s.append(0 if is_current else outdated_s[-1] + CHECK_EVERY_S)

    monkeypatch.setattr(SiteShares, "share", count)
    monkeypatch.setattr(SiteWatch, "look", compare)
    monkeypatch.setattr(world, "LOOK_EVERY_S", CHECK_EVERY_S / STUDY_SPEED)

    assert len(tw.simulate(depot(seed)).sales) == CARS
    queued_s = CHECK_EVERY_S * queues.count(True)
    assert queued_s > 3 * 3_600
    assert max(outdated_s) <= OUTDATED_S_MAX
    assert len(allocations) < queued_s / 60
