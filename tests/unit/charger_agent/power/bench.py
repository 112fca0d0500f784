"""A site's power with nothing around it: the test plays the sales, and sets what devices report."""

import asyncio
import dataclasses
import random

from msgspec.structs import replace

from charger_agent import OutletSettings
from charger_agent.devices import connect_outlets
from charger_agent.drivers import ChargerStatus, ConnectionState, FailSafe, LimitExpiry, MeterValue
from charger_agent.drivers.contract import DeviceBudget
from charger_agent.outlet_meter import OutletMeter
from charger_agent.power.site_power import SitePower
from charger_agent.station_outlet import OutletLoad
from charger_agent.visit import AgreedCharge, CarIdentity, ChargingVisit, Stage
from tangleway.capacity import MeterSettings, OperatorSettings
from tangleway.runtime import DevicePorts, SteadyTime, pass_turns
from tangleway.runtime.clock import ManualClock
from tests.support.dialogues.cast import TERMS
from tests.support.town.shops import charger

A = 690
"""One ampere on three phases. [W]"""

CHARGING = ChargerStatus(connection=ConnectionState.CHARGING, enabled=True, limit_w=0)
CONNECTED = replace(CHARGING, connection=ConnectionState.CONNECTED)

METER = MeterSettings(driver="simulated", options={"building_w": [0]})
OPERATOR = OperatorSettings(driver="simulated", guaranteed_w=4_200)
NEVER_EXPIRES = FailSafe(dies_by=LimitExpiry.AGENT, then="", after_power_cut="")


class Wallbox:
    """A driver that takes whole amperes on three phases, unless its traits say otherwise."""

    phases, budget = 3, DeviceBudget(power_step_w=A)
    error, reported, power_w, is_enabled = None, CONNECTED, 0, True

    def __init__(self, **traits):
        self.reported_a, self.valid_for_s = [], None
        self.has_news, self.answers = asyncio.Event(), asyncio.Event()
        self.answers.set()
        vars(self).update(traits)

    async def set_limit(self, power_w, *, valid_for_s):
        self.reported_a.append(power_w / A)
        self.valid_for_s = valid_for_s
        await self.answers.wait()
        if self.error:
            raise self.error

    async def status(self):
        return self.reported

    async def meter(self):
        return MeterValue(at_s=0, energy_wh=0, power_w=self.power_w)

    async def enable(self, on):
        self.is_enabled = on


class Station(Wallbox):
    runs_alone = is_online = limits_guests = True
    has_guest = is_unguarded = surely_forgets_limits = withholds_power = False
    has_unsold_transaction = starts_once = has_station_fault = is_car_resting = False
    load = stepped_down_w = None

    def cut_power(self):
        self.is_enabled = False


class PowerBench:
    """The outlets `a` and `b` of 32 A each, by default those of stations."""

    def __init__(self, site_a=32, a=None, *, b=None, speed=1, **changes):
        self.clock, self.visits = ManualClock(speed=speed), []
        self.a, self.b = a or Station(), b or Station()
        self.drivers = {"a": self.a, "b": self.b}
        outlets = tuple(OutletSettings(name=name, power_w_max=32 * A) for name in "ab")
        self.settings = charger(**{"outlets": outlets, "site_power_w": site_a * A} | changes)
        self.site = self.settings.new_site()
        connect_outlets(self.settings, self.site, self.drivers)
        self.power = SitePower(
            self.settings,
            DevicePorts(clock=self.clock, random=random.Random(1)),
            site=self.site,
            drivers=self.drivers,
            visits=lambda: self.visits,
        )

    @property
    def limits_a(self):
        return [limit_w / A for limit_w in self.power.limits_w.values()]

    def visit(self, name, *, terms=TERMS, **changes):
        """Return a sale of 10 kWh whose car is plugged in."""
        outlet, now_s = self.site.outlets[name], self.clock.story_s()
        visit = ChargingVisit(
            agreed=AgreedCharge(
                terms=replace(terms, dialogue=name.encode() * 16, place=name),
                outlet=outlet,
                goes_on=True,
                has_blocking_fee=False,
                is_for_visitor=False,
                began_at_s=now_s,
            ),
            demand_w=32 * A,
            off_reasons=set(),
            stage=Stage.ON,
            car=CarIdentity.KNOWN,
            meter=OutletMeter(power_w_max=32 * A, slice_wh=100, at_s=now_s),
            reserved_s=0,
            steady_time=SteadyTime(self.clock),
        )
        visit.meter.restore(opening_wh=0, energy_wh=0)
        for field, value in changes.items():
            if hasattr(visit.agreed, field):
                visit.agreed = dataclasses.replace(visit.agreed, **{field: value})
            else:
                setattr(visit, field, value)
        self.visits.append(visit)
        return visit

    async def come(self, name, **changes):
        visit = self.visit(name, **changes)
        self.power.request(visit.outlet, visit.demand_w)
        await self.power.send_first_limit(visit)
        await pass_turns()
        return visit

    async def read(self, *amperes, after_s=(0,)):
        """After each of some times, read the meters of the sales, which show these currents."""
        for seconds in after_s:
            await self.clock.advance(seconds)
            for visit, current_a in zip(self.visits, amperes, strict=True):
                if current_a is not None:
                    await self._read(visit, current_a)

    async def _read(self, visit, current_a):
        visit.power_w, visit.meter.at_s = round(current_a * A), self.clock.story_s()
        load = OutletLoad(visit.meter.at_s, visit.power_w, visit.meter.energy_wh, current_a)
        self.drivers[visit.outlet.name].load = load
        self.power.record_draw(visit, visit.power_w)
        self.power.observe(visit, CHARGING if current_a else CONNECTED)
        await self.power.keep_supplying(visit)
        await pass_turns()
