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
def test_what_a_car_would_still_sell(delivered_wh, fed_wh, spare_wh):
    assert OFFER.spare_wh(delivered_wh, fed_wh) == spare_wh


def test_a_car_is_paid_for_its_energy_and_buys_it_back_with_the_losses():
    assert (OFFER.amount(4_000), OFFER.needed_wh(4_000)) == (1_200_000, 7_000)
