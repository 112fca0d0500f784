"""The kiosk's own debts to charging sites, so that no visitor pays for another one's energy.

If the kiosk or the network fails during a charge, the site may deliver up to a *slice*, the amount
that it gives on credit, without being paid. It adds that debt to the next offer for the kiosk's
account, and the kiosk pays it itself.

The book of debts has one entry for each site, with the most that the kiosk can owe there. If a site
claims more, the claim stays in the price, which is compared with the one that the visitor has seen.
"""

from contextlib import suppress

from tangleway.buying import PricedOffer
from tangleway.negotiation import DialogueState, Terms, without_debt
from tangleway.runtime import Address, DebtEntry, DebtKind, Runtime, Telemetry, is_loopback


async def owed_max(runtime: Runtime, seller: str) -> int:
    """Return the most that the kiosk can owe a seller. [base units]"""
    debt = await runtime.debts.get(DebtKind.UNBILLED, seller)
    return 0 if debt is None else debt.amount


async def split_offer(runtime: Runtime, seller: str, offer: PricedOffer) -> tuple[Terms, int]:
    """Return an offer's terms for a visitor, and the debt that the kiosk pays itself."""
    owed = offer.deal.memory.owed
    if 0 < owed <= await owed_max(runtime, seller):
        with suppress(ValueError):  # The offer does not contain the debt that it names.
            return without_debt(offer.terms, owed), owed
    return offer.terms, 0


def debt_to(seller: str, amount: int) -> DebtEntry:
    return DebtEntry(kind=DebtKind.UNBILLED, subject=seller, creditor=seller, amount=amount)


def unpaid_max(purchase: DialogueState) -> int:
    """Return the most that a purchase can have left unpaid. [base units]"""
    if purchase.terms is None or not purchase.hold:
        return 0
    unbilled = 0 if purchase.is_vouched_for else purchase.terms.slice_amount
    return max(0, purchase.bill.total - purchase.paid) + unbilled


async def report_debts(runtime: Runtime) -> None:
    """Publish a kiosk's book of debts until cancelled, if its broker is on this machine."""
    if is_loopback(runtime.settings.broker.host):
        await runtime.debts.report(public_telemetry(runtime))


def public_telemetry(runtime: Runtime) -> Telemetry:
    """Return the telemetry for a kiosk's debts and disk; it is silent if the broker is elsewhere.

    That is the default for other agents, too. A kiosk publishes nothing else.
    """
    if not is_loopback(runtime.settings.broker.host):
        return runtime.telemetry
    name = f"kiosk-{runtime.key_pair.public_key.hex()[:8]}"
    return runtime.telemetry.under(Address(runtime.settings.network, "kiosk", name))
