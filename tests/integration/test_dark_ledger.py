"""Long outages of a node that prunes, among forgers and old disks: every seller is paid."""

import pytest

from scenarios import find_story, load_story
from scenarios.simulation import Plant, simulate
from scenarios.story.document import Story
from tests.integration.simulated_failures import failures

PLANTS = {
    "judges_by_arrival": (43,),
    "believes_forgeries": (1, 6, 116),
    "keeps_made_up_lines": (7,),
    "forgets_pruned_ids": (10,),
}
"""Planted faults, and seeds of which one finds each."""


@pytest.fixture(scope="module")
def story() -> Story:
    """Load the story."""
    return load_story(find_story("dark_ledger"))


@pytest.mark.parametrize("seed", [7, 43, 420])
def test_whoever_delivered_before_an_outage_is_paid_after_it(story: Story, seed: int) -> None:
    """After a minute, and after holds have ended; snapshots get their quorum on an old disk too."""
    assert not failures(simulate(story, seed))


@pytest.mark.slow
@pytest.mark.parametrize("name", PLANTS)
def test_a_planted_fault_is_found(story: Story, name: str) -> None:
    """Each costs a seller its money, or keeps snapshots from counting."""
    plant = Plant(**{name: True})
    assert any(
        each.startswith(("paid_after_outages", "snapshots_signed"))
        for seed in PLANTS[name]
        for each in failures(simulate(story, seed, plant=plant))
    )
