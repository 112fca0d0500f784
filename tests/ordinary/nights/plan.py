"""What a night in a garage is made of, and the habits from which one is drawn.

Hours count from the first day's midnight, so 31 is 07:00 on the next morning.
"""

import math
from dataclasses import KW_ONLY, dataclass, field
from random import Random
from typing import NamedTuple

from tests.ordinary.nights.shares import drawn_session
from tests.ordinary.stacks import drawn_stack

HABITS = {
    "a resident comes": 0.65,
    "a visitor comes": 0.45,
    "a member's car has a timer": 0.4,
    "another car has a timer": 0.1,
    "a member without a timer names a time and 20 kWh": 0.85,
    "a member with a timer does so": 0.2,
    "a member has an own outlet": 0.4,
    "a member taps at an own outlet": 0.2,
    "a member taps before plugging in": 0.25,
    "a visitor names a time": 0.7,
    "such a visitor names the energy, rounded up to 20 kWh": 0.6,
    "a car has one phase": 1 / 3,
    "a car needs 8 A": 0.15,
    "a car needs up to four minutes to wake": 0.3,
    "a car pauses by itself for up to ten minutes": 0.15,
    "a car preheats": 0.3,
    "a car stops abruptly, as at a charge limit": 0.4,
    "the site has an idle fee": 0.5,
    "the network drops": 0.4,
    "a station reboots": 1 / 7,
    "the site restarts": 1 / 7,
    "a car arrives during such an outage": 0.3,
    "a station has a habit": 0.5,
    "such a station has a second one, which does not concern limits": 0.3,
}
"""The probability of each habit in a night. All are assumptions."""

LIMIT_HABITS = (
    "level_zero", "no_relative", "no_absolute", "no_tx_profile", "no_default", "no_profiles",
    "least_6a", "ignores_absolute", "ignores_tx_profile", "drops_while_suspended",
    "full_after_pause", "current_steps", "stops_at_zero", "start_delay",
)  # fmt: skip
OTHER_HABITS = ("values_on_request", "no_boot", "quiet_states", "no_stop")
LIMIT_HABITS_16 = ("hidden_watts", "unlisted_smart_charging", "spaced_features")
OTHER_HABITS_16 = (
    "lower_case_keys", "quoted_measurands", "few_measurands", "reboots_on_measurands",
    "drops_on_availability", "no_vendor", "stale_status", "available_after_stop", "long_tags",
    "value_after_stop", "neutral_currents",
)  # fmt: skip
"""The emulator's habits, all equally likely. Those that need staff or an option are left out:
`inoperative` and `locks_after_stop`."""

FITS_A_STACK = frozenset(
    {
        "no_profiles", "level_zero", "no_relative", "values_on_request", "lower_case_keys",
        "quoted_measurands", "few_measurands", "no_vendor", "long_tags", "neutral_currents",
    }
)  # fmt: skip
"""The habits that a station can have beside those of EVerest or MicroOcpp."""

PAYERS = ("member",) * 4 + ("agent",) * 2 + ("visitor",) * 2

MARKET = (78, 70, 64, 60, 62, 74, 100, 128, 135, 115, 98, 88)
MARKET += (82, 80, 88, 104, 125, 158, 172, 160, 135, 115, 100, 88)
"""An assumed winter day, by the hour. [€/MWh]"""

TAX, FEES_PER_KWH, FREE_IDLE_H = 1.19, 0.18, 0.25


