"""Rounds give the true ratio of product and reference on a machine whose speed changes."""

from statistics import median

import pytest

from tangleway.lab.benchmarks.rounds import Rounds

TRUE_RATIO = 8


class DriftingMachine:
    """Has another speed for each measurement."""

    def __init__(self, speeds) -> None:
        self._speeds = iter(speeds)

    def product(self) -> float:
        return TRUE_RATIO * next(self._speeds)

    def reference(self) -> float:
        return next(self._speeds)


def in_rounds(speeds):
    machine = DriftingMachine(speeds)
    rounds = Rounds()
    for _ in range(len(speeds) // 2):
        rounds.measure(machine.product, machine.reference)
    return rounds.result("rate", unit="1/s", peer_name="reference")


def in_blocks(speeds):
    """Return the ratio if all runs of the product come before those of the reference."""
    machine = DriftingMachine(speeds)
    runs = range(len(speeds) // 2)
    return median(machine.product() for _ in runs) / median(machine.reference() for _ in runs)


@pytest.mark.parametrize(
    "speeds",
    [
        [0.96**step for step in range(18)],
        [1.04**step for step in range(18)],
        [1] * 9 + [0.5] * 9,
        [1] * 3 + [0.5] * 8 + [1] * 7,
    ],
    ids=["slowing", "speeding up", "halved in a round", "slow for a while"],
)
def test_pairs_cancel_a_change_of_speed_that_misleads_separate_blocks(speeds) -> None:
    assert in_rounds(speeds).ratio == pytest.approx(TRUE_RATIO, rel=0.05)
    assert in_blocks(speeds) != pytest.approx(TRUE_RATIO, rel=0.25)


def test_alternating_order_lets_a_steady_trend_favour_neither_side() -> None:
    result = in_rounds([0.9**step for step in range(20)])
    assert result.ratio == pytest.approx(TRUE_RATIO, rel=0.01)
    assert result.ratio_min < TRUE_RATIO < result.ratio_max


def test_disturbed_round_widens_the_range_but_leaves_the_median() -> None:
    result = in_rounds([1, 1, 1, 1, 1, 0.5, 1, 1, 1, 1])
    assert (result.ratio, result.ratio_min, result.ratio_max, result.runs) == (8, 8, 16, 5)


def test_product_is_measured_without_a_ratio_if_its_reference_is_missing() -> None:
    rounds = Rounds()
    for _ in range(2):
        rounds.measure(lambda: {"seconds": 3.0}, None)
    result = rounds.result("day", unit="s", peer_name="absent", figure=lambda cost: cost["seconds"])
    assert (result.median, result.runs, result.peer, result.ratio_range) == (3, 2, None, None)
