"""Finds the charging sites that may have changed, so that checks can skip the idle ones.

If nothing fails, a site changes only when another agent sends it a message, and during the sales
that follow. Some settings add changes by the clock, and such a site is always checked.
"""

from charger_agent import ChargerSettings
from scenarios.simulation.agent_process import AgentProcess


class SiteChanges:
    """What one check has seen of the sites. Each check needs its own."""

    def __init__(self) -> None:
        self._contacts: dict[AgentProcess, int] = {}  # Of each site that was idle at the last look.

    def has_changed(self, process: AgentProcess) -> bool:
        """Return whether an agent may have changed since the previous call for it."""
        contacts = process.idle_contacts
        if contacts is not None and self._contacts.get(process) == contacts:
            return False
        if contacts is None or _follows_clock(process):
            self._contacts.pop(process, None)
        else:
            self._contacts[process] = contacts
        return True


def _follows_clock(process: AgentProcess) -> bool:
    """Return whether an agent's alerts or limit may change although nobody contacts it."""
    site = process.settings
    if not isinstance(site, ChargerSettings) or process.running_agent is None:
        return True
    sources = (site.meter, site.operator, site.booking, site.sun)
    has_source = any(each is not None for each in sources)
    return has_source or bool(site.control or site.pricing.day_ahead_key)
