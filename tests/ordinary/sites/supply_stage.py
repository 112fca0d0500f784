"""The stage of a site with a `Supply`. The building's meter reports through the `mqtt` driver."""

import asyncio
import contextlib
import copy
import random
from functools import partial
from unittest.mock import patch

from msgspec.structs import replace as changed

from charger_agent.settings import CircuitSettings
from tangleway.capacity import MeterSettings, OperatorSettings
from tests.ordinary.sites import cable, stage, stations, wallboxes
from tests.ordinary.sites.cable import OPENS_S, story_s
from tests.ordinary.sites.plan import AMPERE_W
from tests.ordinary.sites.supply_plan import DC, ONE_PHASE, ONE_PHASE_CARS, VOLTS, SuppliedPlan
from tests.support.chargers import mqtt_site
from tests.support.chargers.memory_broker import MemoryBroker, cut_client
from tests.support.drivers.setups import fake_setup
from tests.visits.virtual_time import now, rarer, wait

OUTLET_PHASES = {ONE_PHASE: 1, DC: 0}
STATION_OPTIONS = {ONE_PHASE: {"phases": "1"}, DC: {"phases": "0", "unit": "W"}}
DRIVER_OPTIONS = {ONE_PHASE: {"phases": 1}, DC: {"phases": "dc"}}

STARTS_S, START_A, RISE_A = 3, 6, 2
"""A car starts after 3 s with 6 A, and adds 2 A each second."""


def play(plan, say=lambda *_: None):
    """Return the record of any plan, with or without a supply."""
    if not isinstance(plan, SuppliedPlan):
        return stage.play(plan, say)

    broker = MemoryBroker()
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        enter(patch.object(stage, "Stage", partial(SuppliedStage, broker=broker)))
        enter(patch.object(stations, "Connector", PhasedConnector))
        enter(patch.object(wallboxes, "MemoryBroker", lambda: broker))
        for module in mqtt_site.MQTT_CLIENTS:
            enter(patch(f"{module}.client_of", broker.client_of))
            enter(patch(f"{module}.cut_client", cut_client))
        return stage.play(plan, say)


def grid_a(supply, traces, at_s):
    """Return the current of each phase at the connection."""
    currents_a = [supply.building.current_a(at_s, wire) for wire in range(supply.phases)]
    for outlet, trace in traces.items():
        for wire in supply.wires(outlet):
            currents_a[wire] += supply.current_a(outlet, trace.power_w(at_s))
    return currents_a


class PhasedCable(cable.Cable):
    """A cable of any kind of outlet, whose car raises its current in steps."""

    def __init__(self, *arguments, kind, **keys):
        self._kind, self._reached_w, self._is_rising = kind, 0, False
        super().__init__(*arguments, **keys)
        self._phases = self._car_phases = OUTLET_PHASES.get(kind, 3)
        self._ampere_w = VOLTS if kind == ONE_PHASE else AMPERE_W
        self._limit_w = self.rated_w = self.rated_w * self._ampere_w // AMPERE_W

    def receive(self, stay):
        stay = copy.copy(stay)
        stay.more_a *= self._ampere_w / AMPERE_W
        if self._kind == DC:  # The station sets the current itself.
            stay.more_a = stay.more_percent = 0
        super().receive(stay)

    def plug_in(self, demand_w, **habits):
        super().plug_in(demand_w, **habits, phases=1 if self._kind == ONE_PHASE_CARS else 3)

    def _power_w(self):
        wanted_w = super()._power_w()
        self._reached_w = min(self._reached_w, wanted_w)
        if self._reached_w < wanted_w and not self._is_rising:
            self._is_rising = True
            asyncio.get_running_loop().call_later(1 if self._reached_w else STARTS_S, self._rise)
        return self._reached_w // (3 if self._kind == ONE_PHASE_CARS else 1)

    def _rise(self):
        self.pass_time()
        self._reached_w = max(START_A * self._ampere_w, self._reached_w + RISE_A * self._ampere_w)
        self._is_rising = False
        self._power_w()
        self.on_change()


