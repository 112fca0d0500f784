"""A car sells no more than it has offered, and nothing of its reserve."""

import pytest

from tangleway.negotiation import SpareEnergy

OFFER = SpareEnergy(
    price=300_000, energy_wh=6_000, wanted_wh=2_000, above_wh=5_000, round_trip_permille=800
)


@pytest.mark.parametrize(
    ("delivered_wh", "fed_wh", "spare_wh"),
    [(0, 0, 4_000), (0, 3_000, 1_000), (0, 4_400, 0), (1_000, 4_000, 800), (9_000, 4_000, 2_000)],
)
def test_energy_for_sale_is_limited_by_the_offer_and_the_battery_reserve(
    delivered_wh, fed_wh, spare_wh
):
    assert OFFER.spare_wh(delivered_wh, fed_wh) == spare_wh


def test_car_that_sells_energy_earns_its_price_and_must_buy_it_back_plus_losses():
    assert (OFFER.amount(4_000), OFFER.needed_wh(4_000)) == (1_200_000, 7_000)
