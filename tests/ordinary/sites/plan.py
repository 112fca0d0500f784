"""What one seed draws: a site, its imperfect devices, its visitors and some passing troubles."""

import math
import random
from dataclasses import dataclass, field, fields

from tests.ordinary.stacks import STACKS, drawn_stack

VOLTS = 230
AMPERE_W = 3 * VOLTS
PRICE = 0.40
"""[€/kWh]"""

STORY_S = 600
"""Visitors come and go, and troubles begin and end, within this time, unless a trouble is long."""
LONG_S = 7_200
SLEEPS_ON_S = 800
"""How long a silent unit outlasts the other troubles, so that none excuses its neighbours."""

STATIONS = ("ocpp16", "ocpp201")
DRIVERS = (*STATIONS * 4, "own", "own", "alfen", "keba", "goe", "goe")
SIMILAR = {"keba": ("keba", "keba", "bender", "vestel"), "goe": ("goe", "everest")}
"""`alfen`, `keba`, `bender` and `vestel` use Modbus; `goe` and `everest` use MQTT."""

SCHNEIDER = "schneider_pro_ac"
"""A Modbus wallbox whose set point reads 99 without a charge."""

ON_A_LINE = "heidelberg"
"""The make whose wallboxes share an RS-485 line. It has at most 16 A."""

LOW_RATINGS = ((1, 16), (1, 20), (1, 32), (1, 32), (3, 6), (3, 10))
"""The phases and amperes of outlets from 3.7 to 7.4 kW. All others have 11 or 22 kW."""

TROUBLES = (
    "link down", "messages lost", "reboot", "limits refused", "limits ignored", "starts refused",
    "fault", "frozen meter", "site restart", "node down",
)  # fmt: skip
OF_STATION = {"link down", "messages lost", "reboot", "limits refused", "limits ignored"}
"""The troubles that affect all connectors of a station."""
WELDED = "welded contactor"
"""A trouble for scripted cases: the power stays on, whatever the device intends."""
OF_SITE = {"site restart", "node down"}

HABITS = {
    "slow meter": 0.25,
    "lagging meter": 0.25,
    "late limits": 0.25,
    "inexact car": 0.2,
    "late car": 0.1,
    "full car": 0.15,
    "two connectors": 0.3,
    "no limits": 0.08,
    "no power values": 0.08,
    "boots on reconnect": 0.15,
    "drops refused start": 0.08,
    "names no fault": 0.5,
    "no triggers": 0.3,
    "dates interval start": 0.4,
    "schneider": 0.3,
    "loses count": 0.5,
    "refuses after boot": 0.3,
    "cars change in a trouble": 0.25,
    "long trouble": 0.04,
    "medium trouble": 0.15,
    "low rating": 0.45,
    "no key phases": 0.4,
    "single-phase supply": 0.3,
    "shared line": 0.6,
}
"""How often each occurs, among devices, cars, troubles or sites."""


class Brief:
    """A dataclass that prints only what differs from its defaults."""

    def __repr__(self):
        values = ((each, getattr(self, each.name)) for each in fields(self))
        words = (f"{each.name}={value!r}" for each, value in values if value != each.default)
        return f"{type(self).__name__}({', '.join(words)})"


@dataclass(repr=False)
class Device(Brief):
    """A healthy outlet; the defaults are perfect. A station has the habits of its first outlet."""

    reads_s: int = 0
    """It reads its meter at this interval, and repeats the reading in between."""
    lag_s: int = 0
    """Power and currents are this old when they are read."""
    delay_s: int = 0
    """A new limit acts this late."""
    is_second: bool = False
    """Whether it is the second connector of the previous outlet's station."""
    habits: tuple = ()
    """Names from `stations.HABITS`; for a wallbox, `loses count` or `no power values`."""


