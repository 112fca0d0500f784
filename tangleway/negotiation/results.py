"""A seller's answers that are no offer. An offer is its `Terms`."""

from dataclasses import KW_ONLY, dataclass
from typing import Self

from tangleway.negotiation.endings import PlaceTakenReason
from tangleway.negotiation.messages import (
    PAY_LATER,
    Cause,
    CodedReason,
    cause_of,
    detail_of,
    without_cause,
)


@dataclass(frozen=True, slots=True)
class Refusal:
    """Why a seller does not offer, reserve or trust."""

    reason: str
    """One sentence for people."""
    cause: Cause | None = None
    """The code for programs: a kiosk words it in the visitor's language, and a car may wait."""
    _: KW_ONLY
    is_place_taken: bool = False
    """Whether another account uses the place that the buyer has named, or pays for its car."""

    @classmethod
    def of(cls, reason: str) -> Self:
        """Return the refusal for a sentence that may carry codes, such as the text of an error."""
        is_place_taken = isinstance(reason, PlaceTakenReason)
        return cls(without_cause(reason), cause_of(reason), is_place_taken=is_place_taken)

    @property
    def coded_reason(self) -> str:
        """The sentence with its codes, as negotiations and errors take it."""
        if self.is_place_taken:
            return PlaceTakenReason(self.reason, self.cause)
        if self.cause is None:
            return self.reason
        return CodedReason(self.reason, self.cause, detail_of(self.reason))


def checked_refusal(refusal: Refusal, *, source: str) -> Refusal:
    """Return a user's refusal.

    Raises:
        TypeError: It has no reason.
    """
    reason: object = refusal.reason
    if not isinstance(reason, str) or not reason.strip():
        raise TypeError(f"{source} returned a refusal with the reason {reason!r}: give a sentence")
    return refusal


@dataclass(frozen=True, slots=True)
class Deferral:
    """The permission to leave now and pay later."""

    notice: str = PAY_LATER
    """The sentence for the buyer. Cars and kiosks understand only the default."""
