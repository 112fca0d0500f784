"""Posts a viewer's alerts and serves them as metrics, for `ledger run` and `watch`."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

import structlog
from msgspec.structs import replace

from tangleway.alerts.alert import Alert
from tangleway.alerts.impersonal import for_strangers
from tangleway.alerts.metric import alert_metric
from tangleway.dashboard.model import Model, advance, may_last
from tangleway.runtime import Clock, run_until_first_done
from tangleway.supervision.notification_book import NotificationBook
from tangleway.supervision.notifier import NOTIFY, Notifier, Recipient

if TYPE_CHECKING:
    from prometheus_client.core import Metric

TICK_S = 1.0


class AlertService:
    """Keeps the time of a model going, and posts its alerts."""

    def __init__(self, recipient: Recipient, book: NotificationBook, clock: Clock) -> None:
        self._is_posting = bool(recipient.url)
        self._book = book
        self._clock = clock
        self.notifier = Notifier(recipient, clock=clock, log=structlog.get_logger(), save=book.save)
        self._model = Model()

    def alerts(self) -> list[Alert]:
        """Return the present alerts."""
        return list(self._model.alerts.present.values())

    @property
    def notifications_text(self) -> str:
        """Whether the present alerts have been posted, in a few words."""
        if not self._is_posting:
            return "no notifications are sent: see --notify"
        if self.notifier.is_failing:
            return "posts fail"
        alerts = [each for each in self.alerts() if each.about != NOTIFY]
        if waiting := sum(not self.notifier.has_posted(each) for each in alerts):
            return f"{waiting} not sent yet"
        return "all sent" if alerts else "lasting alerts are sent"

    async def run(self, model: Model) -> None:
        """Serve until cancelled."""
        self._model = model
        await run_until_first_done(self._tick(), *([self._post()] if self._is_posting else []))

    async def _tick(self) -> None:
        while True:
            await self._clock.sleep(TICK_S)
            advance(self._model, self._clock.now_us())

    async def _post(self) -> None:
        def alerts() -> list[Alert]:
            # The wait begins when this process sees an alert, since it may have slept itself.
            return [replace(each, at_us=0) for each in self.alerts()]

        self.notifier.restore(self._book.load())
        await self.notifier.run(alerts, may_last=partial(may_last, self._model))


@contextmanager
def serving_metrics(bind: str, services: Iterable[AlertService]) -> Iterator[None]:
    """Serve the alerts as `tangleway_fault` during a block, unless `bind` is empty."""
    if not bind:
        yield
        return
    from prometheus_client.core import GaugeMetricFamily

    from tangleway.basics.metrics_exporter import Exporter

    def gather() -> "list[Metric]":
        faults = GaugeMetricFamily(
            "tangleway_fault",
            "Present alerts: cause and remedy.",
            labels=["who", "about", "reason"],
        )
        alerts = [for_strangers(each) for service in services for each in service.alerts()]
        for labels in {(each.subject, each.about or each.code, each.problem) for each in alerts}:
            faults.add_metric(labels, 1)
        return [faults, alert_metric(alerts, has_subjects=True)]

    with Exporter(bind, gather=gather, setting="--prometheus"):
        yield
