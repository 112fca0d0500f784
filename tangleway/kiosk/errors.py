"""The errors of this package.

```
InputError (ledger_core)
└── SecondKioskError                another kiosk sells with a copy of the journal
RefusedError (ledger_core)
├── ReservationDeclinedError        the payer's money cannot be set aside
│   └── NoBalanceError              the prepaid card has no money beyond what is reserved
└── OfferRefusedError (buying)
    ├── NotAsAgreedError            the price or the car is not what the visitor has agreed to
    └── KioskEmptyError             the kiosk's own account cannot pay
UnavailableError (ledger_core)
└── PaymentServiceUnavailableError  the payment service did not answer
```
"""

from ledger_core import InputError, RefusedError, UnavailableError
from tangleway.buying import OfferRefusedError


class SecondKioskError(InputError):
    """Another kiosk sells with a copy of the journal, so each card could be spent at both."""

    def __init__(self) -> None:
        super().__init__(
            "this kiosk stops, because another one is selling with a copy of its journal: run only"
            " one of them, or give each its own card and data folder"
        )


class ReservationDeclinedError(RefusedError):
    """The payer's money cannot be reserved. The message is shown to the payer."""


class NotAsAgreedError(OfferRefusedError):
    """The kiosk does not buy, because the price or the car is not the agreed one.

    Args:
        is_other_car: Whether the visitor's car is not there, and can no longer come in time.
    """

    def __init__(self, reason: str, *, is_other_car: bool = False) -> None:
        super().__init__(reason)
        self.is_other_car = is_other_car


class KioskEmptyError(OfferRefusedError):
    """The kiosk's own account has too little money."""


class NoBalanceError(ReservationDeclinedError):
    """A prepaid card has no money beyond what is reserved: use another card."""


class PaymentServiceUnavailableError(UnavailableError):
    """The payment service did not answer; the request may or may not have had an effect."""
