"""Warns the operator before the kiosk's own account, which pays all sellers, is empty."""

from contextlib import suppress

from ledger_core import UnavailableError, format_sum
from tangleway.buying import CardBuyer
from tangleway.wallet import encode_address

PURCHASES_MIN = 3
"""How many purchases of the highest price the account should cover."""

CHECK_INTERVAL_S = 300.0
"""Interval between two checks. [real s]"""


async def warn_when_low(buyer: CardBuyer, *, up_to: int) -> None:
    """Log a warning whenever the account has become too low for some purchases, until cancelled.

    Args:
        buyer: Buys with the kiosk's account.
        up_to: The highest price of a purchase. [base units]
    """
    runtime = buyer.runtime
    was_low = False
    while True:
        with suppress(UnavailableError):
            balance = await buyer.balance()
            is_low = balance < PURCHASES_MIN * up_to
            if is_low and not was_low:
                runtime.log.warning(
                    "the kiosk's account is almost empty, and then visitors can neither buy nor pay"
                    " for their way out: fill it with tangleway ledger credit FOLDER ADDRESS"
                    " AMOUNT",
                    account=encode_address(
                        runtime.wallet.public_key, network=runtime.settings.network
                    ),
                    holds=format_sum(balance),
                )
            was_low = is_low
        await runtime.clock.sleep(CHECK_INTERVAL_S)
