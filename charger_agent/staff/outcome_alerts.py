"""Words the alerts about bad outcomes, and leaves them out if an urgent one names the cause."""

import math
from collections.abc import Collection, Iterator, Sequence

from charger_agent.power.binding_limit import BindingLimit, LimitKind
from charger_agent.power.grid_connection import SOURCE_NAMES
from charger_agent.power.lasting_facts import LONG_WAIT_S
from charger_agent.power.no_power import NO_POWER_S, NoPowerWatch, is_underrated
from charger_agent.power.overload import Overload, OverloadWatch
from charger_agent.staff.limit_reasons import limit_text
from charger_agent.staff.messages import OutletCondition, OutletView
from charger_agent.staff.outlet_states import kept_share_note, waits_for_kiosk
from charger_agent.staff.running_site import RunningSite
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.outcomes import NO_POWER, OVERLOAD
from tangleway.alerts.problem import Problem, Severity
from tangleway.basics.commands import command_line
from tangleway.basics.quantity_text import kw_text
from tangleway.capacity import CapacitySource
from tangleway.runtime.sessions.seller.status import SellerStatus

CHECK_INTERVAL_S = 5.0
"""Shortest interval between two checks, which look at all cars and limits. [simulated s]"""

START_S = 15.0
"""How long a start may take, however fast a scenario runs. [real s]"""

RECOVERY_S = 180.0
"""How long an outcome may outlast the alert about its cause: a station must reconnect, and the
building's power must be free for two minutes. [simulated s]"""

POWER = "power"
"""What the alert about an overload is about."""

METER = SOURCE_NAMES[CapacitySource.METER]

SOURCES = {
    LimitKind.BUILDING: METER,
    LimitKind.SILENT_METER: METER,
    LimitKind.PHASE: METER,
    LimitKind.OPERATOR: SOURCE_NAMES[CapacitySource.OPERATOR],
    LimitKind.BOOKED: SOURCE_NAMES[CapacitySource.BOOKED],
}
"""The part whose alert explains a limit."""

REMEDIES = {
    LimitKind.SITE: "check site_power_w",
    LimitKind.PHASE: "check the power and the phases of site and circuits",
    LimitKind.CIRCUIT: "check that circuit's power_w_max",
    LimitKind.BUILDING: "unless the building really draws that much, check its meter's unit",
    LimitKind.SILENT_METER: "check the building's meter",
    LimitKind.OPERATOR: "ask the grid operator whether its limit still applies",
    LimitKind.BOOKED: "check the booking of capacity",
}
"""What to do if a limit leaves a car no power."""

OVERLOADED = {
    LimitKind.SITE: "{load} of the site's {limit} kW",
    LimitKind.OPERATOR: "{load} of the grid operator's {limit} kW",
    LimitKind.BOOKED: "{load} of the booked {limit} kW",
    LimitKind.CIRCUIT: "circuit {circuit}",
    LimitKind.PHASE: "one phase",
}


