"""How visitors pay the kiosk: money is reserved before charging and taken afterwards.

`PrepaidCards` implements it, and `bank.payments.BankPayments` adds bank cards. A further provider
with a payment page, such as Mollie, only needs the smaller interface in `bank/provider.py`.
"""

import datetime as dt
from typing import NamedTuple, Protocol

from tangleway.basics.python_versions import runtime_checkable
from tangleway.negotiation.messages import MINIMUM_CHARGE_WH


class Payments(Protocol):
    """The interface of a payment service.

    Requests are repeated until they are answered, even after a crash. So if the service gets a
    second request for the same sale, it must change nothing, and give the first answer again.

    Each method raises `PaymentServiceUnavailableError` if the service did not answer.
    """

    async def reserve(self, sale: str, payer: str, amount: int) -> int:
        """Reserve money for a sale, and return the reserved amount.

        Args:
            sale: The sale's number.
            payer: The payer, as the payment service identifies them.
            amount: The highest amount. [base units]

        Raises:
            ReservationDeclinedError: The payer has no money, or the sale was released before.
        """

    async def capture(self, sale: str, amount: int) -> None:
        """Take the cost of a sale, and return the rest of the reserved money.

        Args:
            sale: The sale's number.
            amount: The cost, at most the reserved amount. [base units]
        """

    async def release(self, sale: str) -> None:
        """Return the reserved money. If there is no reservation yet, refuse a later one."""


@runtime_checkable
class RefundingPayments(Payments, Protocol):
    """A payment service that can also return money after taking it.

    The kiosk needs this to pass on the refunds of sellers.
    """

    async def refund(self, sale: str, amount: int) -> None:
        """Return a part of the cost of a sale; a repeated request changes nothing.

        Args:
            sale: The sale's number.
            amount: The total to return, at most what was captured. A charge in several parts may
                ask again with a larger total: then return the difference. [base units]
        """


@runtime_checkable
class ExternalRefundPayments(Payments, Protocol):
    """A payment service whose payers can also get money back without the kiosk."""

    async def is_refunded(self, sale: str, amount: int) -> bool:
        """Return whether the payer of a sale has got a total back. [base units]"""


@runtime_checkable
class ForgettingPayments(Payments, Protocol):
    """A payment service whose records of ended sales can be deleted."""

    async def forget(self, sale: str) -> None:
        """Delete the record of an ended sale: no request for this sale will follow.

        Args:
            sale: The sale's number.
        """


@runtime_checkable
class ReducingPayments(Payments, Protocol):
    """A payment service that can return a part of the reserved money before the cost is known."""

    async def reduce(self, sale: str, amount: int) -> None:
        """Keep at most an amount reserved for a sale, and return the rest. [base units]"""


@runtime_checkable
class RaisingPayments(ReducingPayments, Protocol):
    """A payment service that can reserve again what `reduce` has returned."""

    async def raise_to(self, sale: str, amount: int) -> int:
        """Reserve up to an amount for a sale, and return what it has now. [base units]"""


@runtime_checkable
class MovingPayments(Payments, Protocol):
    """A payment service that can move reserved money to another sale of the same payer."""

    async def move(self, earlier: str, sale: str, *, keep: int, amount: int) -> int:
        """Reserve money for a sale from another one, and return how much it has now.

        The payer cannot spend the money in between.

        Args:
            earlier: The number of a sale with an open reservation.
            sale: The number of a sale without one; it may have its own bank payment.
            keep: What the earlier sale keeps; all the rest is moved. [base units]
            amount: If that is less than this, the payer's other money is added. [base units]
        """


class TakenPayment(NamedTuple):
    """What a payer has paid for a sale, and with which payment."""

    amount: int
    """[base units]"""
    payment_id: str
    card: str


@runtime_checkable
class ReportingPayments(Payments, Protocol):
    """A payment service that may take another sum than `capture` asks for."""

    async def taken_for(self, sale: str) -> TakenPayment | None:
        """Return what was taken for an ended sale; None if there is nothing to add to `capture`."""


@runtime_checkable
class PrepaidPayments(Payments, Protocol):
    """A payment service whose payers have a known, limited amount of money."""

    async def balance(self, payer: str, /) -> int | None:
        """Return a payer's money that is not reserved; None if it is unknown. [base units]"""


@runtime_checkable
class GroupedPayments(Payments, Protocol):
    """A payment service whose payers can belong to a price group, such as a club's members."""

    async def group_of(self, payer: str) -> str:
        """Return the name of a payer's price group; empty for the public price."""


class ChargeRequest(NamedTuple):
    """When a payer's car must be ready, and how much it usually needs."""

    ready_by: dt.time
    energy_wh: int = 0
    """0 if unknown. [Wh]"""
    minimum_wh: int = MINIMUM_CHARGE_WH
    """The energy that the car gets at once, in case it leaves earlier. [Wh]"""


@runtime_checkable
class ChargeRequestPayments(Payments, Protocol):
    """A payment service whose payers can have the same charge request for all their charges."""

    time_zone: str
    """The zone of the charge requests at sites that name none; empty for the machine's."""

    def charge_request_of(self, payer: str) -> ChargeRequest | None:
        """Return a payer's charge request; None to charge at once."""


@runtime_checkable
class OwnOutletPayments(Payments, Protocol):
    """A provider whose payers may have outlets of their own."""

    def owns_outlet(self, payer: str, seller: str, outlet: str) -> bool:
        """Return whether an outlet is a payer's own, where the car may be idle for weeks."""