@dataclass(eq=False)
class Stay:
    outlet: int
    payer: str
    """A member, a visitor, an agent, or nobody."""
    comes: float
    leaves: float
    kwh: float
    """What the car takes from its cable until it is full."""
    _: KW_ONLY

    # The driver.
    ready: float = 0
    named_kwh: int = 0
    minimum_kwh: float | None = None
    """The minimum charge of a member or an agent; None for the product's default."""
    has_own_outlet: bool = False
    """Whether the outlet is in the member's row, or in the agent's settings."""
    taps_s: float | None = 8
    """When a member taps: after the cable, before it if negative, or never."""

    # The car.
    amperes: int = 16
    phases: int = 3
    least_a: int = 6
    timer: float = 0
    wakes_s: float = 20
    """How long an offer must last to wake the car; infinite if its station cannot."""
    rests: tuple = ()
    """A pause that it makes by itself: after how many kWh, and for how many minutes."""
    heats: bool = False
    tapers: bool = True
    """Whether its power falls gradually before it is full."""

    # Its agent.
    has_agent: bool = False
    """Whether an agent runs although somebody else pays."""
    every_s: float = 15
    """The interval of the reports of its source."""
    own_limit: int = 80
    heat_is_charge: bool = True
    """Whether the car reports that it charges while it preheats."""
    has_wish: bool = False
    """Whether its agent has a `[wish]` for its outlet."""
    daily_limit: str = "40"

    @property
    def needed(self):
        """The hour at which the car must have its energy."""
        return min(self.ready or self.leaves, self.leaves)


class Outage(NamedTuple):
    hour: float
    kind: str
    """The network of some stations, their reboot, or the restart of site and kiosk."""
    minutes: float
    outlets: tuple = ()

    def hits(self, stay, first, last):
        """Return whether a stay's outlet is offline between two hours, or still reconnects."""
        is_there = self.kind == "restart" or stay.outlet in self.outlets
        return is_there and self.hour <= last and first <= self.hour + (self.minutes + 1) / 60


@dataclass
class Night:
    stays: list
    outages: tuple = ()
    _: KW_ONLY
    fee: float = 0
    """The price of an idle hour, after `FREE_IDLE_H`."""
    outlets: int = 0
    """By default, as many as the stays need."""
    outlet_a: int = 16
    site_a: int = 32
    driver: str = "ocpp16"
    accepts_ready_by: bool = True
    seed: int = 0
    habits: dict = field(default_factory=dict)
    """The habits of some stations, by outlet."""
    forgets_limits: bool = False
    """Whether MicroOcpp forgets its limits in a power cut. It does not in older pinned nights."""

    def market(self, hour):
        return round(MARKET[hour % 24] * Random(f"{self.seed}/{hour}").uniform(0.9, 1.1), 2)

    def price(self, hour):
        return self.market(int(hour)) / 1000 * TAX + FEES_PER_KWH


def time_of_day(hour):
    minute = math.floor(hour * 60 + 1e-6)
    return f"{minute // 60 % 24:02}:{minute % 60:02}"


class Dice(Random):
    def says(self, habit):
        return self.random() < HABITS[habit]


def generated_night(seed, *, has_plain_stations=False):
    """Return a night at eight outlets on 32 A."""
    dice, stays = Dice(seed), []
    while not stays:
        stays = [
            _stay(dice, outlet, payer)
            for outlet, payer in enumerate(PAYERS, 1)
            if dice.says("a visitor comes" if payer == "visitor" else "a resident comes")
        ]
    outages, limits = tuple(_outages(dice, stays)), Dice(f"{seed}/charge limits")
    for stay in stays:
        stay.tapers = not limits.says("a car stops abruptly, as at a charge limit")
        if stay.payer == "member" and arrives_in_outage(stay, outages):
            stay.has_own_outlet = True  # A tap would be lost.
    night = Night(
        stays,
        outages,
        fee=0.5 * dice.says("the site has an idle fee"),
        outlets=len(PAYERS),
        outlet_a=dice.choice([16, 16, 32]),
        driver=dice.choice(["ocpp16", "ocpp16", "ocpp201"]),
        seed=seed,
        forgets_limits=True,
    )
    if not has_plain_stations:
        night.habits = dict(_station_habits(dice, night))
        _add_stacks(night, Random(f"{seed}/stacks"))
    return night


