"""A small city for the map, and a charge."""

from tangleway.dashboard.model import Model, take
from tangleway.dashboard.observed import AdvertSeen, AgentNews, MapPoint
from tests.support.dashboard.received import at, began, key, model_of, news, said, session

PLACES = (MapPoint("west", -3000, 0), MapPoint("centre", 0, 0), MapPoint("north", 0, 4000))
"""A corner with a gate on its way to the north."""


AGREED_SESSION = (
    began(),
    said(1, "cfp", 0, service="charge", energy_wh=5_000),
    said(1.1, "propose", 0, agent="berta", prices={"energy": 420_000}),
    said(1.2, "counter", 1, prices={"energy": 360_000}),
    said(1.3, "propose", 1, agent="berta", prices={"energy": 380_000}),
    session(2, "confirmed"),
    session(3, "delivering", unit="Wh", quantity=1_000, billed=380_000, vouched=380_000),
    session(4, "settled", unit="Wh", quantity=5_000, paid=1_900_000, ended=True),
)
"""What is heard of a charge."""


def advert(name: str, role: str, position_m: tuple[float, float]) -> AdvertSeen:
    """Return a seller's offer."""
    return AdvertSeen(at_us=at(0), role=role, agent=name, key=key(name), position_m=position_m)


def town(**places: tuple[float, float]) -> Model:
    """Return a small town with a charger, a car park, a gate, and cars at the places named."""
    model = model_of(
        began(
            agents=(),
            places=PLACES,
            roads=(("west", "centre"), ("centre", "north")),
            gates=(MapPoint("north-gate", 0, 2000),),
        ),
        advert("fast", "charger", (0, 0)),
        advert("park", "car_park", (0, 0)),
        advert("north-gate", "toll", (0, 4000)),
        news(0, "fast", "seller", outlets={"1": "free", "2": "charging"}, power_w={"2": 50_000}),
        news(0, "park", "seller", topic="car_park", bays_total=12, bays={"7": "occupied"}),
    )
    for name, position_m in places.items():
        take(model, driving(0, name, position_m))
    return model


def driving(second: float, name: str, position_m: tuple[float, float]) -> AgentNews:
    """Return a car's word."""
    reported = {"doing": "driving to north", "speed_kmh": 50, "position_m": list(position_m)}
    return news(second, name, "vehicle", topic="vehicle", **reported)