@dataclass(repr=False, eq=False)
class Stay(Brief):
    outlet: int
    comes_s: int
    leaves_s: int = 0
    """0 if the car stays."""
    needs_wh: int = 0
    """0 if it never gets full."""
    plugs_first: bool = False
    more_a: float = 0
    """What the car draws beyond the offer, up to its own maximum."""
    more_percent: int = 0
    late_s: int = 0
    """How long after the first offer it begins to draw."""
    waits_as: str = "Charging"
    """The state that an OCPP station reports during that time."""
    pays: bool = True
    stops_s: int = 0
    """When its driver taps Stop, and leaves the cable in."""
    scans: bool = True
    """Whether its driver opens the outlet's page."""


@dataclass(repr=False)
class Trouble(Brief):
    kind: str
    outlet: int
    at_s: int
    for_s: int
    variant: bool = False
    """A link goes silent instead of closing; a station resumes; the kiosk restarts, too."""
    code: str = ""
    """A fault as its device names it; by default, a ground fault."""

    @property
    def ends_s(self):
        return self.at_s + self.for_s


@dataclass(repr=False)
class Plan(Brief):
    driver: str
    outlet_a: int
    site_a: int
    devices: dict = field(default_factory=dict)
    stays: list = field(default_factory=list)
    troubles: list = field(default_factory=list)
    sample_s: int = 10
    """The interval of OCPP meter values that the site asks for."""
    story_s: int = STORY_S
    heals_s: int = 600
    """The time between the story's end and the judgement, by guarantee 8."""
    phases: int = 3
    """Those of each outlet. Outlets with one phase all use the same."""
    site_phases: int = 0
    """The setting; without it, the supply has three phases."""
    names_phases: bool = True
    """Whether the outlets' settings have the key `phases`."""
    sleeper: int = 0
    """An outlet whose unit is silent for a while, on a line that all outlets share."""

    @property
    def ampere_w(self):
        return VOLTS * self.phases

    @property
    def rated_w(self):
        """An outlet's rating; a low one as on its plate, such as 7.4 kW."""
        exact_w = self.outlet_a * self.ampere_w
        return math.ceil(exact_w / 100) * 100 if self.site_phases else exact_w

    @property
    def site_w(self):
        return self.site_a * VOLTS * (self.site_phases or 3)

    @property
    def is_ocpp(self):
        return self.driver in STATIONS

    def station_of(self, outlet):
        """Return the first outlet of an outlet's station."""
        return outlet - self.devices[outlet].is_second

    def has(self, outlet, habit):
        return habit in self.devices[self.station_of(outlet)].habits

    def age_s(self, outlet):
        """Return how old an outlet's values can be when its device sends them."""
        device = self.devices[outlet]
        late_s = self.sample_s if self.has(outlet, "dates interval start") else 0
        return device.reads_s + device.lag_s + late_s

    def forgets_limits(self, outlet):
        """Return whether an outlet takes limits, and its firmware forgets them in a power cut."""
        keeps_or_has_none = self.has(outlet, "keeps limits") or self.has(outlet, "no limits")
        return self.driver == "ocpp16" and self.has(outlet, "microocpp") and not keeps_or_has_none

    def needs_rating(self, outlet):
        """Return whether an outlet's car may have to wait for a turn, whatever its share is."""
        return self.has(outlet, "no limits") or self.forgets_limits(outlet)

    def starts_once(self, outlet):
        return self.driver == "everest" or self.has(outlet, "everest")

    def affects(self, trouble, outlet):
        if trouble.kind in OF_STATION:
            return self.station_of(trouble.outlet) == self.station_of(outlet)
        return trouble.kind in OF_SITE or trouble.outlet == outlet

    def troubles_at(self, outlet, *kinds):
        """Return the troubles that affect an outlet; with `kinds`, only those."""
        chosen = (each for each in self.troubles if each.kind in (kinds or TROUBLES))
        return [each for each in chosen if self.affects(each, outlet)]


