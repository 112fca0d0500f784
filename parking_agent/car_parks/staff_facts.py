"""What staff see of a car park's cars: what each one owes, and whether it has paid."""

from collections.abc import Sequence

from msgspec.structs import replace

from parking_agent.car_parks.billing import StayBilling
from parking_agent.car_parks.parking_site import ParkingSite
from parking_agent.car_parks.staff_list import ToCheck
from parking_agent.car_parks.stays import ParkedCar
from parking_agent.gate_view import CarView, CheckView, ParkedCarState
from parking_agent.plates import Plate
from tangleway.alerts.kinds.barriers import CARS_TO_CHECK, UNEXPLAINED_CARS
from tangleway.alerts.problem import Problem


def car_views(site: ParkingSite, billing: StayBilling) -> list[CarView]:
    """Return the cars inside."""
    views = []
    for parked in site.cars:
        owed = billing.owed(parked)
        paid = parked.paid + _vouched(site, parked)
        views.append(
            CarView(
                bay=parked.bay,
                session=parked.stay.hex(),
                since_us=parked.since_us,
                card=parked.card.strip(),
                owed=owed,
                paid=paid,
                state=_state(site, parked, owed=owed),
            )
        )
    return views


def check_views(site: ParkingSite, billing: StayBilling) -> list[CheckView]:
    """Return the list for staff, with the debt of each car in it."""
    if not (lines := site.to_check):
        return []
    cars = {each.stay.hex(): each for each in (*site.cars, *site.stays.unconfirmed_departures)}
    views = []
    for line in lines:
        view = CheckView(at_us=line.at_us, text=line.text, bay=line.bay, session=line.session)
        if parked := cars.get(line.session):
            owed = billing.owed(parked)
            view = replace(view, owed=owed, card=parked.card.strip(), since_us=parked.since_us)
        views.append(view)
    return views


def list_problems(lines: Sequence[ToCheck]) -> list[Problem]:
    """Return the alert about the listed cars, and the warning about the lines without a car."""
    problems = []
    if named := sum(bool(each.session) for each in lines):
        problems.append(CARS_TO_CHECK(cars="1 car needs" if named == 1 else f"{named} cars need"))
    if unknown := sum(not (each.session or each.is_reminder) for each in lines):
        cars = "1 car has" if unknown == 1 else f"{unknown} cars have"
        problems.append(UNEXPLAINED_CARS(cars=cars))
    return problems


def sessions_with_plate(site: ParkingSite, typed: str) -> list[str]:
    """Return the ids of the stays whose plates are the typed one, or else resemble it."""
    key = site.ports.secret
    cars = site.stays.with_plate(Plate.of_text(typed, key=key)) if key else []
    return [each.stay.hex() for each in cars if not each.is_out or each.needs_confirmation]


def _vouched(site: ParkingSite, parked: ParkedCar) -> int:
    """Return what a car has signed for in its open agreement. [base units]"""
    visit = site.sales.get(parked.billed_in).visit
    if visit is None or visit.memory is None:
        return 0
    return visit.memory.vouched_amount


def _state(site: ParkingSite, parked: ParkedCar, *, owed: int) -> ParkedCarState:
    if parked.waits_at_exit:
        return ParkedCarState.AT_EXIT
    if parked.is_leaving:
        return ParkedCarState.MAY_LEAVE
    if site.sales.has_bill(parked):
        return ParkedCarState.PAYING
    if owed:
        return ParkedCarState.UNPAID
    return ParkedCarState.PAID if parked.paid else ParkedCarState.NOTHING_DUE
