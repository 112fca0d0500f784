"""What drivers and staff are told while staff have closed a site, or hold its barriers open."""

from dataclasses import dataclass

from parking_agent.operator_commands import SiteStanding
from tangleway.alerts.kinds.barriers import ALL_HELD_OPEN, SITE_CLOSED
from tangleway.alerts.problem import Problem
from tangleway.basics.commands import command_line
from tangleway.negotiation import Cause, Explanation

_FOR_DRIVERS = {
    SiteStanding.CLOSED: Explanation("this site is closed", Cause.CLOSED),
    SiteStanding.ALL_OPEN: Explanation(
        "this site is open in an emergency: do not drive in", Cause.EMERGENCY
    ),
}

_FOR_STAFF = {SiteStanding.CLOSED: SITE_CLOSED, SiteStanding.ALL_OPEN: ALL_HELD_OPEN}


@dataclass(frozen=True, slots=True)
class Closure:
    """Why no car can enter."""

    reason: Explanation
    """It is sent to drivers."""
    alert: Problem
    """Only staff see it, because it has their note."""


def closure_of(standing: SiteStanding, note: str, *, seller: str) -> Closure | None:
    """Return why no car can enter in a state, with the staff's note; None if cars can enter."""
    if standing is SiteStanding.OPEN:
        return None
    why = f" ({note})" if note else ""
    alert = _FOR_STAFF[standing](why=why, command=resume_command(seller))
    return Closure(_FOR_DRIVERS[standing], alert)


def resume_command(seller: str) -> str:
    """Return the command that lets this seller sell again, and no other of its site."""
    return command_line("gate", "resume", "--seller", seller)
