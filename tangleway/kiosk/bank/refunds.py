"""Orders refunds at the provider, and follows each one, so that staff learn if it is not paid.

A refund counts as made once the provider has it, even if the answer was a server error. So no sale
waits for it. Such a request is repeated only while the provider remembers its idempotency key.
"""

from contextlib import suppress

from sqlalchemy import Connection, Executable, inspect, select
from sqlalchemy.orm import registry
from sqlmodel import Field, SQLModel

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import S_PER_HOUR, US_PER_DAY, US_PER_S
from tangleway.kiosk.bank.provider import BankProvider, RefundStatus
from tangleway.runtime import Runtime, SqlJournal

REPEATED_US = 23 * S_PER_HOUR * US_PER_S
"""How long an unconfirmed refund is ordered again: Stripe keeps a key for a day. [µs]"""

FOLLOWED_US = 30 * US_PER_DAY
"""How long a paid refund is followed, because a bank can still send it back. [µs]"""

ALERT_US = 7 * US_PER_DAY
"""How long a refund that is left to staff is an alert: the kiosk sees no payment in cash. [µs]"""

# A refund is checked again after a quarter of its age, because a provider limits reads. The maximum
# applies only to one that is not paid. [µs]
CHECK_SHARE = 4
CHECK_MIN_US = 10 * US_PER_S
CHECK_MAX_US = S_PER_HOUR * US_PER_S

PROBLEMS = {
    RefundStatus.UNKNOWN: "is not confirmed by Stripe: if its dashboard still lacks it a day after"
    " the order, refund it there",
    RefundStatus.PENDING: "is still pending at Stripe: check your balance there",
    RefundStatus.FAILED: "has failed at Stripe: pay the visitor in another way",
}


class _Row(SQLModel, registry=registry()):
    """The base class of tables that only a kiosk with bank cards has."""


class _BankRefund(_Row, table=True):
    """A refund that is followed. Times are µs since 1970."""

    __tablename__ = "bank_refund"

    payment_id: str = Field(primary_key=True)
    purpose: str = Field(primary_key=True)
    amount: int
    """[base units]"""
    status: str
    """A `RefundStatus`."""
    since_us: int
    """When it has got this status."""
    checked_us: int = 0
    """0 before the first check."""


_TABLE = _Row.metadata.tables["bank_refund"]


class BankRefunds:
    """The recent refunds of a kiosk's bank payments."""

    def __init__(self, runtime: Runtime, provider: BankProvider) -> None:
        self._runtime = runtime
        self._clock = runtime.clock
        self._provider = provider
        self._followed: dict[tuple[str, str], _BankRefund] = {}

    @property
    def alerts(self) -> dict[str, str]:
        """A sentence for each refund that has failed, or was not paid at its first check."""
        return {
            f"refund {each.payment_id}": self._problem(each)
            for each in self._followed.values()
            if each.status in PROBLEMS and (each.checked_us or each.status == RefundStatus.FAILED)
        }

    async def load(self) -> None:
        """Load the refunds of earlier starts."""

        def read(file: Connection) -> list[_BankRefund]:
            rows = file.execute(select(_TABLE)) if inspect(file).has_table(_TABLE.name) else ()
            return [_BankRefund(**row._asdict()) for row in rows]

        if isinstance(journal := self._runtime.journal, SqlJournal):
            for each in await journal.transact(read):
                self._followed.setdefault((each.payment_id, each.purpose), each)

    async def order(self, payment_id: str, amount: int, *, purpose: str) -> None:
        """Order a refund, once for each purpose.

        Raises:
            RefusedError: The provider will not pay it.
            PaymentServiceUnavailableError: The order must be repeated.
        """
        refund = self._followed.get((payment_id, purpose))
        if refund is None:
            refund = _BankRefund(
                payment_id=payment_id,
                purpose=purpose,
                amount=amount,
                status=RefundStatus.UNKNOWN,
                since_us=self._clock.now_us(),
            )
            refund.status = await self._request(refund)
            await self._save(refund)
        if refund.status == RefundStatus.FAILED:
            raise RefusedError("the provider or the visitor's bank has not accepted the refund")

    async def check_next(self) -> None:
        """Ask the provider about one refund whose check is due."""
        if (refund := next(filter(self._is_due, self._followed.values()), None)) is None:
            return
        before = self.alerts
        now_us = self._clock.now_us()
        with suppress(UnavailableError):
            if (status := await self._current_status(refund)) != refund.status:
                refund.status = status
                refund.since_us = now_us
        refund.checked_us = now_us

        kept_us = FOLLOWED_US if refund.status == RefundStatus.PAID else ALERT_US
        if refund.status == RefundStatus.PENDING or now_us < refund.since_us + kept_us:
            await self._save(refund)
        else:
            await self._forget(refund)
        for problem in set(self.alerts.values()) - set(before.values()):
            self._runtime.log.warning("a refund has not reached its visitor", reason=problem)

    def _is_due(self, refund: _BankRefund) -> bool:
        latest_us = refund.checked_us or refund.since_us
        pause_us = max(CHECK_MIN_US, (latest_us - refund.since_us) // CHECK_SHARE)
        if refund.status != RefundStatus.PAID:
            pause_us = min(pause_us, CHECK_MAX_US)
        return abs(self._clock.now_us() - latest_us) >= pause_us

    async def _current_status(self, refund: _BankRefund) -> str:
        listed = await self._provider.refund_status(
            refund.payment_id, refund.amount, purpose=refund.purpose
        )
        if listed is not RefundStatus.UNKNOWN:
            return listed
        is_key_kept = self._clock.now_us() < refund.since_us + REPEATED_US
        if refund.status == RefundStatus.UNKNOWN and is_key_kept:
            return await self._request(refund)
        return refund.status

    async def _request(self, refund: _BankRefund) -> RefundStatus:
        try:
            return await self._provider.refund(
                refund.payment_id, refund.amount, purpose=refund.purpose
            )
        except RefusedError:
            return RefundStatus.FAILED

    def _problem(self, refund: _BankRefund) -> str:
        amount = self._runtime.currency.format_sum(refund.amount)
        problem = PROBLEMS[RefundStatus(refund.status)]
        return f"the refund of {amount} for the payment {refund.payment_id} {problem}"

    async def _save(self, refund: _BankRefund) -> None:
        await self._execute(_TABLE.insert().prefix_with("OR REPLACE").values(refund.model_dump()))
        self._followed[refund.payment_id, refund.purpose] = refund

    async def _forget(self, refund: _BankRefund) -> None:
        chosen = _TABLE.delete().filter_by(payment_id=refund.payment_id, purpose=refund.purpose)
        await self._execute(chosen)
        del self._followed[refund.payment_id, refund.purpose]

    async def _execute(self, statement: Executable) -> None:
        def write(file: Connection) -> None:
            _Row.metadata.create_all(file)
            file.execute(statement).close()

        if isinstance(journal := self._runtime.journal, SqlJournal):  # A simulation has no file.
            await journal.transact(write)
