"""Why a real car is not served, as data."""

from enum import StrEnum

import msgspec

from ledger_core import UnavailableError, format_cost, money_noun
from tangleway.buying import EmptyCardError, OverLimitError
from tangleway.runtime import HeldMoney
from vehicle_agent.errors import LossLimitError


class LowCardError(OverLimitError):
    """The card has too little money, whatever the owner's limits are."""

    @classmethod
    def of(cls, balance: int, detail: str = "", *, held: HeldMoney | None = None) -> "LowCardError":
        """Return the error for a balance, and the money on hold beside it. [base units]"""
        if held:
            return cls(f"{held.on_card(balance)}{detail}: wait until that comes back, or top up")
        has = f"has only {format_cost(balance)}{detail}" if balance else "is empty"
        return cls(f"the card {has}: ask its issuer to add {money_noun()}")


class CarTroubleKind(StrEnum):
    """What keeps a car from being served."""

    CARD = "card"
    """The card has too little money."""
    LIMIT = "limit"
    """One of the owner's limits forbids the purchase."""
    OFFLINE = "offline"
    """The seller or the ledger does not answer."""
    BARRIER = "barrier"
    """The car stands at a barrier that stays shut."""
    QUEUE = "queue"
    """The car waits for its turn at a barrier."""
    NOT_CHARGING = "not_charging"
    """The car is plugged in, but gets no energy."""
    REFUSED = "refused"
    """The seller refuses for another reason."""

    @classmethod
    def of(cls, reason: object) -> "CarTroubleKind | None":
        """Return the kind that an error's type shows, if any."""
        if isinstance(reason, EmptyCardError | LowCardError):
            return cls.CARD
        if isinstance(reason, OverLimitError | LossLimitError):
            return cls.LIMIT
        return cls.OFFLINE if isinstance(reason, UnavailableError) else None


LACKS_MONEY = frozenset({CarTroubleKind.CARD, CarTroubleKind.LIMIT})


class CarTrouble(msgspec.Struct, frozen=True, kw_only=True):
    """A purchase that a car could not make."""

    kind: CarTroubleKind
    seller: str
    """The seller's name."""
    line: str
    """The sentence for the owner."""
    since_us: int
