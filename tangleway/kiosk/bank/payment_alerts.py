"""The bank payments that need staff: requests that keep failing, and money that is not booked."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from ledger_core import Currency, UnavailableError
from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds import bank as kinds
from tangleway.alerts.problem import Problem
from tangleway.kiosk.bank.provider import ProviderError
from tangleway.kiosk.bank.records import BankPayment
from tangleway.kiosk.bank.refunds import ALERT_US
from tangleway.kiosk.errors import PaymentServiceUnavailableError
from tangleway.runtime import Clock

# After an error, a payment pauses for a quarter of the time since its first one, but at most this
# long. Each attempt reads the payment, and a provider limits reads. [µs]
RETRY_SHARE = 4
RETRY_PAUSE_MAX_US = S_PER_HOUR * US_PER_S

FAILING_ALERT_US = 30 * US_PER_S
"""How long the requests for a payment must have failed to raise an alert. [µs]"""


@dataclass
class _Attempts:
    """The unsuccessful requests for one payment. Times are µs since the Unix epoch."""

    work: str
    """What cannot be done, for staff."""
    since_us: int
    paused_until_us: int = 0
    reason: str = "the provider does not answer"


class PaymentAlerts:
    """Counts the failures of each payment's requests, and remembers recent losses."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._failing: dict[str, _Attempts] = {}  # by the number of a sale
        self._notices: dict[str, tuple[int, Problem]] = {}
        """The time and the problem of each ended payment that has one, by the provider's id."""

    @property
    def faults(self) -> Faults:
        now_us = self._clock.now_us()
        self._notices = {
            name: it for name, it in self._notices.items() if now_us < it[0] + ALERT_US
        }
        faults = Faults(
            {f"payment {name}": problem for name, (_, problem) in self._notices.items()}
        )
        stuck = [it for it in self._failing.values() if now_us >= it.since_us + FAILING_ALERT_US]
        if stuck:
            work = stuck[0].work + (f" (and {len(stuck) - 1} more)" if stuck[1:] else "")
            reason = kinds.cause_and_remedy(stuck[0].reason)
            faults.add("bank payments", kinds.BANK_REQUESTS_FAIL(work=work, **reason))
        return faults

    def note_loss(self, payment: BankPayment) -> None:
        problem = kinds.BANK_HAS_NOT_PAID(
            amount=sum_text(payment, payment.lost),
            seller=payment.quote.seller,
            payment=payment.payment_ids,
        )
        self._notices[payment.payment_id] = payment.closed_us, problem

    def note_without_sale(self, payment_id: str) -> None:
        problem = kinds.PAYMENT_WITHOUT_SALE(payment=payment_id)
        self._notices[payment_id] = self._clock.now_us(), problem

    def forget(self, sale: str) -> None:
        self._failing.pop(sale, None)

    @contextmanager
    def backing_off(self, payment: BankPayment, verb: str, amount: int) -> Iterator[None]:
        """Repeat a payment's latest error instead of a block's requests, until its pause is over.

        Args:
            verb: What the block does with the amount.
        """
        now_us = self._clock.now_us()
        work = f"{verb} {sum_text(payment, amount)} of the payment {payment.payment_ids}"
        attempts = self._failing.setdefault(payment.number, _Attempts(work, now_us))
        if attempts.since_us <= now_us < attempts.paused_until_us:
            raise PaymentServiceUnavailableError(attempts.reason)
        try:
            yield
        except UnavailableError as error:
            attempts.reason = str(error)
            if isinstance(error, ProviderError):
                pause_us = min((now_us - attempts.since_us) // RETRY_SHARE, RETRY_PAUSE_MAX_US)
                attempts.paused_until_us = now_us + pause_us
            raise
        self.forget(payment.number)


def sum_text(payment: BankPayment, amount: int) -> str:
    return Currency.announced(payment.order.currency).format_sum(amount)
