"""One purchase with a prepaid card, in one call."""

import datetime as dt
import os
from pathlib import Path

from tangleway.basics.quiet_log import log_quietly
from tangleway.buying import read_card
from tangleway.scripting.bought import Bought as Bought
from tangleway.scripting.calling import run_blocking
from tangleway.scripting.checkout import Watch, folder_of, positive_quantity
from tangleway.scripting.vehicle import Vehicle
from vehicle_agent.real import CarBuyer, CarSettings, RealCar


def buy(
    seller: str,
    *,
    card: str | os.PathLike[str],
    at_most: str | float | None = None,
    energy: str | None = None,
    ready_by: str | dt.time | dt.datetime | None = None,
    time: str | None = None,
    outlet: str = "",
    bay: str = "",
    item: str = "",
    vehicle_class: str = "car",
    is_my_car: bool = False,
    watch: Watch | None = None,
    until: Watch | None = None,
) -> Bought:
    """Buy a charge, parking, a crossing or an item. After a crash, the same call continues.

    Args:
        seller: The seller's name.
        card: The card file that pays.
        at_most: The most to pay, such as "6"; None for what the card holds, or for 5 tokens if
            everything is paid at once.
        energy: Such as "10 kWh"; None until the car is full.
        ready_by: Such as "07:00", to wait for low prices; None to charge at once.
        time: How long to park, such as "2 h".
        outlet: Where the car is; empty lets the seller choose. The same holds for `bay`.
        item: What a shop must sell; empty for whatever it sells.
        vehicle_class: For tolls.
        is_my_car: Whether to pay for a car that was there before the call.
        watch: Is called with the progress of a charging or parking session.
        until: Ends a session when it returns true for the progress. Without it, parking
            ends after its `time`.

    Raises:
        InputError: An argument or the card is invalid.
        RefusedError: Nothing was bought: no offer was within the limit, or nothing was delivered.
        UnavailableError: The seller or the node is offline.
    """
    return run_blocking(
        buy_async(
            seller,
            card=card,
            at_most=at_most,
            energy=energy,
            ready_by=ready_by,
            time=time,
            outlet=outlet,
            bay=bay,
            item=item,
            vehicle_class=vehicle_class,
            is_my_car=is_my_car,
            watch=watch,
            until=until,
        )
    )


async def buy_async(
    seller: str,
    *,
    card: str | os.PathLike[str],
    at_most: str | float | None = None,
    energy: str | None = None,
    ready_by: str | dt.time | dt.datetime | None = None,
    time: str | None = None,
    outlet: str = "",
    bay: str = "",
    item: str = "",
    vehicle_class: str = "car",
    is_my_car: bool = False,
    watch: Watch | None = None,
    until: Watch | None = None,
) -> Bought:
    """Buy in the caller's event loop; see `buy`. Cancelling ends a charge, and pays for it."""
    log_quietly()
    paid_by = read_card(Path(card))
    positive_quantity(energy, "wh", option="energy")  # Mistakes need no node.
    positive_quantity(time, "s", option="time")

    # This car is not `running`: it has no spending limits, and does nothing by itself.
    settings = CarSettings(card=str(card), vehicle_class=vehicle_class)
    async with CarBuyer.open(paid_by, folder=folder_of(paid_by)) as buyer:
        return await Vehicle(RealCar(settings, buyer, report=buyer.runtime.log.info)).buy(
            seller,
            at_most=at_most,
            energy=energy,
            ready_by=ready_by,
            time=time,
            outlet=outlet,
            bay=bay,
            item=item,
            is_my_car=is_my_car,
            watch=watch,
            until=until,
        )
