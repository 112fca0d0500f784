"""Posts the alerts of a toll gate, a car park or a car from its own process."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from tangleway.alerts.alert import Alert, fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.runtime import Runtime, end_tasks
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import NOTIFY, Notifier, Recipient


@asynccontextmanager
async def posting(
    runtime: Runtime, recipient: Recipient, faults: Callable[[], Faults]
) -> AsyncIterator[None]:
    """Post an agent's lasting faults during a block, if it has an address for that."""
    if not recipient.url or runtime.folder is None:
        yield
        return
    book = NotificationBook(runtime.folder, runtime.settings.name)
    notifier = Notifier(recipient, clock=runtime.clock, log=runtime.log, save=book.save)
    notifier.restore(book.load())

    def alerts() -> list[Alert]:
        runtime.faults.replace(NOTIFY, *notifier.faults.of(NOTIFY))
        return fault_alerts(faults())

    task = asyncio.create_task(notifier.run(alerts))
    try:
        yield
    finally:
        await end_tasks(task)