class PhasedConnector(stations.Connector):
    def currents_a(self, measurands):
        used = self.outlet._car_phases
        return {
            name: round(self.meter.power_w / VOLTS / used, 1) * (number < used)
            for number, name in enumerate(super().currents_a(measurands))
        }


class SuppliedStage(stage.Stage):
    def __init__(self, *arguments, broker):
        super().__init__(*arguments)
        self._broker, self._supply, self._is_supplied = broker, self.plan.supply, False

    def _outlets(self, example):
        supply, outlets = self._supply, super()._outlets(example)
        for number in self.plan.devices:
            kind = supply.kind(number)
            with (
                patch.object(cable, "Cable", partial(PhasedCable, kind=kind)),
                patch.object(stations, "fake_setup", partial(_station_setup, kind=kind)),
            ):
                outlet = next(outlets)
            yield changed(
                outlet,
                power_w_max=self.bays[number].cable.rated_w,
                options=outlet.options | DRIVER_OPTIONS.get(kind, {}),
                phase_rotation=supply.rotations.get(number, ""),
            )

    def _start(self, **keys):
        if not self._is_supplied:
            self._is_supplied = True
            self._settings = changed(self._settings, **self._supply_settings())
            self.site.stack.enter_context(rarer(POLL_MAX_S=self._supply.poll_s))
            if self._supply.building:
                self.site.beside(self._publish(self._supply.building))
        super()._start(**keys)

    def _supply_settings(self):
        supply, ampere_w = self._supply, self._supply.phases * VOLTS
        settings = {"site_power_w": round(supply.fuse_a * ampere_w), "site_phases": supply.phases}
        if supply.circuit:
            power_w = supply.circuit_a * ampere_w
            row = CircuitSettings(name="row", power_w_max=power_w, phases=supply.phases)
            settings["circuits"] = (row,)
            settings["outlets"] = tuple(
                changed(each, circuit="row" * (int(each.name) in supply.circuit))
                for each in self._settings.outlets
            )
        if building := supply.building:
            options = building.setup.options(by_phase=building.by_phase)
            settings["meter"] = MeterSettings(options={"broker": mqtt_site.URL, **options})
        if supply.operator:
            settings["operator"] = self._operator_settings(supply.operator, ampere_w)
        return settings

    def _operator_settings(self, operator, ampere_w):
        story_begins_s = self.site.clock.story_s() - now() + OPENS_S
        cut, limit_w = operator.cut, self.plan.site_a * ampere_w
        orders = [
            {"at_s": -1e11, "limit_w": limit_w},
            {"at_s": story_begins_s + cut.at_s, "limit_w": limit_w - cut.amperes * ampere_w},
            {"at_s": story_begins_s + cut.at_s + cut.for_s, "limit_w": limit_w},
        ]
        outages = [
            {"at_s": story_begins_s + each.at_s, "for_s": each.for_s}
            for each in filter(None, [operator.silence])
        ]
        options = {"orders": orders, "outages": outages}
        return OperatorSettings(driver="simulated", options=options, guaranteed_w=6 * ampere_w)

    async def _publish(self, building):
        noise, watts = random.Random(1), []
        await wait(0.37)
        while True:
            for bay in self.bays.values():
                bay.cable.pass_time()
            if story_s() < building.frozen_s:
                shown_a = grid_a(self._supply, self.record.traces, story_s() - building.lag_s)
                watts = [building.sign * round(it * VOLTS + noise.uniform(-9, 9)) for it in shown_a]
            if not (building.silence and building.silence.covers(story_s())):
                for topic, payload in building.setup.messages(sum(watts), watts):
                    self._broker.take(topic, payload)
            await wait(building.every_s + noise.uniform(-0.2, 0.2))


def _station_setup(*arguments, kind, options, **keys):
    return fake_setup(*arguments, options=options | STATION_OPTIONS.get(kind, {}), **keys)
