"""A charging site's notifier, whose posts are recorded as the site's events."""

from collections.abc import Callable, Iterable, Sequence

from structlog.typing import FilteringBoundLogger

from charger_agent.settings import ChargerSettings
from charger_agent.staff.messages import SiteEvent, SiteEventKind
from tangleway.basics.alerts import Alert
from tangleway.runtime import Clock
from tangleway.supervision.notifier import Notifier, Post, Recipient


def site_notifier(
    settings: ChargerSettings,
    *,
    clock: Clock,
    log: FilteringBoundLogger,
    record: Callable[[SiteEvent], None],
) -> Notifier:
    """Return a notifier that passes an event for each posted alert to `record`."""

    def save(posts: Sequence[Post]) -> None:
        now_us, kind = clock.now_us(), SiteEventKind.ALERT
        for alert, state in posts:
            about, text = alert.about, alert.problem
            record(SiteEvent(at_us=now_us, kind=kind, code=state, target=about, text=text))

    recipient = Recipient(settings.name, settings.notify, settings.notify_after_s)
    outlets = [each.name for each in settings.outlets]
    return Notifier(recipient, clock=clock, log=log, save=save, outlets=outlets)


def posts_in(events: Iterable[SiteEvent]) -> list[Post]:
    """Return the posts that some events have recorded."""
    return [Post(Alert(about=each.target, problem=each.text), each.code) for each in events]
