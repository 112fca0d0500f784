"""Sites with limits, watched for over 20 minutes: healthy, with failures, or set up wrongly.

No alert foresees these mistakes. The stage is that of `tests.ordinary.sites`.
"""

import random
from dataclasses import dataclass, replace
from unittest.mock import patch

from msgspec.structs import asdict, replace as changed

from charger_agent.settings import CircuitSettings
from tangleway.capacity import OperatorSettings
from tests.ordinary.buildings.meter_setup import MeterSetup
from tests.ordinary.silence.judge import (
    NO_POWER,
    OVERLOAD,
    SILENT_S,
    TURN_S,
    Outcome,
    Run,
    overloads,
    seen_in,
    spans,
)
from tests.ordinary.sites import supply_stage
from tests.ordinary.sites.plan import generated_plan
from tests.ordinary.sites.supply_plan import VOLTS, Building, with_limits

STEP_S = 10
WATCHED_S = SILENT_S + 120

SHARES = {"healthy": 0.4, "failures": 0.2, "mistake": 0.4}


@dataclass(frozen=True)
class MisreadMeter(MeterSetup):
    """A meter whose values the site reads as `factor` times the true watts, plus `offset_w`."""

    factor: float = 1
    offset_w: float = 0

    def messages(self, total_w, phases_w):
        shown_w = [each * self.factor + self.offset_w / len(phases_w) for each in phases_w]
        return super().messages(sum(shown_w), shown_w)


MISREADINGS = {
    "watts read as kilowatts": MisreadMeter(factor=1_000),
    "path of the energy register": MisreadMeter(factor=0.01, offset_w=8_421_337),
    "path of the voltage": MisreadMeter(factor=0.001, offset_w=230),
    "amperes read as watts": MisreadMeter(factor=1 / VOLTS),
}

INVISIBLE = {"path of the voltage", "amperes read as watts"}
"""With these, the only meter that could show an overload does not work."""


