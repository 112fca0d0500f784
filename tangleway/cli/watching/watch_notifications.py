"""`watch --notify`: posts alerts from a second process, which also notices a dead agent."""

import asyncio
import os
from collections.abc import Callable, Sequence
from hashlib import sha256

from tangleway.dashboard import state_folder
from tangleway.dashboard.headless import ObservationHandler, Targets, Wanted, listen
from tangleway.operations.networks.alert_service import AlertService, serving_metrics
from tangleway.runtime import SystemClock, set_up_logging
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import Recipient


async def listen_and_notify(
    networks: Sequence[Targets],
    wanted: Wanted,
    new_printer: Callable[[], ObservationHandler],
    *,
    notify: str,
    after_s: float,
    prometheus: str,
    prints_data: bool = False,
) -> int:
    """Watch some networks, and return the number of printed observations."""
    set_up_logging(prints_data=prints_data)
    clock = SystemClock()
    services = list[AlertService]()
    for targets in networks:
        names = _names_in(targets)
        first, *others = names
        title = f"watch of {first}" + (f" and {len(others)} more" if others else "")
        identity = sha256(repr((notify, sorted(names), targets.places)).encode()).hexdigest()[:16]
        book = NotificationBook(state_folder(os.environ) / "watches", identity)
        services.append(AlertService(Recipient(title, notify, after_s), book, clock))

    with serving_metrics(prometheus, services):
        results = await asyncio.gather(
            *(
                listen(targets, wanted, received=new_printer(), clock=clock, beside=service.run)
                for targets, service in zip(networks, services, strict=True)
            )
        )
    return sum(count for _, count in results)


def _names_in(targets: Targets) -> list[str]:
    if targets.owner is not None:
        return [*(each.name for each in targets.owner.sellers), *targets.owner.cars]
    return [targets.broker.network if targets.broker else "the ledger"]
