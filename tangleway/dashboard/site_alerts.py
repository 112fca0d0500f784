"""Adds the alerts and the staff's commands in a site's answer to the model's list and log."""

from msgspec.structs import replace

from charger_agent.staff import SiteEvent, SiteEventKind, SiteView, faults_in, warnings_in
from ledger_core.units import US_PER_DAY
from tangleway.alerts.alert import Alert
from tangleway.basics.visible_text import visible
from tangleway.dashboard.model import Model, update_alerts
from tangleway.dashboard.model.site_answer import SiteAnswer
from tangleway.dashboard.plain_text import plain


def merge_alerts(model: Model, view: SiteView | None, *, is_last_look: bool = False) -> None:
    """Update a model with a site's answer, or with None if the site does not answer."""
    logged_us = model.site.logged_us
    if view is None:
        model.site = SiteAnswer(logged_us=logged_us)
        return

    # A command has its text once it is done. The log shows no dates, so older ones are left out.
    commands = [
        each
        for each in view.events
        if each.kind is SiteEventKind.COMMAND
        and each.text
        and each.at_us > view.as_of_us - US_PER_DAY
    ]
    for each in commands:
        if each.at_us not in logged_us:
            model.log.write(each.at_us, view.name, plain(_command_text(each)))

    model.site = SiteAnswer(
        name=view.name,
        heard_us=model.now_us,
        faults=tuple(map(_printable, faults_in(view))),
        warnings=tuple(map(_printable, warnings_in(view))),
        stations={visible(each.name): each.station for each in view.outlets},
        logged_us=frozenset(each.at_us for each in commands),
    )
    update_alerts(model, is_last_look=is_last_look)


def _printable(alert: Alert) -> Alert:
    about, problem, action = map(visible, (alert.about, alert.problem, alert.action))
    return replace(alert, about=about, problem=problem, action=action)


def _command_text(event: SiteEvent) -> str:
    by = ": ".join(filter(None, (event.who or f"user {event.user}", event.reason)))
    return f"{event.code}: {event.text} ({by})"
