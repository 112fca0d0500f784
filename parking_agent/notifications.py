"""Posts the alerts of a car park or a gate."""

from contextlib import AbstractAsyncContextManager, nullcontext

from parking_agent.settings import ParkingSettings, TollSettings
from tangleway.runtime import BaseSeller, Runtime
from tangleway.runtime.sessions.seller.status import SellerStatus


def posting_alerts(
    settings: ParkingSettings | TollSettings, runtime: Runtime, seller: BaseSeller
) -> AbstractAsyncContextManager[None]:
    """Post a seller's lasting alerts during a block, if its settings have `notify`."""
    if not settings.notify:
        return nullcontext()
    from tangleway.supervision.notifier import Recipient  # Scenarios start sooner without these.
    from tangleway.supervision.own_notifications import posting

    recipient = Recipient(settings.name, settings.notify, settings.notify_after_s)
    return posting(runtime, recipient, SellerStatus(runtime, seller, runtime.sales).faults)
