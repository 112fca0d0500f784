"""What a day of real cars is made of, and the habits from which one is drawn."""

import math
from dataclasses import dataclass, field
from random import Random
from typing import NamedTuple

MINUTE = 60

HABITS = {
    "a seller has cameras": 0.85,
    "the car park has a roof, and then cameras": 0.25,
    "the site has a start fee": 0.3,
    "a stranger uses a free outlet": 0.6,
    "that stranger pays": 0.85,
    "cars queue ahead": 0.3,
    "a car queues behind": 0.3,
    "a car follows the one before within seconds": 0.2,
    "a driver plugs in after one to ten minutes": 0.3,
    "a car has a timer": 0.15,
    "an agent restarts": 0.1,
    "a plate is dirty": 0.03,
    "a car falls asleep after five minutes without power": 0.05,
    "a car uses another operator's post": 0.08,
    "a tracker reports no heading": 0.5,
    "a car's file leaves the limit to the car": 0.3,
    "the gantry stands in a bend of 700 to 3,000 m": 0.3,
    "the gantry stands in a tunnel": 0.1,
    "a car takes the road 100 m beside the gantry": 0.25,
    "a car creeps under the gantry in a jam": 0.1,
    "the node is down in the evening": 0.3,
    "the broker is down with it": 0.5,
    "an agent restarts before the node is back": 0.3,
    "a source loses its parked car": 0.3,
    "that gap begins before the cable is in": 0.5,
    "that gap lasts over ten minutes": 0.5,
    "a source that is signed out or stopped stays so": 0.3,
    "a car was added in evcc's web interface": 0.5,
    "visitors queue at the toll gate, and pay at once": 0.5,
    "a visitor pays the toll before reaching the gate": 0.5,
    "that visitor never comes": 0.2,
}
"""The probability of each habit. All are assumptions, and so are the figures of the sources."""


class SourceHabits(NamedTuple):
    share: int
    moving_s: tuple
    """The possible times between two positions; 0 for a source without any."""
    parked_s: tuple
    delay_s_max: float
    gaps: tuple
    """The ways in which it loses its car."""


SOURCES = {
    "program": SourceHabits(15, (1,), (5,), 0.3, ("silent",)),
    "tracker": SourceHabits(15, (5, 10, 15), (60,), 3, ("silent",)),
    "teslamate": SourceHabits(25, (1,), (30,), 2, ("offline", "signed out")),
    "teslamate, polling": SourceHabits(10, (15, 60), (60,), 3, ("offline", "signed out")),
    "home assistant": SourceHabits(
        25, (0,), (300, 600, 900, 1800), 60, ("unavailable", "signed out")
    ),
    "evcc": SourceHabits(10, (0,), (30,), 1, ("stopped", "crashed")),
}

BARRIERS = ("bridge", "entry", "exit")

SIDE_ROAD_M = 100

GOAL_PERCENT, POWER_W = 80, 11_000

BATTERY_WH, SLOW_BATTERY_WH = 6_000, 20_000
"""Batteries are small, to save time. A slow source or a gap needs a longer charge."""


class MotorwayPlan(NamedTuple):
    starts_s: float = 0
    speed_m_s: float = 36
    aside_m: float = 0
    """How far to the north of the gantry's location the car passes."""
    has_jam: bool = False
    restarts_s: float = 0
    restarts_in_outage: bool = False

    @property
    def passes_gantry(self):
        return abs(self.aside_m) < SIDE_ROAD_M


class Gap(NamedTuple):
    """A time in which a source has no news of its car. The car's departure ends it."""

    kind: str
    starts_s: float
    """Counted from parking at the site."""
    lasts_s: float

    @property
    def is_lasting(self):
        return math.isinf(self.lasts_s)