def _add_stacks(night, chance):
    for outlet in range(1, night.outlets + 1):
        habits = night.habits.get(outlet, ())
        stack = drawn_stack(chance, night.driver, takes_limits="no_profiles" not in habits)
        if stack and FITS_A_STACK.issuperset(habits):
            night.habits[outlet] = habits + stack


def _station_habits(dice, night):
    is_16 = night.driver == "ocpp16"
    others = OTHER_HABITS + OTHER_HABITS_16 * is_16
    for outlet in range(1, night.outlets + 1):
        if dice.says("a station has a habit"):
            habits = {dice.choice(LIMIT_HABITS + LIMIT_HABITS_16 * is_16 + others)}
            if dice.says("such a station has a second one, which does not concern limits"):
                habits.add(dice.choice(others))
            yield outlet, tuple(sorted(habits))


def arrives_in_outage(stay, outages):
    return any(each.hits(stay, stay.comes, stay.comes + 1 / 60) for each in outages)


def _stay(dice, outlet, payer):
    stay = Stay(outlet, payer, *drawn_session(dice))
    morning = dice.choice([30, 31, 31, 32])  # A standing time, whenever the car really leaves.
    morning -= 24 * math.floor((morning - stay.comes) / 24)
    _add_car(dice, stay)
    if payer == "agent":
        stay.ready, stay.every_s = morning, 60
    elif (
        payer == "visitor" and stay.leaves > stay.comes + 2 and dice.says("a visitor names a time")
    ):
        stay.ready = math.floor(min(stay.leaves, stay.comes + 23))  # The page offers whole hours.
        if dice.says("such a visitor names the energy, rounded up to 20 kWh"):
            stay.named_kwh = math.ceil(stay.kwh / 20) * 20
    elif payer == "member":
        untimed = "a member without a timer names a time and 20 kWh"
        if dice.says("a member with a timer does so" if stay.timer else untimed):
            stay.ready, stay.named_kwh = morning, 20
        taps_first = dice.says("a member taps before plugging in")
        stay.taps_s = dice.uniform(3, 40) * (-1 if taps_first else 1)
        stay.has_own_outlet = dice.says("a member has an own outlet")
        if stay.has_own_outlet and not dice.says("a member taps at an own outlet"):
            stay.taps_s = None
    return stay


def _add_car(dice, stay):
    if dice.says("a car has one phase"):
        stay.phases, stay.amperes, stay.kwh = 1, dice.choice([16, 32]), min(25, stay.kwh)
    whose = "a member's car" if stay.payer == "member" else "another car"
    timer = dice.randint(22, 25)
    if dice.says(f"{whose} has a timer") and stay.comes < timer < stay.leaves - 1:
        stay.timer = timer
    if dice.says("a car needs 8 A"):
        stay.least_a = 8
    if dice.says("a car needs up to four minutes to wake"):
        stay.wakes_s = dice.uniform(60, 240)
    if dice.says("a car pauses by itself for up to ten minutes"):
        stay.rests = dice.uniform(0.1, 0.9) * stay.kwh, dice.uniform(1, 10)
    stay.heats = dice.says("a car preheats")


def _outages(dice, stays):
    kinds = {
        "the network drops": ("network", dice.choice([1, 3, 10, 30, 90])),
        "a station reboots": ("reboot", 1),
        "the site restarts": ("restart", 1),
    }
    everywhere = tuple(range(1, len(PAYERS) + 1))
    for habit, (kind, minutes) in kinds.items():
        if not dice.says(habit):
            continue
        hour, outlet = dice.uniform(17, 31), dice.choice(everywhere)
        if dice.says("a car arrives during such an outage"):
            stay = dice.choice(stays)
            hour, outlet = stay.comes - dice.random() * minutes / 60, stay.outlet
        outlets = {"network": dice.choice([everywhere, (outlet,)]), "reboot": (outlet,)}
        yield Outage(hour, kind, minutes, outlets.get(kind, ()))
