"""Thieves get no more than they have paid for, whoever crashes and whatever backup is restored."""

from pathlib import Path

import pytest

from scenarios.schema.loading import load_scenario
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.play import simulate
from tests.support.shares import slow_after

TILL, SITE, DATA = (
    Path(__file__).with_name(f"{name}.toml") for name in ("thief", "site_thief", "data_thief")
)


@pytest.mark.parametrize(
    "scenario", slow_after(2, [TILL, SITE, DATA]), ids=lambda scenario: scenario.stem
)
@pytest.mark.seeds(*slow_after(1, [1, 87838406, 87838407]))
def test_thieves_get_nothing_unpaid_despite_crashes_and_restored_backups(
    scenario: Path, seed: int
) -> None:
    outcome = simulate(load_scenario(scenario), seed)
    assert [each for each in outcome.findings if not each.ok] == []


@pytest.mark.parametrize(
    ("scenario", "mistake", "broken"),
    slow_after(
        1,
        [
            (TILL, "forgets_tokens", "tokens_covered"),
            (TILL, "takes_twins", "tokens_covered"),
            (TILL, "trusts_old_journal", "tokens_covered"),
            (SITE, "forgets_refunds", "refunds_covered"),
            (SITE, "forgets_debts", "sales_covered"),
            (DATA, "forgets_debts", "messages_paid_for"),
            (DATA, "gives_all_keys", "messages_paid_for"),
        ],
    ),
)
def test_invariants_detect_each_injected_bug_that_would_allow_theft(
    scenario: Path, mistake: str, broken: str
) -> None:
    for seed in range(1, 10):
        outcome = simulate(load_scenario(scenario), seed, plant=Plant(**{mistake: True}))
        if broken in {each.name for each in outcome.findings if not each.ok}:
            return
    pytest.fail(f"no seed has found {mistake}")