@dataclass(kw_only=True)
class CarPlan:
    name: str = "anna"
    outlet: int = 2
    seed: float = 0

    # Its source.
    source: str = "program"
    moving_s: int = 1
    parked_s: int = 5
    delay_s: float = 0
    error_m: float = 0
    has_heading: bool = True
    named_s: float = 0
    """How long evcc needs to recognise the car."""
    evcc_name: str = "id3"
    gap: Gap | None = None

    # The car.
    battery_wh: int = BATTERY_WH
    first_percent: float = 50
    stored: float = 0.9
    """The share of the metered energy that reaches the battery."""
    has_own_limit: bool = False
    """Whether the car stops at its goal, and its file says `to_percent = 100`."""
    timer_s: float = 0
    sleeps: bool = False
    is_dirty: bool = False

    # Its day. A time of 0 means that this does not happen.
    starts_s: float = 0
    plugs_s: float = 30
    leaves_s: float = 0
    restarts_s: float = 0
    down_s: float = 5
    elsewhere_s: float = 0
    """How long the driver needs to pay at another operator's post."""
    ahead: dict = field(default_factory=dict)
    """By barrier: how long each stranger ahead needs to pay."""
    behind: dict = field(default_factory=dict)
    motorway: MotorwayPlan | None = None
    """Its evening; None if it has none."""


class Stranger(NamedTuple):
    outlet: int
    plugs_s: float
    needs_wh: int
    pays_s: float = 0


class VisitorPlan(NamedTuple):
    """A driver who pays the toll by phone."""

    plate: str
    is_dirty: bool = False
    comes: bool = True


class VisitorGroup(NamedTuple):
    """Visitors who pay within a second, and join the gate's queue together."""

    visitors: list
    pays_s: float
    joins_s: float


@dataclass(kw_only=True)
class Day:
    cars: list
    strangers: list = field(default_factory=list)
    toll_visitors: list = field(default_factory=list)
    outlets: int = 3
    start_fee: float = 0
    has_roof: bool = False
    cameras: tuple = ("bridge", "square")
    """The sellers that have them."""

    # The evening. 0 means a straight road, and no outage.
    bend_radius_m: float = 0
    has_tunnel: bool = False
    outage_s: float = 0
    is_broker_down: bool = False


class Dice(Random):
    def says(self, habit):
        return self.random() < HABITS[habit]

    def time_s(self, habit, shortest_s, longest_s):
        return self.uniform(shortest_s, longest_s) * self.says(habit)


def generated_day(seed, *, has_gaps=True, has_visitors=True):
    """Return a day. All is drawn beforehand, so that two versions meet the same one."""
    dice = Dice(seed)
    day = Day(cars=[], outlets=dice.choice((3, 4, 6)))
    day.start_fee = 0.5 * dice.says("the site has a start fee")
    day.has_roof = dice.says("the car park has a roof, and then cameras")
    cameras = [each for each in day.cameras if dice.says("a seller has cameras")]
    day.cameras = tuple(sorted({*cameras, *["square"] * day.has_roof}))

    free, starts_s = dice.sample(range(1, day.outlets + 1), day.outlets), 0
    for name in ("anna", "ben", "carl")[: dice.choice((2, 3))]:
        follows_s = dice.time_s("a car follows the one before within seconds", 3, 10)
        starts_s += follows_s or dice.uniform(1, 15) * MINUTE
        car = CarPlan(name=name, outlet=free.pop(), starts_s=starts_s, seed=dice.random())
        for add in (_add_source, _add_car, _add_events):
            add(dice, car)
        day.cars.append(car)

    for outlet in free:
        if dice.says("a stranger uses a free outlet"):
            plugs_s, needs_wh = dice.uniform(0, 45) * MINUTE, dice.choice((500, 40_000))
            pays_s = dice.time_s("that stranger pays", 20, 120)
            day.strangers.append(Stranger(outlet, plugs_s, needs_wh, pays_s))
    _add_evening(dice, day)
    for car in day.cars:
        if dice.says("a car was added in evcc's web interface"):
            car.evcc_name = "db:3"
        if has_gaps and dice.says("a source loses its parked car"):
            _add_gap(dice, car)
    if has_visitors:
        _add_toll_visitors(dice, day)
    return day


def _add_source(dice, car):
    (car.source,) = dice.choices(list(SOURCES), [each.share for each in SOURCES.values()])
    habits = SOURCES[car.source]
    car.moving_s, car.parked_s = dice.choice(habits.moving_s), dice.choice(habits.parked_s)
    car.delay_s, car.error_m = dice.uniform(0, habits.delay_s_max), dice.choice((2, 2, 4, 8))
    car.has_heading = not (car.source == "tracker" and dice.says("a tracker reports no heading"))
    car.named_s = dice.choice((0, 0, 60, 300))


