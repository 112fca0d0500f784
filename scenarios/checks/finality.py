"""Measures how long records wait for their quorum, and who has signed them.

It receives the node's events but does not trust them: it verifies the signatures of each final
checkpoint with the run's own policy.
"""

from collections import deque
from dataclasses import dataclass

from ledger_core import Note, Policy, TanglewayError, verify_checkpoint


@dataclass(frozen=True, slots=True)
class FinalityDelay:
    """How long one record waited for its quorum after it was accepted."""

    position: int
    at_us: int
    """When the record was accepted. [µs since the Unix epoch]"""
    wait_us: int
    """How long the record waited until it was final. [µs]"""


class FinalityWatch:
    """Measures how long each record waits until a quorum has signed it.

    Args:
        policy: The trust policy.
    """

    def __init__(self, policy: Policy) -> None:
        self.waits: list[FinalityDelay] = []
        self.faults: list[str] = []
        self.size = 0
        self.root = b""
        self.signers: tuple[str, ...] = ()
        self.signed_last: dict[str, int] = {}
        self.policy = policy
        self._waiting: deque[tuple[int, int]] = deque()

    @property
    def waiting(self) -> int:
        """Number of accepted records that are not final yet."""
        return len(self._waiting)

    def accepted(self, first: int, count: int, at_us: int) -> None:
        """Start measuring for newly accepted records.

        They may replace earlier records at the same positions, which were lost with a disk. Lost
        records will never be final, so they are no longer measured.

        Args:
            first: Position of the first accepted record.
            count: Number of accepted records.
            at_us: When the ledger accepted them. [µs]
        """
        while self._waiting and self._waiting[-1][0] >= first:
            self._waiting.pop()
        self._waiting.extend((position, at_us) for position in range(first, first + count))

    def final(self, note: bytes, at_us: int) -> FinalityDelay | None:
        """Process a checkpoint that the node calls final; return the delay of its latest record.

        Args:
            note: The checkpoint with its signatures.
            at_us: When the node published it. [µs]
        """
        try:
            cosigned = verify_checkpoint(Note.parse(note), self.policy)
        except TanglewayError as error:
            self.faults.append(str(error))
            return None

        checkpoint = cosigned.checkpoint
        for name in cosigned.signed_at_s:
            self.signed_last[name] = max(self.signed_last.get(name, 0), checkpoint.size)
        if checkpoint.size >= self.size:
            self.size = checkpoint.size
            self.root = checkpoint.root
            self.signers = tuple(cosigned.signed_at_s)

        waits_before = len(self.waits)
        while self._waiting and self._waiting[0][0] < checkpoint.size:
            position, since_us = self._waiting.popleft()
            self.waits.append(FinalityDelay(position, since_us, max(0, at_us - since_us)))
        return self.waits[-1] if len(self.waits) > waits_before else None
