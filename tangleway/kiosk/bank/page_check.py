"""Knows whether visitors can begin to pay. After a failure it tries again, without a visitor."""

from msgspec.structs import replace

from ledger_core import UnavailableError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.alerts.kinds.bank import NO_BANK_PAGES, cause_and_remedy
from tangleway.kiosk.bank.provider import PAGE_US, BankProvider, KeyMode, PageOrder
from tangleway.runtime import Runtime

BANK_CARDS = "bank cards"
"""What the alert is about."""

# A failure is checked again after a quarter of its age, within these limits. [µs]
RETRY_SHARE = 4
RETRY_MIN_US = 10 * US_PER_S
RETRY_MAX_US = 5 * S_PER_MINUTE * US_PER_S


async def try_page(provider: BankProvider, order: PageOrder, *, now_us: int) -> None:
    """Open a payment page like that of an order, and let it expire. Nobody sees it.

    Raises:
        UnavailableError: The provider does not answer, or refuses.
    """
    trial = replace(order, key=f"trial/{now_us}", until_us=now_us + PAGE_US)
    await provider.expire(await provider.open_page(trial))


class PageCheck:
    """The result of the check of the key, and of the latest order for a payment page."""

    def __init__(self, provider: BankProvider, runtime: Runtime) -> None:
        self._provider = provider
        self._clock = runtime.clock
        self._problems = runtime.faults
        self._failed_order: PageOrder | None = None
        self._is_key_checked = provider.mode is KeyMode.NO_KEY
        self._since_us = 0
        """When the present failures began; 0 if there are none."""
        self._tried_us = 0

    def note_failure(self, error: UnavailableError, order: PageOrder | None = None) -> None:
        self._tried_us = self._clock.now_us()
        self._since_us = self._since_us or self._tried_us
        self._failed_order = order or self._failed_order
        self._problems.add(BANK_CARDS, NO_BANK_PAGES(**cause_and_remedy(str(error))))

    def note_page(self) -> None:
        """Record that a page was opened. That does not prove the key's other permissions."""
        self._failed_order = None
        if self._is_key_checked:
            self._since_us = 0
            self._problems.end(BANK_CARDS, NO_BANK_PAGES)

    async def check_if_due(self) -> None:
        """Check the key until it has passed once, and repeat an order that has failed.

        Raises:
            UnavailableError: The check has failed.
        """
        if self._is_key_checked and self._failed_order is None:
            return
        now_us = self._clock.now_us()
        pause_us = (self._tried_us - self._since_us) // RETRY_SHARE
        if abs(now_us - self._tried_us) < min(max(pause_us, RETRY_MIN_US), RETRY_MAX_US):
            return
        try:
            if not self._is_key_checked:
                await self._provider.check_key()
                self._is_key_checked = True
            if self._failed_order is not None:
                await try_page(self._provider, self._failed_order, now_us=now_us)
        except UnavailableError as error:
            self.note_failure(error)
            raise
        self.note_page()
