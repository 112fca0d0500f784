"""A tree of limits is shared fairly, and no limit of it is exceeded."""

import pytest
from hypothesis import given, settings, strategies as st

from charger_agent import SharedLimit, fair_shares, share_power

STREET = SharedLimit(
    power_w=50_000,
    below=(
        SharedLimit(power_w=10_000, outlets=("a", "b")),
        SharedLimit(power_w=45_000, outlets=("c", "d")),
    ),
)


def test_power_that_one_branch_cannot_carry_goes_to_the_other() -> None:
    demands_w = dict.fromkeys("abcd", 22_000)
    assert fair_shares(demands_w, STREET) == {"a": 5_000, "b": 5_000, "c": 20_000, "d": 20_000}


def test_booked_power_is_served_first_and_the_rest_is_shared() -> None:
    """Booked power that is not requested goes to the others too."""
    demands_w = {"a": 8_000, "b": 8_000, "c": 1_000}
    booked_w = {"a": 7_000, "c": 30_000}
    assert fair_shares(demands_w, STREET, booked_w=booked_w) == {"a": 8_000, "b": 2_000, "c": 1_000}


def tree(names: list[str], powers_w: list[int], parts: list[int]) -> SharedLimit:
    """Return a connection with up to three feeders, the first of which has a site below it."""
    groups = [
        [name for name, part in zip(names, parts, strict=True) if part == at] for at in range(5)
    ]
    site = SharedLimit(power_w=powers_w[0], outlets=tuple(groups[0]))
    feeders = (
        SharedLimit(power_w=powers_w[1], outlets=tuple(groups[1]), below=(site,)),
        SharedLimit(power_w=powers_w[2], outlets=tuple(groups[2])),
        SharedLimit(power_w=powers_w[3], outlets=tuple(groups[3])),
    )
    return SharedLimit(power_w=powers_w[4], outlets=tuple(groups[4]), below=feeders)


def every(limit: SharedLimit) -> list[SharedLimit]:
    """Return a limit and all below it."""
    return [limit, *(inner for each in limit.below for inner in every(each))]


def fairest(demands_w: dict[str, int], limit: SharedLimit) -> dict[str, float]:
    """Return what linear programs find: raise the least as far as it goes, fix who can not rise."""
    names = list(demands_w)
    rows = [[float(name in set(each.names())) for name in names] for each in every(limit)]
    bounds = [float(each.power_w) for each in every(limit)]
    fixed: dict[str, float] = {}
    from scipy.optimize import linprog  # half a second to load, for one test

    def best(goal: list[float], least: float | None) -> float:
        """Return the highest value of a goal; the last variable is the least share."""
        ranges = [
            (fixed[name], fixed[name]) if name in fixed else (least or 0, demands_w[name])
            for name in names
        ]
        above = [
            [-(name == each) * 1.0 for name in names] + [1.0] for each in names if each not in fixed
        ]
        found = linprog(
            [-each for each in goal],
            A_ub=[*([*row, 0.0] for row in rows), *above],
            b_ub=bounds + [0.0] * len(above),
            bounds=[*ranges, (0, None)],
        )
        assert found.success, found.message
        return -found.fun

    while len(fixed) < len(names):
        least = best([0.0] * len(names) + [1.0], None)
        slack = max(0.0, least - 1e-6)
        stuck = {
            each: least
            for each in names
            if each not in fixed
            and best([float(name == each) for name in names] + [0.0], slack) < least + 1e-3
        }
        fixed |= stuck
    return fixed


@pytest.mark.heavy
@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.data())
def test_fair_shares_match_the_solution_of_a_linear_program(data) -> None:
    """Over any tree; whole watts make a difference of one for each limit on the way."""
    names = list("abcdef"[: data.draw(st.integers(1, 6))])
    demands_w = {name: data.draw(st.integers(1, 22_000)) for name in names}
    limit = tree(
        names,
        [data.draw(st.integers(0, 60_000)) for _ in range(5)],
        [data.draw(st.integers(0, 4)) for _ in names],
    )
    shares_w = fair_shares(demands_w, limit)
    for each in every(limit):
        assert sum(shares_w[name] for name in each.names()) <= each.power_w
    best_w = fairest(demands_w, limit)
    assert all(abs(shares_w[name] - best_w[name]) <= 4 for name in names), (shares_w, best_w)


def test_limit_tree_with_one_node_gives_the_same_shares_as_plain_fair_sharing() -> None:
    demands_w = {"a": 3_700, "b": 11_000, "c": 22_000}
    limit = SharedLimit(power_w=20_001, outlets=("a", "b", "c"))
    assert fair_shares(demands_w, limit) == share_power(demands_w, limit_w=20_001)
