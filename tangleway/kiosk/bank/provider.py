"""What a kiosk needs from a provider of bank card payments.

A provider keeps no state in the kiosk. After each request, the kiosk reads the payment's `state`,
and then does only what is missing. So a lost answer or a crash moves no money twice.

A second provider needs one class like `stripe.Stripe`, its settings, and a line in
`setup.py`.
"""

from enum import StrEnum
from typing import Protocol

import msgspec

from ledger_core import RefusedError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.errors import PaymentServiceUnavailableError

PAGE_US = 35 * S_PER_MINUTE * US_PER_S
"""How long a visitor has to pay; Stripe demands at least 30 minutes for a page. [µs]"""

PAID_PAGE = "page"
"""The query parameter with which a visitor returns from a link: the id of the page that is paid."""

EXCESS = "excess"
"""The purpose of a refund of money that was captured but not due. It has no credit note."""


class ProviderError(PaymentServiceUnavailableError):
    """The provider has answered with an error. Unlike a lost request, that uses up its limits."""


class SumTooSmallError(RefusedError):
    """The provider does not capture such a small sum."""


class PageOrder(msgspec.Struct, frozen=True, kw_only=True):
    """The content of a payment page."""

    key: str
    """The idempotency key: an order with the same key has the same content."""
    amount: int
    """The amount to authorise, in whole cents. [base units]"""
    currency: str
    title: str
    note: str
    language: str
    return_address: str
    """The page to which the visitor returns, with or without paying."""
    until_us: int
    """When the page expires. [µs since the Unix epoch]"""


class PaymentPage(msgspec.Struct, frozen=True):
    """A provider's page on which a visitor authorises a payment."""

    id: str
    address: str


class PaymentStatus(StrEnum):
    """The status of a payment at its provider."""

    UNPAID = "unpaid"
    AUTHORISED = "authorised"
    CAPTURED = "captured"
    CLOSED = "closed"
    """The page or the authorisation has expired, or was cancelled."""


class KeyMode(StrEnum):
    """The kind of money that a provider's key moves."""

    LIVE = "live"
    TEST = "test"
    NO_KEY = "no key"
    """The provider cannot be asked."""


class RefundStatus(StrEnum):
    """The status of a refund at its provider."""

    UNKNOWN = "unknown"
    """The provider does not list it. After a server error, it may still appear."""
    PENDING = "pending"
    PAID = "paid"
    """A bank can still send it back, which makes it fail."""
    FAILED = "failed"
    DISPUTED = "disputed"
    """The provider refuses it, because the visitor's bank has taken money back."""


class ListedRefund(msgspec.Struct, frozen=True, kw_only=True):
    """A refund that a provider has."""

    id: str
    payment_id: str
    amount: int
    """[base units]"""
    status: RefundStatus
    purpose: str
    """Empty if staff have made it in the provider's dashboard."""
    has_reason: bool = False
    """Whether a person has chosen a reason for it."""
    created_us: int = 0
    """By the provider's clock. [µs since the Unix epoch]"""

    @property
    def paid(self) -> int:
        """What the visitor has got, or is about to get. [base units]"""
        return 0 if self.status is RefundStatus.FAILED else self.amount


class ListedDispute(msgspec.Struct, frozen=True, kw_only=True):
    """A dispute of a payment by the visitor's bank. Sums are in base units, without fees."""

    id: str
    payment_id: str
    amount: int
    """The disputed sum."""
    withdrawn: int
    """What has left the operator's account, and has not come back."""
    ever_withdrawn: int
    is_open: bool
    needs_answer: bool
    allows_refund: bool
    is_inquiry: bool = False
    """Whether the bank only asks about the payment, and has taken nothing yet."""
    created_us: int
    """By the provider's clock. [µs since the Unix epoch]"""


class Repayments(msgspec.Struct, frozen=True, kw_only=True):
    """All money that has gone back to the visitor of a captured payment, oldest first."""

    refunds: tuple[ListedRefund, ...]
    disputes: tuple[ListedDispute, ...] = ()
    has_unread_disputes: bool = False
    """Whether there may be disputes that the key may not read."""

    @property
    def refunded(self) -> int:
        return sum(each.paid for each in self.refunds)

    @property
    def withdrawn(self) -> int:
        return sum(each.withdrawn for each in self.disputes)

    @property
    def returned(self) -> int:
        """All that the visitor has back now. [base units]"""
        return self.refunded + self.withdrawn


class PaymentState(msgspec.Struct, frozen=True, kw_only=True):
    """What a provider knows about a payment."""

    status: PaymentStatus
    payment_id: str = ""
    """The id in the provider's reports; empty until the page is paid."""
    card: str = ""
    """The card's brand and last digits, if they are known."""
    authorised_us: int = 0
    """When the visitor has paid; 0 if it is unknown. [µs since the Unix epoch]"""
    expires_us: int = 0
    """When the authorisation ends; 0 if it is unknown. [µs since the Unix epoch]"""
    captured: int = 0
    """The captured amount, before any refund. [base units]"""


class BankProvider(Protocol):
    """The interface of a provider with a payment page and a later capture.

    Amounts are whole cents in base units. Each request raises `PaymentServiceUnavailableError` if
    it should be repeated: there was no answer, or the operator must correct the key. The times of
    payments are by the kiosk's clock: a provider converts them if its own differs.
    """

    mode: KeyMode

    def minimum(self, currency: str) -> int:
        """Return the smallest amount that can be authorised or captured."""

    def now_us(self) -> int:
        """Return the time by the provider's clock, as far as its latest answer shows."""

    async def check_key(self) -> None:
        """Make requests that change nothing, to find a wrong key or missing permission early."""

    async def open_page(self, order: PageOrder) -> PaymentPage:
        """Create a payment page."""

    async def expire(self, page: PaymentPage) -> None:
        """Close an unpaid page, so that nobody can pay on it. This fails if it is paid already."""

    async def link_payments(self, *, mark: str, since_us: int) -> list[PaymentPage]:
        """Return the pages that were paid on a kiosk's old payment links.

        Args:
            mark: The text that the kiosk has stored with its links.
            since_us: The earliest time of a payment, by the provider's clock: see `now_us`.
        """

    async def state(self, page: PaymentPage) -> PaymentState:
        """Return the current state of a page's payment."""

    async def capture(self, payment_id: str, amount: int) -> None:
        """Take a part of an authorised amount, and release the rest.

        Raises:
            SumTooSmallError: The amount is below the provider's minimum.
        """

    async def cancel(self, payment_id: str) -> None:
        """Release an authorised amount."""

    async def refund(self, payment_id: str, amount: int, *, purpose: str) -> RefundStatus:
        """Order a refund. Within a day, a second order with the same purpose moves no money."""

    async def repayments(self, payment_id: str) -> Repayments:
        """Return the refunds and disputes of a payment, whoever has made them."""

    async def refunds_since(self, since_us: int) -> list[ListedRefund]:
        """Return the account's refunds since a time by the provider's clock, oldest first."""

    async def disputes_since(self, since_us: int) -> list[ListedDispute] | None:
        """Return the same for disputes; None if the key may not read them."""