class OutcomeAlerts:
    """The alerts about a site's paid cars without power, and about a lasting overload."""

    def __init__(self, site: RunningSite) -> None:
        self._site = site
        self._no_power = NoPowerWatch(site.seller.power)
        self._overload = OverloadWatch(site.seller.power)
        self._checked_s = -math.inf
        self._found: list[tuple[str, Problem, set[str]]] = []
        """For each outcome: its part, its alert, and the parts whose alerts would explain it."""
        self._explained_s: dict[str, float] = {}
        """When another alert has last explained the outcome at each part. [simulated s]"""

    def check(self, views: Sequence[OutletView]) -> None:
        """Follow the outlets and the load."""
        clock = self._site.ports.clock
        now_s = clock.story_s()
        if now_s < self._checked_s + CHECK_INTERVAL_S:
            return
        self._checked_s = now_s
        self._no_power.check(now_s, others=[it.name for it in views if self._awaits_sale(it)])
        self._overload.check(now_s)

        overdue = self._no_power.overdue(max(NO_POWER_S, START_S * clock.speed))
        self._found = [(it.name, *self._about_car(it)) for it in views if it.name in overdue]
        if overload := self._overload.lasting:
            causes = {METER, *self._with_stations(overload.outlets)}
            self._found.append((POWER, _overload_alert(overload), causes))

    def long_waits(self) -> list[str]:
        """Return the outlets whose cars have been without power for `LONG_WAIT_S`."""
        return self._no_power.waiting_for(LONG_WAIT_S)

    def unexplained(self, faults: Faults) -> dict[str, Problem]:
        """Return the alerts whose causes none of the site's other urgent alerts names."""
        site = self._site
        if not self._found:
            return {}
        if site.runtime is not None:
            faults = Faults(
                faults, SellerStatus(site.runtime, site.seller, site.runtime.sales).obstacles
            )
        alerted = {about for about, each in faults.problems() if each.severity is Severity.URGENT}
        now_s = site.ports.clock.story_s()
        self._explained_s |= {about: now_s for about, _, causes in self._found if alerted & causes}
        return {
            about: problem
            for about, problem, _ in self._found
            if now_s >= self._explained_s.get(about, -math.inf) + RECOVERY_S
        }

    def _awaits_sale(self, view: OutletView) -> bool:
        """Return whether a car has paid the kiosk or the owner's back end, and has no sale here."""
        overview = self._site.seller.overview
        is_waiting = view.state is OutletCondition.WAITING and overview.visit_at(view.name) is None
        return is_waiting and (overview.has_cable(view.name) or overview.has_guest(view.name))

    def _about_car(self, view: OutletView) -> tuple[Problem, set[str]]:
        """Return the alert about a car without power, and the parts that may be its cause."""
        site = self._site
        power = site.seller.power
        name = view.name
        causes = set(self._with_stations([name]))
        if is_underrated(power.site.outlets[name]):
            reason = "the outlet's rating is below 6 A"
            remedy = "check its power_w_max and phases, and restart the site"
            return NO_POWER(reason=reason, remedy=remedy), causes

        limit = power.binding_limit(name, 0)
        if limit.bottleneck is not None and not power.site.claims[name].limit_w:
            return self._about_limit(name, limit, causes)

        if site.seller.overview.visit_at(name) is None or waits_for_kiosk(site, view):
            causes |= {"kiosk", "ledger", "own ledger"}
        command = command_line("site", "messages", name)
        remedy = f"look at the charger, and read its messages with {command}"
        return NO_POWER(reason=view.why or view.state, remedy=remedy), causes

    def _about_limit(
        self, name: str, limit: BindingLimit, causes: set[str]
    ) -> tuple[Problem, set[str]]:
        shared = self._site.seller.site
        reason = limit_text(shared, name, limit)
        remedy = REMEDIES[limit.kind]
        if shared.alone_w(name) >= max(1, shared.claims[name].start_w):  # Others keep the power.
            keeping = [*shared.unreached_w, *(it for it, is_on in shared.switched.items() if is_on)]
            causes = {*causes, *self._with_stations(keeping), "sharing"}
            reason += kept_share_note(self._site, name)
            remedy = "its turn does not come, so stop another charge"
        if limit.kind in SOURCES:
            causes = {*causes, SOURCES[limit.kind]}
        return NO_POWER(reason=reason, remedy=remedy), causes

    def _with_stations(self, outlets: Collection[str]) -> Iterator[str]:
        """Yield the names under which alerts about outlets and their stations are listed."""
        for name in outlets:
            yield name
            if station := self._site.stations.get(name):
                yield from (station.identity, f"station {station.identity}")


def _overload_alert(overload: Overload) -> Problem:
    reason = OVERLOADED[overload.kind].format(
        load=kw_text(overload.load_w), limit=kw_text(overload.limit_w), circuit=overload.circuit
    )
    if overload.outlets:
        remedy = "stop a charge, and check each outlet's phases and power_w_max"
    else:
        remedy = "no car charges, so check the building's load, and its meter's unit"
    return OVERLOAD(reason=reason, remedy=remedy)
