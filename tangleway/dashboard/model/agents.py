"""The agents that the dashboard shows, with the data that they publish on the broker."""

from collections.abc import Mapping
from itertools import islice
from typing import Any

import msgspec

from tangleway.alerts.alert import Alert
from tangleway.basics.quantity_text import kw_text
from tangleway.basics.vehicle_activity import VehicleActivity
from tangleway.dashboard.model.amounts import count
from tangleway.dashboard.model.numbers import number, whole
from tangleway.dashboard.model.recorded_activities import activity_in
from tangleway.dashboard.model.reported_alerts import alerts_in
from tangleway.dashboard.model.series import Series
from tangleway.dashboard.model.sources import SourceState
from tangleway.dashboard.plain_text import LINE_LENGTH_MAX, NAME_LENGTH_MAX, plain
from tangleway.negotiation import SELLERS, VIA

AGENTS_KEPT = 2_000
"""Maximum number of agents shown, as in the largest scenario. If a broker has more, those seen
first are shown."""

INTERVAL_S = 1.0
"""How often agents publish telemetry. [s]"""

STALE_AFTER_S = max(5.0, 3 * INTERVAL_S)
"""Time without telemetry after which an agent's data is shown as old. A busy machine can delay
telemetry, but by less than this. [s]"""

LOST_AFTER_S = 30.0
"""An agent without telemetry for this time counts as lost. Its advert has also expired by then, so
cars do not find the agent. [s]"""

CURVE_S = 300
"""Period that each agent's charts cover. It is short because there may be two thousand agents.
[s]"""

WILL_US = 1_000_000
"""If an agent publishes something more than this time after its last will, it is online: the last
will belonged to an earlier connection. [µs]"""


class Activity(msgspec.Struct, frozen=True):
    """What an agent is doing, reduced to a few kinds of activity.

    Each kind has its own symbol and colour.
    """

    name: str
    """The name of the activity: `drive`, `charge`, `park`, `seek`, `wait`, `serve`, `idle`, `done`
    or `trouble`."""
    text: str
    """The agent's own description."""


