"""An owner reads the earnings of their own seller, not those of strangers on the same broker."""

import pytest

from tangleway.dashboard.model import Owner, OwnSeller
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tests.support.dashboard.received import model_of, news


def sales(paid: int, **more: object) -> dict[str, object]:
    return {"today": [1, paid], "week": [1, paid], "places": {}, **more}


@pytest.fixture
def model():
    """A car park has the same name as a charging site, which has reported first."""
    return model_of(
        news(1, "mill", "seller", sales=sales(400_000)),
        news(1, "stranger", "seller", sales=sales(9_000_000)),
        news(1, "mill", "seller", topic="car_park", sales=sales(20_000, refunded=[0, 10_000])),
    )


def test_owners_earnings_leave_out_other_sellers_on_the_same_broker(model):
    model.owner = Owner((OwnSeller(name="mill", role="car_park"),))

    assert [line for line in summary(model) if line.startswith(("earned", "refunded"))] == [
        "earned    today 0.02 tokens in 1 sale, this week 0.02",
        "refunded  today 0.00 tokens, this week 0.01",
    ]
    assert status_of(model).earnings.sold_today == 20_000


def test_an_owners_sellers_are_added_up(model):
    model.owner = Owner(
        tuple(OwnSeller(name="mill", role=role) for role in ("charger", "car_park"))
    )

    assert status_of(model).earnings.sold_today == 420_000


def test_earnings_line_shows_the_number_of_sellers_if_no_owner_is_set(model):
    assert "earned    today 9.42 tokens in 3 sales, this week 9.42, by 3 sellers" in summary(model)
