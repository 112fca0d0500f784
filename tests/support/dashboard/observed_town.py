"""A small town in which a bit of everything happens, the same each time: what pictures show."""

import hashlib
from collections.abc import Iterator

from tangleway.dashboard.model import Model, advance, new_model, take
from tangleway.dashboard.observed import (
    AdvertSeen,
    AgentNews,
    MapPoint,
    Observation,
    ProcessChanged,
    Record,
    RecordsAccepted,
    StepBegan,
)
from tests.support.dashboard.received import (
    BEGIN_US,
    at,
    began,
    final,
    key,
    ledger_state,
    metrics,
    refused,
)

ROLES = {
    "anna": "vehicle",
    "ben": "vehicle",
    "carla": "vehicle",
    "dora": "vehicle",
    "mill-charger": "charger",
    "station-charger": "charger",
    "town-park": "car_park",
    "north-gate": "toll",
}
"""Who lives there."""

PLACES = (
    MapPoint("home", 0, 0),
    MapPoint("mill", 2_000, 900),
    MapPoint("station", 4_000, -1_200),
    MapPoint("north", 1_000, 3_000),
)
ROADS = (("home", "mill"), ("mill", "station"), ("home", "station"), ("mill", "north"))

STANDS = {
    "mill-charger": (2_000.0, 900.0),
    "station-charger": (4_000.0, -1_200.0),
    "town-park": (0.0, 0.0),
    "north-gate": (1_500.0, 1_950.0),
}
"""Where the sellers are. [m]"""

CHARGING, PARKING, TOLL, ASKING, BROKEN = (digit * 32 for digit in "3a5c7")
"""The dialogues."""

SOURCES = {"ledger": "tcp://10.0.0.7:5601", "broker": "10.0.0.7:1883"}
"""Where it is heard of."""

LOST_S = 72
"""When the node falls silent, where it does. [s]"""

NOW_S = 81
"""When the picture is taken. [s]"""


def town(*, is_lost: bool = False) -> Model:
    """Return what a viewer knows after a bit more than a minute.

    Args:
        is_lost: The node has fallen silent.
    """
    model = new_model(BEGIN_US, sources=SOURCES)
    for one in sorted(_received(), key=lambda one: one.at_us):
        if not is_lost or one.at_us < at(LOST_S) or isinstance(one, AgentNews):
            take(model, one)
    advance(model, at(NOW_S))
    return model


def _received() -> Iterator[Observation]:
    yield began(
        agents=tuple((role, name) for name, role in ROLES.items()),
        keys={key(name): name for name in ROLES},
        validators=("city", "auditor", "toll-road"),
        places=PLACES,
        roads=ROADS,
        gates=(MapPoint("north-gate", *STANDS["north-gate"]),),
    )
    yield StepBegan(at_us=at(0.5), text="under way")
    for name, position_m in STANDS.items():
        yield AdvertSeen(
            at_us=at(0.6), role=ROLES[name], agent=name, key=key(name), position_m=position_m
        )
    yield ledger_state(0.2, quorum=2, validators=("city", "auditor", "toll-road"), size=0)
    yield ProcessChanged(at_us=at(40), name="station-charger", state="died", text="signal SIGKILL")
    yield ProcessChanged(at_us=at(43), name="station-charger", state="ready", process_id=7)
    yield refused(50, 9_999)
    for second in range(1, NOW_S):
        yield from _ledger(second)
        yield from _agents(second)
    yield from _dialogues()


def _ledger(second: int) -> Iterator[Observation]:
    """Yield what the node tells in a second: two to four records, each on two earlier ones."""
    first, count = 3 * second, 2 + second % 3
    for number in range(first, first + count):
        at_us = at(second + 0.1 * (number - first))
        record = _record(number, at_us)
        yield RecordsAccepted(
            at_us=at_us, ledger_at_us=at_us, first=number, count=1, records=(record,)
        )
    names = ("city", "auditor") if second > 60 else ("city", "auditor", "toll-road")
    yield final(second + 0.5, max(1, first - 3), *names)
    yield metrics(
        second + 0.6,
        size=first + count,
        accepted_per_s=float(count),
        queue_records=second % 4,
        queue_lanes=1,
        batch_records=1.5,
        write_ms=2.2,
    )


