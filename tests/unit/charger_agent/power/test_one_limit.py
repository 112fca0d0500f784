"""The quick ends of many charges under one limit are those that follow from the site's shares."""

import math
import random

import pytest

from charger_agent.power.one_limit import MANY_CARS, ends_under_one_limit_s
from charger_agent.power.wiring import SharedLimit, SiteLimits
from charger_agent.sale.charging_ends import ExpectedCharge, charging_ends_s


@pytest.mark.parametrize("seed", range(20))
def test_ends_equal_those_of_asking_for_all_shares_after_each_event(seed):
    dice = random.Random(seed)
    charges = {
        str(number): ExpectedCharge(
            power_w=dice.choice([3_700, 11_000, 11_000, 22_000]),
            left_wh=dice.choice([0, 9_000, dice.uniform(0, 40_000)]),
            starts_s=dice.choice([0, 0, 3_600, dice.uniform(0, 20_000)]),
            leaves_s=dice.choice([math.inf, 3_600, dice.uniform(-99, 40_000)]),
        )
        for number in range(MANY_CARS - 1)
    }
    limit_w = dice.randint(20_000, 55_000)
    limits = SiteLimits(power=SharedLimit(power_w=limit_w, outlets=tuple(charges)))

    expected_s = charging_ends_s(charges, limits)

    assert ends_under_one_limit_s(charges, limit_w) == pytest.approx(expected_s, rel=0.001)
