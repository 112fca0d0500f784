"""The buyers besides a car on a trip, as programs that take the place of an `Outlet`'s car.

Each ends by itself when it has nothing more to buy.
"""

from unittest import mock

from tangleway.buying import CardBuyer, PurchaseOrder
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.kiosk import Kiosk
from tangleway.runtime import BuyerSessions
from tests.support.patience import beside
from tests.support.town.home_car import CarData
from vehicle_agent import VehicleSettings
from vehicle_agent.drivers import CarDataOptions, CarValue
from vehicle_agent.real import home_charging_agent
from vehicle_agent.real.charge_request import HomeChargeRequest

MONEY = 5_000_000
"""What each buyer may spend. [base units]"""

START_S = 10.0
"""When a buyer begins: its car is plugged in by then. [s]"""

HOME_LIFE_S = 700.0
"""How long the home car's agent runs. [s]"""


async def command(outlet, _settings, runtime):
    """Buy as `tangleway buy` does."""
    async with BuyerSessions.open(runtime) as sessions:
        buyer = CardBuyer(runtime, sessions)
        order = PurchaseOrder(seller="site", place="odd", energy_wh=outlet.wanted_wh)
        await buyer.interrupted_visit(order)
        visit = buyer.new_visit(order)
        purchase = await buyer.buy(await buyer.ask_for(visit), visit=visit)
        while purchase is not None:
            await purchase.result()
            purchase = await buyer.buy_rest(visit)


async def kiosk(_outlet, _settings, runtime):
    """Buy for a visitor with a prepaid card."""
    cards = PrepaidCards(runtime.journal, secret=b"s" * 32)
    async with (
        BuyerSessions.open(runtime) as sessions,
        Kiosk.open(CardBuyer(runtime, sessions), cards, sellers=("site",), up_to=MONEY) as desk,
    ):
        card = await cards.find(await cards.issue(MONEY))
        live = await desk.begin("sale", card, await desk.quote("site", "odd"))
        await live.is_over.wait()


async def home_car(outlet, settings, runtime, *, misses_drive=False):
    """Buy for a car that reports whether it charges, and whether it is plugged in.

    Args:
        misses_drive: Whether its data still says that it is plugged in after it has left.
    """
    data = CarData(runtime.clock, plugged=1, charging=0)
    topics = CarDataOptions(plugged="p", charging="c", charge="s")
    charge_request = HomeChargeRequest(
        seller="site", outlet="odd", at_most=MONEY, by="07:00", data=topics
    )
    at_home = VehicleSettings(
        name="car",
        network=settings.network,
        key_file="unused",
        ledger=settings.ledger,
        wish=charge_request,
    )
    with mock.patch.object(home_charging_agent, "MqttCar", return_value=data):
        agent = home_charging_agent.HomeChargingAgent(at_home, runtime)

    async with beside(agent.run()):
        for _ in range(int(HOME_LIFE_S) // 2):
            before_wh = outlet.delivered_wh
            await runtime.clock.sleep(2)
            is_there = outlet.left_wh is None
            charges = is_there and outlet.delivered_wh > before_wh
            plugged = is_there or misses_drive
            if (plugged, charges) != (data.last(CarValue.PLUGGED), data.last(CarValue.CHARGING)):
                data.say(plugged=plugged, charging=charges)


def agent_type(buy, outlet):
    """Return the class of an agent that runs one of the functions above."""

    class Buyer:
        def __init__(self, settings, runtime):
            self._settings, self._runtime = settings, runtime

        async def run(self):
            await self._runtime.clock.sleep(START_S)
            await buy(outlet, self._settings, self._runtime)

    return Buyer
