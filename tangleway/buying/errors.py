"""The errors of this package.

```
InputError (ledger_core)
└── SellerNameError         several sellers have this name
UnavailableError (ledger_core)
└── SellerUnavailableError  no seller with this name was found, or it does not answer
RefusedError (ledger_core)
├── EmptyCardError          the account is empty
└── OfferRefusedError       the seller makes no offer for this order
    ├── OverLimitError      the seller's price is above the order's limit
    └── PrepaymentError     the seller's fees leave too little of that limit for energy
```
"""

from ledger_core import InputError, RefusedError, UnavailableError
from tangleway.buying.endings import Ending
from tangleway.negotiation import Cause


class SellerNameError(InputError):
    """Several sellers have this name."""


class SellerUnavailableError(UnavailableError):
    """No seller with this name was found, or the seller does not answer."""

    is_busy = False
    """Whether the seller has made an offer, but did not answer a counter-offer in time."""


class EmptyCardError(RefusedError):
    """The account is empty."""


class OfferRefusedError(RefusedError):
    """The seller makes no suitable offer for this order."""

    why = Ending.OTHER
    """The seller's reason as a code, for example `EXIT_IS_FREE`."""
    cause: Cause | None = None
    """Why the seller has refused, to word it for people; None if it has sent no such code."""
    plug_in = 0
    """The plug-in that the site has named at the ordered outlet, or 0; see `Refuse.plug_in`."""


class OverLimitError(OfferRefusedError):
    """The seller's price is above the order's limit."""


class PrepaymentError(OfferRefusedError):
    """The order's limit pays for too little energy beside the seller's fees."""
