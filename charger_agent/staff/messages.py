"""The commands and replies on a charging site's operator socket, one line of JSON each."""

import datetime as dt
import math
from enum import StrEnum
from pathlib import Path
from typing import Any, Self

import msgspec

from ledger_core import Currency
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.alerts.alert import Alert, Level
from tangleway.alerts.problem import GENERAL, Severity
from tangleway.alerts.staff_link import SeenBadge
from tangleway.runtime import PeerUnreachableError, ask_agent
from tangleway.runtime.runner_link import runner_alerts, site_socket as site_socket

MINUTE_US = S_PER_MINUTE * US_PER_S

QUARTER_US = 15 * MINUTE_US

TEXT_LENGTH_MAX = 500
"""Maximum length of each text in a command, because commands are stored. [characters]"""

REPLY_TIMEOUT_S = 60.0
"""How long a client waits for the site: longer than a station may take to answer. [s]"""


class SiteCommand(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A command of the staff.

    Raises:
        ValueError: A text is too long.
    """

    verb: str
    """The name of the command, as in `tangleway site VERB`."""
    target: str = ""
    """The outlet, station or receipt."""
    amount: str = ""
    """A sum of money as it was typed; the site reads it in its own currency."""
    total: int | None = None
    """For `refund`: the sum on the receipt, if the sender has found it. [base units]"""
    kiosk: str = ""
    """For `refund`: the socket of the kiosk that has taken a bank card, if the sender knows it."""
    hard: bool = False
    """Whether `reset` restarts the station's hardware, too."""
    by: str = ""
    """The name of the person who gives the command."""
    reason: str = ""

    def __post_init__(self) -> None:
        if max(map(len, (self.target, self.amount, self.by, self.reason))) > TEXT_LENGTH_MAX:
            raise ValueError(f"a text has more than {TEXT_LENGTH_MAX} characters: shorten it")


class SiteReply(msgspec.Struct, frozen=True, kw_only=True):
    """The site's answer to a command."""

    text: str
    """What happened, or why nothing was done, in one sentence."""
    exit_code: int = 0
    """0 if the command was carried out, otherwise the exit code of the error."""
    facts: dict[str, Any] = {}
    """The result as data, for programs."""


class OutletCondition(StrEnum):
    """The state of an outlet, as staff see it."""

    FREE = "free"
    PLUGGED = "plugged"
    """A cable is in, and nobody pays for it."""
    RESERVED = "reserved"
    WAITING = "waiting"
    """A driver has paid, and the car gets no power."""
    CHARGING = "charging"
    CAR_IDLE = "resting"
    """The car has charged and could go on, but takes no power."""
    FAULTED = "faulted"
    OFFLINE = "offline"
    CLOSED = "closed"
    """Staff have taken the outlet out of service."""

    @property
    def is_up(self) -> bool:
        """Whether the outlet works."""
        return self not in {self.FAULTED, self.OFFLINE, self.CLOSED}


class OutletView(msgspec.Struct, frozen=True, kw_only=True):
    """One outlet, and its sale."""

    name: str
    station: str = ""
    """The OCPP station's name; empty for other devices."""
    connector: int = 0
    state: OutletCondition
    since_us: int = 0
    """Since when it has this state; 0 if unknown. [µs since 1970]"""
    is_closed: bool = False
    """Whether staff have closed it, even if its last sale still runs."""
    power_w: int = 0
    is_power_estimated: bool = False
    """Whether the power is calculated from the register, because the device measures none."""
    is_power_unknown: bool = False
    """Whether its device cannot be read, so that power may flow although `power_w` is 0."""
    energy_wh: int = 0
    cost: int = 0
    """[base units]"""
    who: str = ""
    why: str = ""
    """Why the car gets no more power, or the outlet does not work."""
    limited_by: str = ""
    """The limit that binds its car: `site`, `circuit`, `phase`, `building`, a silent `meter`,
    `operator`, `booked`, `control`, `station`, an `unconfirmed` limit, or the `car`."""
    reserved_w: int | None = None
    """The power that is kept for it beyond what it draws; None if that is unknown. [W]"""
    receipt: str = ""
    """The number of the running sale's receipt."""
    last_receipt: str = ""
    """The number of the receipt of the latest sale that has ended."""
    failure: str = ""
    """The code of the plugged-in car's last attempt, if that has failed."""
    starts_at_us: int = 0
    """The planned start of a waiting car; 0 if there is none. [µs since 1970]"""
    ready_by_us: int = 0
    """The car's departure time; 0 if it has none. [µs since 1970]"""
    expected_wh: int = 0
    """The requested energy; 0 if it is unknown. [Wh]"""
    mark: str = ""
    """If its sale is marked: the gap, and what has been billed since."""


class SiteEventKind(StrEnum):
    """What an event records, and what its `code` is."""

    STATE = "state"
    """An outlet has changed to an `OutletCondition`."""
    ATTEMPT = "attempt"
    """A driver has tried to charge: `STARTED`, or the reason for the failure."""
    SALE = "sale"
    """A sale has ended, with the final state of its dialogue."""
    UNSOLD = "unsold"
    """An outlet has delivered energy without a sale, with the id of its transaction, if any."""
    COMMAND = "command"
    """Staff have given a command, with its verb."""
    ALERT = "alert"
    """An alert was sent to `notify`: `open` or `ended`; `unsent` if its notification has failed."""
    RUN = "run"
    """The site's process has run, from `at_us` to `until_us`."""


STARTED = "started"
"""The code of an attempt after which energy has flowed."""


class SiteEvent(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Something that has happened at a site."""

    at_us: int
    """[µs since 1970]"""
    kind: SiteEventKind
    code: str = ""
    outlet: str = ""
    text: str = ""
    """The reason for a state or an end, or a command's outcome."""
    who: str = ""
    """The payer, or the person who gave a command."""
    user: int | None = None
    """The number of the system account that sent a command."""
    target: str = ""
    """What a command names, or what an alert is about."""
    reason: str = ""
    """The reason that was given for a command, how a sale ended, or an alert's kind."""
    receipt: str = ""
    """A sale's id, hexadecimal; its first digits are the receipt's number."""
    energy_wh: int = 0
    cost: int = 0
    """[base units]"""
    until_us: int = 0
    """The end of a run, or of the time in which a row shows a sale's end. [µs since 1970]"""


class SiteAlert(msgspec.Struct, frozen=True, kw_only=True):
    """An `Alert` in the reply to `show`."""

    about: tuple[str, ...]
    """The outlets with this problem, or a part of the site such as `kiosk`."""
    text: str
    since_us: int
    """[µs since 1970]"""
    kind: str = GENERAL
    """Its code in the catalogue of alerts."""
    severity: Severity = Severity.URGENT
    remedy: str = ""
    """The end of `text`; empty if a device or another program has worded that."""

    @classmethod
    def of(cls, alert: Alert) -> Self:
        """Return an alert in the form of the reply."""
        return cls(
            about=tuple(alert.about.split(", ")),
            text=alert.problem,
            since_us=alert.at_us,
            kind=alert.kind,
            severity=alert.severity,
            remedy=alert.action,
        )

    def as_alert(self) -> Alert:
        """Return the alert that the reply has carried."""
        return Alert(
            about=", ".join(self.about),
            problem=self.text,
            level=Level.ERROR if self.severity is Severity.URGENT else Level.WARN,
            at_us=self.since_us,
            kind=self.kind,
            action=self.remedy,
            is_warning=self.severity is Severity.WARNING,
        )

    @property
    def sentence(self) -> str:
        """The problem, after what it is about."""
        return self.as_alert().text


class SiteView(msgspec.Struct, frozen=True, kw_only=True):
    """The facts in the reply to `show`."""

    schema: str = "tangleway.site/1"
    name: str
    as_of_us: int
    """[µs since 1970]"""
    currency: str = ""
    """The code of the network's currency; empty for tokens."""
    power_w: int = 0
    capacity_w: int = 0
    """The power that the site may draw now. [W]"""
    building_w: int | None = None
    """The building's own load, negative for a surplus; None without a working meter. [W]"""
    peak_w: int | None = None
    """The most that cars and building have drawn together since midnight. [W]"""
    limit_w: int | None = None
    """The most that cars and building may draw together. [W]"""
    limit_source: str = ""
    """What sets that limit: `connection`, `operator`, `booked`, or a silent `meter`."""
    kwh_price: int | None = None
    """The public price of a kWh now, without a surcharge for load. [base units]"""
    sold_today: int = 0
    """Today's sales, less today's refunds. [base units]"""
    sales_today: int | None = None
    """The number of today's sales."""
    is_kiosk_up: bool | None = None
    """None if the site knows no kiosk."""
    outlets: tuple[OutletView, ...] = ()
    alerts: tuple[SiteAlert, ...] = ()
    warnings: tuple[SiteAlert, ...] = ()
    """Lasting facts that need no action today."""
    unknown_badges: tuple[SeenBadge, ...] = ()
    member_problems: tuple[str, ...] = ()
    """A sentence for each row of the members' file that cannot be used."""
    events: tuple[SiteEvent, ...] = ()
    """The latest events of the outlet or receipt that was named, or of the site; oldest first."""
    refunded: int = 0
    """What staff have refunded for the receipt that was named, even if the ledger does not have it
    yet. [base units]"""

    @property
    def reserved_w(self) -> int:
        """The power that is kept for outlets, but not drawn. [W]"""
        return sum(each.reserved_w or 0 for each in self.outlets)

    @property
    def price_text(self) -> str:
        """The price now, such as `0.42 €/kWh`; empty if it is unknown."""
        currency = Currency(self.currency or None)
        return "" if self.kwh_price is None else currency.format_price(self.kwh_price, per="/kWh")


class SiteMinute(msgspec.Struct, array_like=True):
    """A minute in which the site was running. Powers are means, except for the peak. [W]"""

    start_us: int
    """[µs since 1970]"""
    cars_w: int = 0
    building_w: int = 0
    limit_w: int = 0
    """The highest `SiteView.limit_w`, so that a change of the limit looks like no overload."""
    limit_source: str = ""
    peak_w: int = 0
    """The most that cars and building have drawn together."""

    @property
    def total_w(self) -> int:
        """What cars and building draw together; negative for an export. [W]"""
        return self.cars_w + self.building_w


class SiteQuarter(msgspec.Struct, kw_only=True):
    """A quarter hour in which the site was running."""

    start_us: int
    """[µs since 1970]"""
    observed_s: float = 0.0
    """How long the site was running."""
    cars_wh: float = 0.0
    """The metered energy. Energy from a downtime counts when the site learns of it."""
    cars_w: float = 0.0
    """The outlets' mean power."""
    building_w: float | None = None
    """The building's mean load; None without a working meter."""
    limit_w: int = 0
    """The lowest `SiteView.limit_w`."""
    limit_source: str = ""
    kwh_price: int = 0
    """[base units]"""
    running_wh: int = 0
    """The energy of unfinished sales that was counted by the end, so that it counts only once."""

    def minutes(self, now_us: int) -> list[SiteMinute]:
        """Return its means as minutes, for the times of which no minutes were recorded."""
        cars_w = round(self.cars_w)
        building_w = round(self.building_w or 0)
        values = (cars_w, building_w, self.limit_w, self.limit_source, cars_w + building_w)
        starts_us = range(self.start_us, min(self.start_us + QUARTER_US, now_us + 1), MINUTE_US)
        observed = math.ceil(self.observed_s / S_PER_MINUTE) or len(starts_us)
        return [SiteMinute(start_us, *values) for start_us in starts_us[-observed:]]


class SiteHistory(msgspec.Struct, frozen=True, kw_only=True):
    """The facts in the reply to `history`. Money is in base units."""

    as_of_us: int
    """[µs since 1970]"""
    quarters: tuple[SiteQuarter, ...] = ()
    """The last 24 hours, oldest first."""
    minutes: tuple[SiteMinute, ...] = ()
    """The same time in more detail."""
    coming_prices: tuple[int, ...] = ()
    """The price of a kWh in each quarter hour, starting with the current one."""
    planned_w: tuple[int, ...] = ()
    """The cars' planned power in the same quarter hours; empty unless a car is waiting."""
    energy_today_wh: int = 0
    peak_today_w: int = 0
    """The highest mean power of cars and building in one of today's quarter hours."""
    solar_today_percent: int | None = None
    """The share of today's energy that came from the roof; None unless the site follows its
    surplus, and a car has charged."""
    first_tries: int = 0
    """Today's attempts, except those that repeat a failed one."""
    started_at_first_try: int = 0
    revenue: dict[dt.date, int] = {}
    """The sales of each of the last seven days, before refunds."""
    sales: tuple[SiteEvent, ...] = ()
    """Today's sales, oldest first."""


def ask_site(socket: Path, command: SiteCommand, *, within_s: float = REPLY_TIMEOUT_S) -> SiteReply:
    """Send a command to a running site, and return its reply.

    Raises:
        PeerUnreachableError: The site does not run, or this user may not control it.
    """
    question = msgspec.json.encode(command)
    try:
        answer = ask_agent(socket, question, within_s=within_s, otherwise="check its log")
    except PeerUnreachableError as error:
        if causes := [each.text for each in runner_alerts(socket)]:
            raise PeerUnreachableError(f"the site is not open; {'; '.join(causes)}") from error
        raise
    return msgspec.json.decode(answer, type=SiteReply)
