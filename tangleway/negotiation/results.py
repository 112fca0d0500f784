"""A seller's answers that are no offer. An offer is its `Terms`."""

from dataclasses import KW_ONLY, dataclass
from typing import Self

from tangleway.negotiation.messages import (
    PAY_LATER,
    Cause,
    Explanation,
    ReasonDetail,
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
    detail: ReasonDetail | None = None
    """A particular reason on which the buyer's agent acts. Your own seller needs none."""

    @classmethod
    def of(cls, reason: object) -> Self:
        """Return the refusal for an `Explanation`, an error or a sentence."""
        why = Explanation.of(reason)
        return cls(why.sentence, why.cause, is_place_taken=why.is_place_taken, detail=why.detail)

    @property
    def coded_reason(self) -> str:
        """The same as `reason`."""
        return self.reason


def explain(refusal: Refusal) -> Explanation:
    """Return a refusal's sentence with its codes, as negotiations and errors take it."""
    return Explanation(
        refusal.reason, refusal.cause, refusal.detail, is_place_taken=refusal.is_place_taken
    )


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