def _mistyped_circuit(settings):
    """The last outlet's circuit has lost a digit."""
    *others, last = settings.outlets
    circuit = CircuitSettings(name="carport", power_w_max=last.power_w_max // 20)
    outlets = (*others, changed(last, circuit=circuit.name))
    return changed(settings, outlets=outlets, circuits=(*settings.circuits, circuit))


def _forgotten_limit(settings):
    """The grid operator has never lifted the limit of a test."""
    options = {"orders": [{"at_s": -1e11, "limit_w": 0}]}
    operator = OperatorSettings(driver="simulated", options=options, guaranteed_w=0)
    return changed(settings, operator=operator)


def _mistyped_rating(settings):
    """The first outlet's rating has lost a digit."""
    first, *others = settings.outlets
    return changed(settings, outlets=(changed(first, power_w_max=first.power_w_max // 10), *others))


def _assumed_phases(settings):
    """Three-phase wallboxes are rated at 4.2 kW, and nobody has named their phases."""
    outlets = (
        changed(
            it, power_w_max=4_200, options={k: v for k, v in it.options.items() if k != "phases"}
        )
        for it in settings.outlets
    )
    return changed(settings, outlets=tuple(outlets))


WRONG_SETTINGS = {
    "mistyped circuit": _mistyped_circuit,
    "forgotten operator's limit": _forgotten_limit,
    "mistyped rating": _mistyped_rating,
    "assumed phases": _assumed_phases,
}


def drawn(seed):
    """Return a seed's plan, and its mistake."""
    chance = random.Random(f"{seed}/silence")
    (kind,) = chance.choices(list(SHARES), SHARES.values())
    plan = generated_plan(seed, is_troubled=kind == "failures", is_varied=False)
    plan = with_limits(plan, seed)
    mistake = chance.choice([*MISREADINGS, *WRONG_SETTINGS]) if kind == "mistake" else ""
    for source in filter(None, (plan.supply.building, plan.supply.operator)):
        source.silence = source.silence if kind == "failures" else None
    if (building := plan.supply.building) and kind != "failures":
        building.setup = replace(building.setup, mistake="", listed=3)
    if mistake in MISREADINGS and not building:
        plan.supply.building = Building(base_a=3)
        plan.supply.fuse_a += 3
    return plan, mistake


def run(seed):
    return watched(*drawn(seed))


def watched(plan, mistake="", *, for_s=WATCHED_S):
    """Play a plan with a supply until `for_s` after its last event."""
    supply, alerts = plan.supply, []
    plan.heals_s = for_s
    if mistake in MISREADINGS:
        supply.building.setup = MISREADINGS[mistake]

    class WatchedStage(supply_stage.SuppliedStage):
        def _supply_settings(self):
            settings = changed(self._settings, **super()._supply_settings())
            return asdict(WRONG_SETTINGS.get(mistake, lambda same: same)(settings))

        async def _note_rows(self, at_s):
            await super()._note_rows(at_s)
            alerts.extend(seen_in(await self._show(), at_s))

        async def _try_outlets(self):
            """Leave the cars as they are."""

        async def _settle(self):
            for bay in self.bays.values():
                bay.cable.pass_time()  # Only that completes its trace.

    with patch.object(supply_stage, "SuppliedStage", WatchedStage):
        record = supply_stage.play(plan)

    causes = [each.kind for each in plan.troubles] + [mistake] * bool(mistake)
    causes += ["silence" for it in (supply.building, supply.operator) if it and it.silence]
    causes += filter(None, [supply.building and supply.building.setup.mistake])
    outcomes = [*_cars_without_power(plan, record, mistake), *_overloads(plan, record, mistake)]
    return Run(causes, [_while_site_runs(plan, each) for each in outcomes], alerts)


def _while_site_runs(plan, outcome):
    """Count from a restart of the site: while it is down, `site run` raises the alert."""
    ends_s = (it.ends_s for it in plan.troubles_at(1, "site restart") if it.at_s < outcome.to_s)
    return outcome._replace(from_s=min(outcome.to_s, max([outcome.from_s, *ends_s])))


def _cars_without_power(plan, record, mistake):
    """Yield the times in which a paid car wants power and gets none."""
    end_s = plan.story_s + plan.heals_s
    has_room = plan.site_a >= 6 * len(plan.devices)
    takes_turns = not (has_room or mistake or any(plan.has(it, "no limits") for it in plan.devices))
    for stay, visit in record.visits.items():
        if not visit.has_paid or visit.plugged_s is None:
            continue
        trace, from_s = record.traces[stay.outlet], int(visit.plugged_s)
        times_s = (
            at_s
            for at_s in range(from_s, int(visit.unplugged_s or end_s), STEP_S)
            if not any(trace.powers_w(at_s, at_s + STEP_S))
            and not (stay.needs_wh and trace.between_wh(from_s, at_s) >= stay.needs_wh - 1)
        )
        for a, b in spans(times_s, STEP_S):
            is_turn = takes_turns and all(_has_power(record, at_s) for at_s in range(a, b, 300))
            is_turn &= b - a <= TURN_S * len(plan.devices)
            yield Outcome(NO_POWER, str(stay.outlet), a, b, is_bad=not is_turn)


def _has_power(record, at_s):
    return any(any(each.powers_w(at_s - 60, at_s + 60)) for each in record.traces.values())


def _overloads(plan, record, mistake):
    supply, times_s = plan.supply, range(0, plan.story_s + plan.heals_s, STEP_S)
    shares = {at_s: max(_used_shares(plan, record, at_s)) for at_s in times_s}
    is_blind = mistake in INVISIBLE or bool(supply.building and supply.building.setup.mistake)
    yield from overloads(shares, STEP_S, is_visible=not is_blind)
    if mistake in MISREADINGS and mistake not in INVISIBLE:  # The meter shows an overload.
        yield Outcome(OVERLOAD, "", -30, times_s[-1], is_bad=False)


def _used_shares(plan, record, at_s):
    """Yield the load of each limit, as a share of it."""
    supply = plan.supply
    powers_w = {outlet: trace.power_w(at_s) for outlet, trace in record.traces.items()}
    for wire in range(supply.phases):
        amperes = {
            outlet: supply.current_a(outlet, power_w)
            for outlet, power_w in powers_w.items()
            if wire in supply.wires(outlet)
        }
        own_a = supply.building.current_a(at_s, wire) if supply.building else 0
        yield (own_a + sum(amperes.values())) / supply.fuse_a
        if supply.circuit:
            yield sum(amperes.get(each, 0) for each in supply.circuit) / supply.circuit_a
    if operator := supply.operator:
        allowed_a = plan.site_a - operator.cut.amperes * operator.cut.covers(at_s)
        yield sum(powers_w.values()) / (allowed_a * supply.phases * VOLTS)