class ShownAgent(msgspec.Struct, kw_only=True):
    """What the dashboard knows about an agent of any role; other roles' fields keep their defaults.

    `state` is WAIT before the first message, then LIVE. Silence makes it STALE, then LOST, and so
    does a report that the agent is offline. If that was expected (`ended`, `dismissed`, or a
    finished itinerary), it is ENDED instead. A new message makes a silent agent LIVE again.
    """

    name: str
    role: str
    """`vehicle`, `charger`, `car_park`, `toll`, `validator`, or any other text that the agent
    sends."""
    key: str = ""
    """The public key of the agent's account, once known."""
    owner: str = ""
    """The car whose account a shop uses."""
    endpoint: str = ""
    """The address in a seller's advert."""
    doing: str = ""
    """The agent's activity, in its own words."""
    activity: str = ""
    """A vehicle's `VehicleActivity`, or the code of a later version."""
    position_m: tuple[float, float] | None = None
    speed_kmh: float = 0.0
    """The vehicle's speed. [km/h]"""
    charge_percent: float | None = None
    """A vehicle's state of charge. [%]"""
    route: tuple[str, ...] = ()
    """The places along a vehicle's present drive."""
    itinerary: dict[int, str] = {}
    """A vehicle's steps around the present one, in words, by their number from 0."""
    step: int = -1
    """The number of its present step; -1 before the first."""
    power_w: float = 0.0
    """Power that a charger delivers. [W]"""
    limit_w: float | None = None
    """The most that a charging site's cars and building may draw; None if it is unknown. [W]"""
    building_w: float | None = None
    """The load of its building, negative for a surplus; None without a meter. [W]"""
    places: int = 0
    """Number of a seller's outlets or bays."""
    places_taken: int = 0
    """Number of outlets or bays in use."""
    charging: int = 0
    """Number of outlets at which power flows."""
    unknown_power: tuple[str, ...] = ()
    """The outlets that cannot be read, so that power may flow there."""
    powerless_outlets: tuple[str, ...] = ()
    """The outlets with a session, but without power."""
    fed_w: dict[str, int] = {}
    """The power that a charger takes from cars, by outlet. [W]"""
    places_out: int = 0
    """Number of outlets or bays out of service."""
    faults: int = 0
    """Number of faults that the agent reports."""
    fault_reasons: dict[str, str] = {}
    """Descriptions of faults that a person must repair, by the name of the device."""
    open_alerts: tuple[Alert, ...] = ()
    """The same with their kinds, and its warnings; a recording may lack them."""
    services: tuple[str, ...] = ()
    """Services that the agent sells."""
    passages: int = 0
    """Number of cars that have passed a gate."""
    queue: int = 0
    """Number of cars that wait at a gate, or for a free place."""
    price: int | None = None
    """The price of a kWh, an hour, a crossing or an item now; None if unknown. [base units]"""
    own_limit_w: float | None = None
    """The most that a charging site's outlets may draw; None if it is unknown. [W]"""
    is_closed: bool = False
    """Whether a scenario's change has closed the seller."""
    paid: int = 0
    """What the agent has paid: in a run by its totals, else in observed sessions. [base units]"""
    earned: int = 0
    """What it has earned, from the same source. [base units]"""
    sales_today: int = 0
    """Number of the agent's sales since midnight, as reported by the agent."""
    sold_today: int = 0
    """Earnings since midnight. [base units]"""
    sold_week: int = 0
    """Earnings since Monday. [base units]"""
    refunded_today: int = 0
    """Refunds since midnight, also for earlier sales. [base units]"""
    refunded_week: int = 0
    """Refunds since Monday. [base units]"""
    sold: dict[str, tuple[int, int]] | None = None
    """Number and total of today's sales, for each outlet, bay or gate; None if the seller does not
    report them."""
    sales_us: int = 0
    """When the seller's latest status, with these figures, arrived. [µs]"""
    balance: int | None = None
    """Balance of the agent's account; None if it was not requested yet. [base units]"""
    balance_us: int = 0
    """When the balance was requested. [µs]"""
    is_balance_current: bool = False
    """Whether no transaction can have changed the balance since."""
    balance_changes: int = 0
    """How often the balance may have changed."""
    online: bool | None = None
    """Whether the agent is online, as it reports itself; None before its first report."""
    dismissed: bool = False
    """Whether the agent's run is ending. The agent is then expected to send nothing more."""
    ended: bool = False
    """Whether the agent has announced that it ends. It is then expected to send nothing more."""
    is_remembered: bool = False
    """Whether this viewer is `ledger run`, and expects the seller."""
    missed_us: int = 0
    """Since when `ledger run` misses it; 0 if it does not. [µs]"""
    left_us: int = 0
    """When the agent or its last will reported it as offline; 0 while it is online. [µs]"""
    boot: int = 0
    """How often the agent has started, as reported by the agent."""
    status: str = ""
    """The status text that the agent publishes in its state topic."""
    heard_us: int = 0
    """When the agent's latest message arrived; 0 if none has arrived. [µs]"""
    first_us: int = 0
    """When the agent was first seen. [µs]"""
    powers: Series = msgspec.field(default_factory=lambda: Series(kept_s=CURVE_S))
    """A seller's power over the last minutes. [W]"""
    limits: Series = msgspec.field(default_factory=lambda: Series(kept_s=CURVE_S))
    """A feeder's power limit over the last minutes. [W]"""
    charges: Series = msgspec.field(default_factory=lambda: Series(kept_s=CURVE_S))
    """A vehicle's state of charge over the last minutes. [%]"""
    news: dict[str, dict[str, Any]] = {}
    """The agent's latest telemetry of each kind, as received."""
    skew_us: int = 0
    """The viewer's time minus the agent's when its latest message arrived: the difference of their
    clocks, plus the message's delay. [µs]"""

    @property
    def topic_name(self) -> str:
        """The agent's own name; `name` adds the role if another agent has it too."""
        return self.name.removesuffix(f" ({self.role})")

    @property
    def label(self) -> str:
        """The name beside an agent's earnings, which for a car's shop includes the car."""
        return f"{self.name} ({self.owner})" if self.owner else self.name

    @property
    def needs_balance(self) -> bool:
        """Whether to ask the node. A car's shop has no account of its own."""
        return bool(self.key) and not self.owner and not self.is_balance_current

    def age_s(self, now_us: int) -> float:
        """Return the time since the agent's latest message. [s]"""
        return max(0, now_us - self.heard_us) / 1_000_000 if self.heard_us else 0.0

    def __post_init__(self) -> None:
        # A recording may have only the sentence.
        if self.role == "vehicle" and self.doing and not self.activity:
            self.activity = activity_in(self.doing)

    def state(self, now_us: int) -> SourceState:
        """Return the agent's state: online, silent or ended."""
        if self.online is False and self.heard_us <= self.left_us + WILL_US:
            is_over = self.ended or self.dismissed or self.activity == VehicleActivity.DONE
            return SourceState.ENDED if is_over else SourceState.LOST
        if not self.heard_us:
            return SourceState.WAIT
        if self.activity == VehicleActivity.DONE:
            return SourceState.ENDED
        age_s = self.age_s(now_us)
        if age_s <= STALE_AFTER_S:
            return SourceState.LIVE
        if self.dismissed:
            return SourceState.ENDED
        return SourceState.LOST if age_s > LOST_AFTER_S else SourceState.STALE

    def is_late(self, now_us: int) -> bool:
        """Return whether a seller's regular telemetry is overdue."""
        return "seller" in self.news and self.age_s(now_us) > STALE_AFTER_S

    def reports_sales(self, now_us: int) -> bool:
        """Return whether a seller's own sales figures are known and up to date."""
        return self.sold is not None and now_us - self.sales_us <= STALE_AFTER_S * 1e6

    def record_balance(self, balance: int, at_us: int) -> None:
        self.balance = balance
        self.balance_us = at_us
        self.is_balance_current = True

    def is_present(self, now_us: int) -> bool:
        """Return whether the agent runs. Without regular telemetry, its online state counts."""
        if self.online and "seller" not in self.news and "vehicle" not in self.news:
            return True
        return self.state(now_us) in {SourceState.LIVE, SourceState.STALE}

    def update_vehicle(self, fields: Mapping[str, Any], at_us: int) -> None:
        """Update a vehicle with its periodic telemetry."""
        self.doing = plain(fields.get("doing"), LINE_LENGTH_MAX) or self.doing
        self.activity = plain(fields.get("activity"), LINE_LENGTH_MAX) or activity_in(self.doing)
        self.position_m = position_of(fields.get("position_m")) or self.position_m
        self.speed_kmh = number(fields.get("speed_kmh"))
        if isinstance(route := fields.get("route"), list):
            self.route = tuple(plain(place) for place in route[:ROUTE_PLACES_KEPT])
        if "itinerary" in fields:
            steps = islice(_as_mapping(fields["itinerary"]).items(), STEPS_KEPT)
            self.itinerary = {int(at): plain(text) for at, text in steps if _is_number(at)}
            self.step = whole(fields.get("step"))
        if "charge_percent" in fields:
            self.charge_percent = number(fields["charge_percent"])
            self.charges.add(at_us // 1_000_000, self.charge_percent)

    def _update_sales(self, sales: Mapping[str, object]) -> None:
        """Update a seller's own sales figures."""
        if not sales:
            return
        self.sales_today, self.sold_today = _two_numbers(sales.get("today"))
        _, self.sold_week = _two_numbers(sales.get("week"))
        self.refunded_today, self.refunded_week = _two_numbers(sales.get("refunded"))
        places = islice(_as_mapping(sales.get("places")).items(), PLACES_KEPT)
        self.sold = {plain(name, NAME_LENGTH_MAX): _two_numbers(sums) for name, sums in places}

    def update_seller(self, fields: Mapping[str, Any], at_us: int) -> None:
        """Update a seller with its periodic telemetry.

        The fields show the kind of seller: a charger reports `outlets`, a feeder `limit_w`, a car
        park `bays_total`. A toll gate is known by its role, and reports counts of crossings.
        """
        self._update_sales(_as_mapping(fields.get("sales")))
        self.sales_us = at_us
        powers, outlets, bays = (
            _as_mapping(fields.get(key)) for key in ("power_w", "outlets", "bays")
        )
        self.fault_reasons = _parse_faults(fields.get("faults"))
        self.faults = len(self.fault_reasons)
        self.open_alerts = alerts_in(fields)
        conditions = _as_mapping(fields.get("conditions"))
        self.price, self.own_limit_w = (
            None if conditions.get(key) is None else whole(conditions[key])
            for key in ("price", "limit_w")
        )
        self.is_closed = conditions.get("closed") is True

        if outlets:
            free = sum(state in {"free", "available"} for state in outlets.values())
            out = sum(state == "faulted" for state in outlets.values())
            taken = len(outlets) - free - out
            self._update_places(len(outlets), taken=taken, out=out, nouns="outlets")
            self.charging = sum(number(power) > 0 for power in powers.values())
            self.powerless_outlets = tuple(
                name for name in outlets if outlets[name] == "occupied" and powers.get(name) == 0
            )
            unknown = fields.get("unknown_power")
            named = unknown if isinstance(unknown, list) else ()
            self.unknown_power = tuple(
                plain(name, NAME_LENGTH_MAX)
                for name in islice(outlets, PLACES_KEPT)
                if name in named
            )
            fed_w = islice(_as_mapping(fields.get("fed_w")).items(), PLACES_KEPT)
            self.fed_w = {plain(name, NAME_LENGTH_MAX): whole(power) for name, power in fed_w}
            if self.fed_w:
                self.doing += f", buys {kw_text(sum(self.fed_w.values()))} kW"
            self.power_w = sum(number(power) for power in powers.values())
            self.limit_w, self.building_w = (
                None if fields.get(key) is None else number(fields[key])
                for key in ("site_limit_w", "building_w")
            )
            self.powers.add(at_us // 1_000_000, self.power_w)
        elif "limit_w" in fields:
            limit_w = number(fields["limit_w"])
            self.power_w = number(fields.get("load_w"))
            self.limits.add(at_us // 1_000_000, limit_w)
            self.powers.add(at_us // 1_000_000, self.power_w)
            self.doing = f"carries {kw_text(self.power_w)} of {kw_text(limit_w)} kW"
        elif "bays_total" in fields:
            total, out = (int(number(fields.get(key))) for key in ("bays_total", "bays_out"))
            self._update_places(total, taken=len(bays), out=out, nouns="bays")
        elif "capacity" in fields:
            self._update_shop(fields)
        elif self.role in SELLERS and SELLERS[self.role].paid_at_once:
            counts = {key: int(number(value)) for key, value in fields.items() if key not in _TIMES}
            self.queue = counts.pop("queue", 0)
            self.passages = sum(counts.values())
            self.places_out = int(fields.get("gate") == "faulted")
            noun = SELLERS[self.role].noun
            passed = f"{count(self.sales_today, noun)} paid today"
            if self.sold is None:
                passed = f"{count(self.passages, noun)} since its start"
            if self.queue:
                passed = f"{self.queue} waiting, {passed}"
            self.doing = "out of service" if self.places_out else passed
        self.queue = whole(fields.get("queue")) or whole(conditions.get("queue"))

    def _update_shop(self, fields: Mapping[str, Any]) -> None:
        """Update the stock and the queue of a user's own seller."""
        self.places, self.places_taken, self.passages, stock, queue = (
            int(number(fields.get(key)))
            for key in ("capacity", "serving", "passed", "stock", "queue")
        )
        sold = f"{self.passages if self.sold is None else self.sales_today} sold"
        items = sold if fields.get("stock") is None else f"{stock} in stock"
        self.doing = f"{items}, {queue} waiting"

    def _update_places(self, total: int, *, taken: int, out: int, nouns: str) -> None:
        """Update the numbers of a seller's outlets or bays, and its activity.

        Args:
            total: Number of all outlets or bays.
            taken: Number of those in use.
            out: Number of those out of service.
            nouns: What they are called, such as `bays`.
        """
        self.places = total
        self.places_taken = taken
        self.places_out = out
        in_use = f", {taken} taken" if taken else ""
        self.doing = (
            f"{total - taken - out} free{in_use}, {out} out of service"
            if out
            else f"{taken} of {total} {nouns} taken"
        )

    def is_place_free(self, place: str) -> bool:
        """Return whether the seller's latest status shows no session at an outlet or bay."""
        status = self.news.get("seller", {})
        if outlets := _as_mapping(status.get("outlets")):
            return outlets.get(place) in {"free", "available", "plugged"}
        return "bays_total" in status and place.partition(VIA)[0] not in _as_mapping(
            status.get("bays")
        )

    def record_news(self, kind: str, fields: dict[str, Any], at_us: int) -> None:
        """Record the arrival and content of telemetry of any kind.

        Args:
            kind: The kind of telemetry.
            fields: The message's fields.
            at_us: When the message arrived. [µs]
        """
        self.heard_us = at_us
        sent_us = whole(fields.get("at_us"))
        if sent_us:
            self.skew_us = at_us - sent_us
        name = plain(kind, NAME_LENGTH_MAX)
        if name in self.news or len(self.news) < KINDS_KEPT:
            self.news[name] = fields


PLACES_KEPT = 50
"""Maximum number of outlets and bays of one seller whose sales are kept; sellers report no more."""

ROUTE_PLACES_KEPT = 1_000
"""Maximum number of places of a vehicle's route; a message has no room for more."""

STEPS_KEPT = 20
"""Maximum number of steps of a vehicle's itinerary; vehicles report fewer."""

FAULTS_KEPT = 300
"""Maximum number of faults kept for one agent. No site has so many outlets."""

KINDS_KEPT = 16
"""Maximum number of kinds of telemetry kept per agent; about half as many exist."""

_TIMES = {"at_us", "story_s"}


def activity_of(agent: ShownAgent) -> Activity:
    """Return an agent's activity, assigned to one of a few kinds."""
    doing = agent.doing
    if agent.role != "vehicle":
        is_busy = bool(agent.places_taken or agent.power_w)
        name = "trouble" if agent.faults else "serve" if is_busy else "idle"
        return Activity(name, doing or agent.status)
    if agent.activity in _VEHICLE_KINDS:
        return Activity(_VEHICLE_KINDS[agent.activity], doing)
    return Activity("drive" if agent.speed_kmh else "wait", doing or agent.status)


_VEHICLE_KINDS: dict[str, str] = {
    VehicleActivity.DRIVING: "drive",
    VehicleActivity.AVOIDING_TOLL: "drive",
    VehicleActivity.QUEUEING: "wait",
    VehicleActivity.SEEKING: "seek",
    VehicleActivity.CHARGING: "charge",
    VehicleActivity.SELLING: "charge",
    VehicleActivity.PARKING: "park",
    VehicleActivity.GAVE_UP: "trouble",
    VehicleActivity.CLOSING: "done",
    VehicleActivity.DONE: "done",
}


FAR_M = 100_000_000
"""Largest valid coordinate: twice around the earth. [m]"""


def position_of(value: object) -> tuple[float, float] | None:
    """Return the position in telemetry, or None if it is missing or invalid. [m]"""
    match value:
        case [int() | float() as x_m, int() | float() as y_m] if max(abs(x_m), abs(y_m)) < FAR_M:
            return float(x_m), float(y_m)
    return None


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) < 10


def _two_numbers(value: object) -> tuple[int, int]:
    """Return a pair, such as a number of sales and their total; zeros if it is invalid."""
    match value:
        case [first, second]:
            return whole(first), whole(second)
    return 0, 0


def _parse_faults(value: object) -> dict[str, str]:
    """Return faults by device; old recordings may have a list."""
    faults = dict(enumerate(value, 1)) if isinstance(value, list) else _as_mapping(value)
    return {
        plain(name, NAME_LENGTH_MAX): plain(fault, LINE_LENGTH_MAX)
        for name, fault in islice(faults.items(), FAULTS_KEPT)
    }


def _as_mapping(value: object) -> Mapping[str, object]:
    """Return a table from telemetry, an empty one if it is missing."""
    return value if isinstance(value, dict) else {}
