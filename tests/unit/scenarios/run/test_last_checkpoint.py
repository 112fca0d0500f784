"""The end of a run: wait for all signatures that can still come, and not for ever."""

from typing import cast

from scenarios.run.last_checkpoint import wait_for_last_checkpoint
from scenarios.simulation.loop import VirtualLoop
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


def ended(*said: Finality | Exception) -> Finality | None:
    """Wait in virtual time for the end, with a node that says these things."""
    loop = VirtualLoop()
    try:
        client = cast("LedgerClient", Reported(*said))
        return loop.run_until_complete(wait_for_last_checkpoint(client, HONEST))
    finally:
        loop.end()


def test_run_waits_until_all_honest_validators_have_signed_the_whole_ledger() -> None:
    early = state(8, signed(8, tuple(HONEST)))
    few = state(9, signed(9, ("city", "toll", "auditor")))
    whole = state(9, signed(9, ("auditor", "city", "operator")))
    assert ended(NodeSilentError("away"), early, state(9, b"?"), few, whole) == whole


def test_wait_for_signatures_times_out_and_returns_the_last_state() -> None:
    early = state(8, signed(8))
    assert ended(early) == early
    assert ended(NodeSilentError("away")) is None