def generated_plan(seed, *, is_imperfect=True, is_troubled=True, is_varied=True):
    """Return a seed's plan. Perfect devices leave its visitors and troubles as they are.

    Unless it `is_varied`, its outlets have 11 or 22 kW, and share no line.
    """
    chance, flaws, luck = (random.Random(f"{seed}/{each}") for each in ("site", "flaws", "luck"))
    count, outlet_a = chance.choice((2, 2, 3, 3, 4)), chance.choice((16, 16, 32))
    # Each car can have 6 A and its excess, but not all can have their maximum.
    site_a = chance.randint(8 * count + 1, min(outlet_a * 3 // 4, 14) * count)
    plan = Plan(chance.choice(DRIVERS), outlet_a, site_a, sample_s=chance.choice((10, 30, 60)))
    plan.driver = random.Random(f"{seed}/make").choice(SIMILAR.get(plan.driver, [plan.driver]))

    for outlet in range(1, count + 1):
        is_second = outlet % 2 == 0 and chance.random() < HABITS["two connectors"]
        plan.devices[outlet] = Device(is_second=is_second and plan.is_ocpp)
        plan.stays += _stays(outlet, chance)
    if is_troubled:
        _add_troubles(plan, luck, first_s=_medium_length_s(seed))
    if is_varied:
        _vary_rating(plan, random.Random(f"{seed}/rating"))
        _add_sleeper(plan, random.Random(f"{seed}/line"))
    if is_imperfect:
        _add_flaws(plan, flaws)
        _add_stacks(plan, random.Random(f"{seed}/stacks"))
        _add_boot_habits(plan, random.Random(f"{seed}/boots"))
        _add_make_habits(plan, random.Random(f"{seed}/makes"))
    return plan


def _vary_rating(plan, chance):
    if chance.random() >= HABITS["low rating"]:
        return
    plan.phases, plan.outlet_a = chance.choice(LOW_RATINGS)
    count = len(plan.devices)
    plan.site_a = max(8 * count + 1, min(plan.site_a, plan.outlet_a * 3 // 4 * count))
    is_single = plan.phases == 1 and chance.random() < HABITS["single-phase supply"]
    plan.site_phases = 1 if is_single else 3
    plan.names_phases = chance.random() >= HABITS["no key phases"]


def _add_sleeper(plan, chance):
    """Put Modbus wallboxes on one line, with one more that has no car and falls silent."""
    is_modbus = plan.driver in {"alfen", *SIMILAR["keba"]}
    if not is_modbus or chance.random() >= HABITS["shared line"]:
        return
    plan.driver = ON_A_LINE
    plan.outlet_a = min(plan.outlet_a, 16)
    plan.sleeper = len(plan.devices) + 1
    plan.devices[plan.sleeper] = Device()
    at_s = chance.randint(0, STORY_S // 2)
    plan.story_s += SLEEPS_ON_S
    plan.troubles.append(Trouble("messages lost", plan.sleeper, at_s, plan.story_s - at_s))


def _add_boot_habits(plan, chance):
    for device in plan.devices.values():
        if plan.driver in SIMILAR["keba"]:
            habit = "loses count"
        elif plan.driver == "ocpp201" and "everest" in device.habits:
            habit = "refuses after boot"
        else:
            continue
        if chance.random() < HABITS[habit]:
            device.habits += (habit,)


def _add_make_habits(plan, chance):
    """Draw the habits of tfocpp for stations without another stack, and Schneider's wallbox."""
    if plan.driver in SIMILAR["keba"] and chance.random() < HABITS["schneider"]:
        plan.driver = SCHNEIDER
        for device in plan.devices.values():
            device.habits = ()  # Its register counts for all cars.
    names = ("names no fault", "dates interval start")
    for device in plan.devices.values() if plan.driver == "ocpp16" else ():
        if not (device.is_second or set(device.habits) & set(STACKS)):
            device.habits += tuple(each for each in names if chance.random() < HABITS[each])
            if chance.random() < HABITS["no triggers"] or "dates interval start" in device.habits:
                device.habits += ("no triggers",)  # tfocpp has no current value to send.


def _add_stacks(plan, chance):
    for device in plan.devices.values() if plan.is_ocpp else ():
        stack = drawn_stack(chance, plan.driver, takes_limits="no limits" not in device.habits)
        if not device.is_second and set(device.habits) <= {"no limits"}:
            device.habits += stack
    if any(map(plan.forgets_limits, plan.devices)):  # Otherwise the site would not sell them.
        plan.site_a = max(plan.site_a, plan.outlet_a + 1)


def _stays(outlet, chance):
    comes_s = chance.randint(0, 300)
    while comes_s < STORY_S - 60:
        stay = Stay(outlet, comes_s, plugs_first=chance.random() < 0.5)
        stay.needs_wh = chance.randint(200, 900) if chance.random() < HABITS["full car"] else 0
        yield stay
        if chance.random() < 0.5 or comes_s + 150 >= STORY_S:
            return
        stay.leaves_s = chance.randint(comes_s + 150, STORY_S)
        comes_s = stay.leaves_s + chance.randint(15, 300)


def _medium_length_s(seed):
    """Return a time between five minutes and two hours, or 0 for a site without such a trouble."""
    chance = random.Random(f"{seed}/length")
    return round(300 * 24 ** chance.random()) if chance.random() < HABITS["medium trouble"] else 0


def _add_troubles(plan, luck, *, first_s):
    """Add one to three troubles; the first lasts for `first_s`, unless that is 0."""
    if luck.random() < HABITS["long trouble"]:
        first_s = LONG_S
    for kind in luck.sample(TROUBLES, luck.randint(1, 3)):
        for_s = round(10 * 30 ** luck.random())  # From 10 s to 5 minutes.
        stay = luck.choice(plan.stays)
        # Half of the troubles cover an arrival or a departure.
        near_s = luck.choice([stay.comes_s + 15, stay.leaves_s or stay.comes_s + 15])
        at_s = near_s - luck.randint(0, for_s) if luck.random() < 0.5 else luck.randint(0, STORY_S)
        at_s = max(0, min(at_s, STORY_S - for_s))
        if first_s and not plan.troubles:
            for_s = first_s

        trouble = Trouble(kind, stay.outlet, at_s, for_s, luck.random() < 0.5)
        plan.troubles.append(trouble)
        if luck.random() < HABITS["cars change in a trouble"]:
            _change_cars(plan, trouble, luck)
        plan.story_s = max(plan.story_s, trouble.ends_s, plan.stays[-1].comes_s + 60)


def _change_cars(plan, trouble, luck):
    """Let an outlet's last car leave during a trouble, and another one come before it ends."""
    last = [each for each in plan.stays if each.outlet == trouble.outlet][-1]
    trouble.for_s = max(trouble.for_s, 60)
    trouble.at_s = max(trouble.at_s, last.comes_s + 90)
    last.leaves_s = luck.randint(trouble.at_s + 5, trouble.ends_s - 45)
    comes_s = luck.randint(last.leaves_s + 15, trouble.ends_s - 25)
    plan.stays.append(Stay(trouble.outlet, comes_s, plugs_first=luck.random() < 0.5))


def _add_flaws(plan, chance):
    def flaw(name, low, high):
        value = chance.uniform(low, high)
        return value if chance.random() < HABITS[name] else 0

    names = ["no limits", "no power values", "boots on reconnect"]
    names += ["drops refused start"] * (plan.driver == "ocpp16")
    for device in plan.devices.values():
        device.reads_s = round(flaw("slow meter", 2, 60))
        device.lag_s = round(flaw("lagging meter", 2, 30))
        device.delay_s = round(flaw("late limits", 2, 45))
        if plan.is_ocpp and not device.is_second:
            device.habits = tuple(each for each in names if chance.random() < HABITS[each])
        if "no limits" in device.habits:  # An installer would not connect it otherwise.
            plan.site_a = max(plan.site_a, plan.outlet_a + 1)
            plan.names_phases = True

    for stay in plan.stays:
        stay.more_a = round(flaw("inexact car", -2, 2), 1)
        stay.more_percent = round(flaw("inexact car", -10, 10)) * (not stay.more_a)
        if late_s := round(flaw("late car", 10, 60)):
            stay.late_s, stay.waits_as = late_s, chance.choice(("Charging", "SuspendedEVSE"))
