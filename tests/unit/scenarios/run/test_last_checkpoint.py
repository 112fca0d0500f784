"""The end of a run: wait for all signatures that can still come, and not for ever."""

from typing import cast

import pytest

from scenarios.run import last_checkpoint as module
from scenarios.run.last_checkpoint import wait_for_last_checkpoint
from tangleway.node import Finality, LedgerClient, NodeSilentError
from tests.unit.scenarios.signed_trees import signed

HONEST = frozenset({"city", "operator", "auditor"})


class Reported:
    """A client whose node says one thing after the other, the last one again and again."""

    def __init__(self, *said: Finality | Exception) -> None:
        self.said = list(said)

    async def checkpoint(self) -> Finality:
        """Return or raise the next thing."""
        said = self.said.pop(0) if len(self.said) > 1 else self.said[0]
        if isinstance(said, Exception):
            raise said
        return said


def state(final_size: int, note: bytes) -> Finality:
    """Return what a node with nine records says."""
    return Finality(
        size=9, final_size=final_size, signatures=3, quorum=3, note=b"", final_note=note
    )


async def ended(*said: Finality | Exception) -> Finality | None:
    """Wait for the end with a node that says these things."""
    return await wait_for_last_checkpoint(cast("LedgerClient", Reported(*said)), HONEST)


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a look follow the other at once."""
    monkeypatch.setattr(module, "POLL_INTERVAL_S", 0.001)


async def test_run_waits_until_all_honest_validators_have_signed_the_whole_ledger() -> None:
    early = state(8, signed(8, tuple(HONEST)))
    few = state(9, signed(9, ("city", "toll", "auditor")))
    whole = state(9, signed(9, ("auditor", "city", "operator")))
    assert await ended(NodeSilentError("away"), early, state(9, b"?"), few, whole) == whole


async def test_wait_for_signatures_times_out_and_returns_the_last_state(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(module, "PATIENCE_S", 0.02)
    early = state(8, signed(8))
    assert await ended(early) == early
    assert await ended(NodeSilentError("away")) is None