def _add_car(dice, car):
    car.timer_s = dice.time_s("a car has a timer", 10 * MINUTE, 60 * MINUTE)
    car.first_percent, car.stored = dice.uniform(30, 60), dice.uniform(0.86, 0.95)
    if car.source == "home assistant" or (car.source == "teslamate, polling" and car.timer_s):
        car.battery_wh = SLOW_BATTERY_WH
    car.is_dirty = dice.says("a plate is dirty")
    car.sleeps = dice.says("a car falls asleep after five minutes without power")
    car.has_own_limit = dice.says("a car's file leaves the limit to the car")


def _add_events(dice, car):
    late_s = dice.time_s("a driver plugs in after one to ten minutes", MINUTE, 10 * MINUTE)
    car.plugs_s, car.leaves_s = late_s or dice.uniform(10, 60), dice.uniform(0, 2 * MINUTE)
    car.restarts_s, car.down_s = dice.time_s("an agent restarts", 0, 1800), dice.uniform(5, 60)
    if car.source != "evcc":
        car.elsewhere_s = dice.time_s("a car uses another operator's post", 20, 120)
    for barrier in BARRIERS:
        count = dice.says("cars queue ahead") * dice.choice((1, 2))
        car.ahead[barrier] = [dice.uniform(8, 30) for _ in range(count)]
        car.behind[barrier] = [dice.uniform(8, 30)] * dice.says("a car queues behind")


def _add_gap(dice, car):
    kind = dice.choice(SOURCES[car.source].gaps)
    starts_s = car.plugs_s + dice.uniform(0, 20 * MINUTE)
    if dice.says("that gap begins before the cable is in"):
        starts_s = dice.uniform(0, car.plugs_s)

    lasts_s = dice.uniform(1, 10) * MINUTE
    if dice.says("that gap lasts over ten minutes"):
        lasts_s = dice.uniform(10, 60) * MINUTE
    needs_owner = kind in {"signed out", "stopped"}
    if needs_owner and dice.says("a source that is signed out or stopped stays so"):
        lasts_s = math.inf
    car.gap = Gap(kind, starts_s, lasts_s)
    car.battery_wh = SLOW_BATTERY_WH


def _add_toll_visitors(dice, day):
    """They come within two minutes of a car with an agent, so that they may share its queue."""

    def visitor(*, comes=True):
        plate = f"{dice.choice('DELRW')}-{dice.choice('ACEHK')} {dice.randrange(1_000, 10_000)}"
        return VisitorPlan(plate, dice.says("a plate is dirty"), comes)

    def time_s():
        return max(0, dice.choice(day.cars).starts_s + dice.uniform(-2, 2) * MINUTE)

    if dice.says("visitors queue at the toll gate, and pay at once"):
        visitors, joins_s = [visitor() for _ in range(dice.randint(2, 5))], time_s()
        day.toll_visitors.append(VisitorGroup(visitors, joins_s + dice.uniform(3, 10), joins_s))
    if dice.says("a visitor pays the toll before reaching the gate"):
        early, pays_s = visitor(comes=not dice.says("that visitor never comes")), time_s()
        day.toll_visitors.append(VisitorGroup([early], pays_s, pays_s + dice.uniform(15, 300)))


def _add_evening(dice, day):
    if dice.says("the gantry stands in a bend of 700 to 3,000 m"):
        day.bend_radius_m = dice.uniform(700, 3_000)
    day.has_tunnel = dice.says("the gantry stands in a tunnel")
    day.outage_s = dice.time_s("the node is down in the evening", 1, 90)
    day.is_broker_down = dice.says("the broker is down with it")
    for car in (each for each in day.cars if each.moving_s):
        is_beside = dice.says("a car takes the road 100 m beside the gantry")
        car.motorway = MotorwayPlan(
            starts_s=dice.uniform(0, 30),
            speed_m_s=dice.uniform(80, 180) / 3.6,
            aside_m=dice.choice((-SIDE_ROAD_M, SIDE_ROAD_M) if is_beside else (-4, 0, 4)),
            has_jam=dice.says("a car creeps under the gantry in a jam"),
            restarts_s=dice.time_s("an agent restarts", 0, 1800),
            restarts_in_outage=dice.says("an agent restarts before the node is back"),
        )
