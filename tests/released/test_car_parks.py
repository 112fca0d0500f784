"""Each car that a released car park and its kiosk have saved can leave after an upgrade."""

from base64 import b64decode

import msgspec
import pytest

from parking_agent import PARKED_NOTE
from parking_agent.parking_by_hand import ParkingByHand
from tests.released.car_parks import Square, open_square
from tests.released.debts import until
from tests.released.releases import recorded
from tests.released.sampling import sampled
from tests.released.stored_town import town_of
from tests.support.patience import beside
from tests.support.town.town import GRANT, Town

LEFT = recorded("car_parks")
"""Recorded by `car_parks.py` with each release."""

LISTED = {"in doubt", "presumed gone", "said left, claimed", "slipped in, with cameras"}
"""The cases that leave something for staff to check."""

LISTED_BY_RELEASE = {
    f"said left, counted at {release}"
    for release in (
        "c509a979",
        "38c4e5b8",
        "db993cd4",
        "105a37eb",
        "53238072",
        "24a4a97c",
        "a54fc366",
        "00e2073c",
        "ed52550f",
        "44cc46f3",
    )
}
"""These releases have themselves saved an entry for staff."""


def saved_stays(name: str) -> list[dict]:
    notes = LEFT[name]["journals"]["square"]["notes"]
    values = (value for key, value in notes.items() if key.startswith(PARKED_NOTE))
    return [msgspec.msgpack.decode(b64decode(value)) for value in values]


async def asks_for_the_exit(square: Square) -> None:
    """Do what Anna's page offers."""
    kiosk, card, sale = square.kiosk, square.cards["anna"], await square.sale("anna")
    if sale is None:
        await kiosk.begin("out", card, await kiosk.lost_ticket("square"))
        return

    await kiosk.retract_exit_report(sale)
    if (shown := await kiosk.way_out(await square.sale("anna"))) is not None:
        await kiosk.begin("out", card, shown)
    else:
        assert await kiosk.open_again(await square.sale("anna"))


@pytest.mark.parametrize("name", sampled(LEFT))
async def test_car_parked_under_an_old_release_can_leave_after_an_upgrade(name: str) -> None:
    town = await town_of(LEFT[name], Town(speed=1.0), outage_s=5)
    async with town.playing(step_s=0.1), open_square(town, has_cameras="cameras" in name) as square:
        square.cards = LEFT[name]["cards"]
        for saved in saved_stays(name):
            if saved["is_in"]:
                parked = square.trade._stays.find(saved["stay"])
                assert (parked.bay, parked.since_us) == (saved["bay"], saved["since_us"])
                assert parked.paid >= saved["paid"]
        is_listed = name.rpartition(" at ")[0] in LISTED or name in LISTED_BY_RELEASE
        assert bool(ParkingByHand(square.trade).to_check) is is_listed

        await square.sleep(30)
        async with beside(square.drives("anna", "exit")) as driving:
            await square.sleep(30)
            if not driving.done():
                await asks_for_the_exit(square)
            await driving
        await until(town, lambda: not square.kiosk._live)

        paid = [GRANT - await square.at.cards.balance(card) for card in square.cards.values()]
        assert sum(paid) == town.balance("square") - GRANT > 0
