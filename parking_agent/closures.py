"""What drivers and staff are told while staff have closed a site, or hold its barriers open."""

from parking_agent.operator_commands import SiteStanding
from tangleway.alerts.kinds.barriers import ALL_HELD_OPEN, SITE_CLOSED
from tangleway.alerts.problem import Problem, quoted
from tangleway.basics.commands import command_line
from tangleway.negotiation import Cause, CodedReason, without_cause

TURNED_AWAY = {
    SiteStanding.OPEN: "",
    SiteStanding.CLOSED: CodedReason("this site is closed", Cause.CLOSED),
    SiteStanding.ALL_OPEN: CodedReason(
        "this site is open in an emergency: do not drive in", Cause.EMERGENCY
    ),
}
"""For each state of a site, the reason why no car can enter. It is sent to drivers, and is empty if
cars can enter."""

STAFF_ALERTS = {SiteStanding.CLOSED: SITE_CLOSED, SiteStanding.ALL_OPEN: ALL_HELD_OPEN}


class StaffClosure(CodedReason):
    """The sentence for drivers, which takes the alert for staff along."""

    alert: Problem


def closure_of(standing: SiteStanding, reason: str, *, seller: str) -> str:
    """Return why no car can enter in a state; `reason` is what staff have given for it."""
    for_drivers = TURNED_AWAY[standing]
    if not isinstance(for_drivers, CodedReason):
        return for_drivers
    closure = StaffClosure(without_cause(for_drivers), for_drivers.cause)
    why = f" ({reason})" if reason else ""
    closure.alert = STAFF_ALERTS[standing](why=why, command=resume_command(seller))
    return closure


def resume_command(seller: str) -> str:
    """Return the command that lets this seller sell again, and no other of its site."""
    return command_line("gate", "resume", "--seller", seller)


def closure_alert(turned_away: str) -> Problem | None:
    """Return the alert about a closure; None if the site is open."""
    if isinstance(turned_away, StaffClosure):
        return turned_away.alert
    return quoted(turned_away) if turned_away else None
