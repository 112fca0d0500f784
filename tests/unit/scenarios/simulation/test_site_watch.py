"""The simulation allows a site no more than its grid operator's rules do."""

import pytest

from scenarios.simulation.site_watch import _allowed_w
from tangleway.capacity import OperatorSettings


@pytest.mark.parametrize(
    ("failsafe_w", "at_s", "allowed_w"),
    [(0, 100, None), (0, 500, 4_200), (6_000, 500, 6_000), (0, 1_500, 9_000)],
)
def test_allowed_power_follows_the_failsafe_rules_during_a_grid_operator_outage(
    failsafe_w, at_s, allowed_w
):
    """Without a failsafe limit, only the guaranteed power is allowed during the failsafe time."""
    settings = OperatorSettings(
        driver="simulated",
        failsafe_w=failsafe_w,
        failsafe_s=1_000,
        autonomous_w=9_000,
        options={"outages": [{"at_s": 0, "for_s": 5_000}]},
    )
    assert _allowed_w(settings, at_s, obeys_s=60) == allowed_w
