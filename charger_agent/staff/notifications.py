"""A charging site's notifier, whose notifications are recorded as the site's events."""

from collections.abc import Callable, Iterable, Sequence

from structlog.typing import FilteringBoundLogger

from charger_agent.settings import ChargerSettings
from charger_agent.staff.messages import SiteEvent, SiteEventKind
from tangleway.alerts.alert import Alert
from tangleway.alerts.problem import GENERAL
from tangleway.runtime import Clock
from tangleway.supervision.notifier import UNSENT, Notification, Notifier, Recipient


def site_notifier(
    settings: ChargerSettings,
    *,
    clock: Clock,
    log: FilteringBoundLogger,
    record: Callable[[SiteEvent], None],
) -> Notifier:
    """Return a notifier that passes an event for each sent alert to `record`."""

    def save(notifications: Sequence[Notification]) -> None:
        for alert, state in notifications:
            record(notification_event(alert, state, at_us=clock.now_us()))

    recipient = Recipient(settings.name, settings.notify, settings.notify_after_s)
    outlets = [each.name for each in settings.outlets]
    return Notifier(recipient, clock=clock, log=log, save=save, outlets=outlets)


def notification_event(alert: Alert, state: str, *, at_us: int) -> SiteEvent:
    """Return the event that records a notification; for an unsent one, at its alert's beginning."""
    return SiteEvent(
        at_us=alert.at_us if state == UNSENT and alert.at_us else at_us,
        kind=SiteEventKind.ALERT,
        code=state,
        target=alert.about,
        text=alert.problem,
        reason="" if alert.kind == GENERAL else alert.kind,
    )


def notifications_in(events: Iterable[SiteEvent]) -> list[Notification]:
    """Return the notifications that some events have recorded."""
    return [
        Notification(
            Alert(
                about=each.target, problem=each.text, kind=each.reason or GENERAL, at_us=each.at_us
            ),
            each.code,
        )
        for each in events
    ]
