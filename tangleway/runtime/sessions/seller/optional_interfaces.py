"""What sessions ask of sellers that run users' code. Unlike `BaseSeller`, this is no public API."""

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from tangleway.negotiation import Counter, DialogueState, Refusal


@runtime_checkable
class SupportsStrategy(Protocol):
    """A seller whose counter-offers may be answered by a user's function."""

    def revise_counter(
        self, memory: DialogueState, counter: Counter, frames: Sequence[bytes]
    ) -> Counter | Refusal:
        """Return the counter-offer that `offer_or_refuse` is to answer, or end the negotiation.

        Args:
            frames: The earlier messages of both sides.
        """


@runtime_checkable
class SupportsStock(Protocol):
    """A shop whose sales compete for its items and places."""

    @property
    def queue_balance_min(self) -> int:
        """The balance that a buyer needs to join the queue. [base units]"""

    def record_acceptance(self, memory: DialogueState, frames: Sequence[bytes]) -> None:
        """Remember the messages that led to a sale, until `free` is called for it."""
