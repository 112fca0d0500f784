"""A car's offer of its energy to the charger at its place."""

from ledger_core.units import WH_PER_KWH
from tangleway.buying import Visit
from tangleway.negotiation import SERVICES, Service, SpareEnergy
from tangleway.runtime import Advert, Runtime
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.sellers import SEEK_S
from vehicle_agent.simulated.needs import Charge

NO_BUYER = (
    "no charger at its place buys energy, so it only charges: drive to one that has your own"
    " control function and simulated outlets"
)
KEEPS_ALL = "it sells nothing, because its charge stays below keeps_percent: lower that"
LOSS = "it has earned less than the replaced energy costs: raise sells.price"


class EnergySales:
    """Finds a buyer for a charge with `sells`, and warns if the car was worse off."""

    def __init__(self, runtime: Runtime, car: Car) -> None:
        self._discovery = runtime.discovery
        self._car = car
        self._step_without_buyer: Charge | None = None

    async def buyers(self, step: Charge, visit: Visit) -> frozenset[bytes]:
        """Return the keys of the sites to sell to. A drive would change what the car can spare."""
        car = self._car
        sells = step.sells
        if not sells or _sold_wh(visit) >= sells.energy_wh:
            return frozenset()
        if earlier := frozenset(each.partner for each in visit.agreements if each.sells):
            return earlier

        def suits(advert: Advert) -> bool:
            is_here = car.roads.nearest(advert.position_m) == car.place
            is_allowed = step.seller in {None, advert.agent}
            return is_here and is_allowed and advert.details.get("buys_energy") is True

        role = SERVICES[Service.CHARGE].seller
        here_m = car.roads.position_m(car.place)
        adverts = await self._discovery.find_near(
            role, SEEK_S, centre_m=here_m, radius_m=step.within_m, count=1, suits=suits
        )
        self._step_without_buyer = None if adverts else step
        return frozenset(each.public_key for each in adverts)

    def offer(self, step: Charge, visit: Visit, *, wanted_wh: int) -> SpareEnergy:
        """Return what is left of a step's offer; `wanted_wh` is negative above its target."""
        assert step.sells, "it has a buyer"
        battery = self._car.battery
        sells = step.sells
        above_wh = battery.energy_wh - round(battery.model.capacity_wh * sells.keeps_percent / 100)
        if above_wh + max(0, wanted_wh) <= 0:
            self._car.alerts["sells"] = KEEPS_ALL
        return SpareEnergy(
            price=sells.price,
            energy_wh=sells.energy_wh - _sold_wh(visit),
            wanted_wh=max(0, wanted_wh),
            above_wh=above_wh,
            round_trip_permille=round(10 * sells.round_trip_percent),
            surplus_wh=max(0, -wanted_wh),
        )

    def warn_of_missing_buyer(self, step: Charge) -> None:
        """Raise an alert if a charge took place without a buyer. A skipped one has its reason."""
        if step is self._step_without_buyer:
            self._car.alerts["sells"] = NO_BUYER

    def review(self, visit: Visit) -> None:
        """Raise an alert if selling has cost the car money."""
        for each in visit.agreements:
            if each.sells and (bought_wh := each.bill.usage.energy_wh) >= WH_PER_KWH:
                paid = each.earned or each.bill.total  # The rest of an advance is refunded.
                cost = paid * each.lost_wh // bought_wh
                if each.fed_amount < cost:
                    self._car.alerts["sells"] = LOSS


def ordered_wh(offer: SpareEnergy) -> int:
    """Return the order of a car that sells: it must have room left until all is sold. [Wh]"""
    return max(offer.needed_wh(offer.energy_wh), min(WH_PER_KWH, offer.lost_wh(offer.energy_wh)))


def _sold_wh(visit: Visit) -> int:
    return sum(each.fed_wh for each in visit.agreements)