def _record(number: int, at_us: int) -> Record:
    """Return one of the records: tolls, and the holds of those who charge and park."""
    payer, payee = (("carla", "north-gate"), ("anna", "mill-charger"), ("ben", "town-park"))[
        number % 3
    ]
    return Record(
        id=_id(number),
        position=number,
        kind="transfer" if payer == "carla" else "hold",
        issuer=key(payer),
        target=key(payee),
        amount=600_000 + 10_000 * (number % 7),
        parents=(_id(max(0, number - 2)), _id(max(0, number - 5))),
        sequence=number // 3,
        issued_at_us=at_us,
    )


def _id(number: int) -> str:
    """Return the id of a numbered record."""
    return hashlib.sha256(str(number).encode()).hexdigest()


def _agents(second: int) -> Iterator[Observation]:
    """Yield what the agents tell in a second."""
    part = second / NOW_S
    cars = {
        "anna": ("charging at mill-charger", STANDS["mill-charger"], 30 + part * 40),
        "ben": ("parking at town-park", STANDS["town-park"], 61.0),
        "carla": ("driving to station", (4_000 * part, -1_200 * part), 80 - part * 20),
        "dora": ("looking for a charger", (1_000.0, 450.0), 12.0),
    }
    for name, (doing, position_m, percent) in cars.items():
        yield _news(
            second + 0.2,
            name,
            "vehicle",
            doing=doing,
            position_m=position_m,
            speed_kmh=50.0 if name == "carla" else 0.0,
            charge_percent=percent,
            story_s=27_000 + 60 * second,
        )
    sellers: dict[str, dict[str, object]] = {
        "mill-charger": {"outlets": {"1": "busy", "2": "free"}, "power_w": {"1": 22_000}},
        "station-charger": {"outlets": {"1": "free"}, "power_w": {"1": 0}},
        "town-park": {"bays": {"b1": "ben"}, "bays_total": 4},
        "north-gate": {"paid": 3},
    }
    for name, more in sellers.items():
        if name != "station-charger" or not 40 <= second < 43:
            yield _news(second + 0.3, name, "seller", **more)


def _dialogues() -> Iterator[Observation]:
    """Yield how cars and sellers came to terms, or did not."""
    sides = ("anna", "mill-charger")
    for second, sender, number, name, price in (
        (5, 0, 0, "cfp", None),
        (5.3, 1, 0, "propose", 420_000),
        (6, 0, 1, "counter", 360_000),
        (6.4, 1, 1, "propose", 380_000),
        (7, 0, 2, "accept", 380_000),
    ):
        prices = {} if price is None else {"prices": {"energy": price}}
        body = {"service": "charge", **prices}
        yield _said(second, sides, sender, CHARGING, number=number, performative=name, body=body)
    session = {"service": "charge", "unit": "Wh", "slice": 380_000, "counters": 1}
    yield _session(8, sides, CHARGING, "confirmed", **session)
    more = {"quantity": 3_100, "billed": 1_178_000, "vouched": 1_140_000}
    yield _session(79, sides, CHARGING, "delivering", **session, **more)
    parked = {"service": "park", "unit": "s", "quantity": 2_400, "billed": 800_000}
    yield _session(78, ("ben", "town-park"), PARKING, "delivering", **parked)
    paid = {"unit": "passage", "quantity": 1, "billed": 600_000, "paid": 600_000, "ended": True}
    yield _session(30, ("carla", "north-gate"), TOLL, "settled", service="toll", **paid)
    yield _session(77, ("dora", "station-charger"), ASKING, "called", service="charge")
    why = {"reason": "the station lost its power", "ended": True}
    yield _session(41, ("dora", "station-charger"), BROKEN, "failed", service="charge", **why)


def _news(second: float, agent: str, kind: str, /, **fields: object) -> AgentNews:
    """Return what an agent tells."""
    return AgentNews(at_us=at(second), role=ROLES[agent], agent=agent, kind=kind, fields=fields)


def _session(
    second: float, sides: tuple[str, str], dialogue: str, state: str, /, **fields: object
) -> AgentNews:
    """Return what a buyer tells of its dialogue."""
    reported = {"dialogue": dialogue, "role": "buyer", "partner": key(sides[1]), "state": state}
    return _news(second, sides[0], "session", **reported, **fields)


def _said(
    second: float, sides: tuple[str, str], sender: int, dialogue: str, /, **fields: object
) -> AgentNews:
    """Return what a side tells of a message that it has sent."""
    reported = {
        "dialogue": dialogue,
        "role": ("buyer", "seller")[sender],
        "partner": key(sides[1 - sender]),
        "way": "sent",
        "at_us": at(second),
    }
    return _news(second, sides[sender], "said", **reported, **fields)
