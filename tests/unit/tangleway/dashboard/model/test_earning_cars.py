"""The dashboard shows a car's income under the car's name, and never deducts it from a bill."""

from tangleway.dashboard.model import advance, purchase_step_words, stage, take
from tangleway.dashboard.model.purchase_steps import selling_words
from tangleway.dashboard.observed import AdvertSeen
from tests.support.dashboard.received import at, began, key, model_of, news, said, session

SOLD = {"unit": "Wh", "sold_wh": 5_000, "lost_wh": 5_882, "earned": 2_600_000}


def test_income_of_a_car_that_sells_energy_is_not_deducted_from_its_bill():
    site = {"outlets": {"1": "occupied"}, "power_w": {"1": 0}, "fed_w": {"1": 11_000}}
    model = model_of(
        began(),
        said(1, "cfp", 0, service="charge", energy_wh=8_882, wanted_wh=3_000, offered_wh=5_000),
        session(2, "delivering", place="1", **SOLD),
        session(2, "delivering", by="berta", place="1", **SOLD),
        news(2, "berta", "seller", **site),
    )
    advance(model, at(4))
    [shown] = model.sessions.values()

    assert (stage(shown), shown.wanted) == ("selling", 3_000)
    assert selling_words(shown) == "sells 11 kW, earned 2.60"

    take(model, session(5, "settled", ended=True, paid=2_664_600, quantity=8_882, **SOLD))

    assert purchase_step_words(shown).endswith(
        "2.66 tokens for 8.88 kWh; it sold 5.00 kWh, earned 2.60"
    )
    car, charger = model.agents["anna"], model.agents["berta"]
    assert (car.earned, car.paid) == (charger.paid, charger.earned) == (2_600_000, 2_664_600)


def test_account_shared_by_a_car_and_its_shop_is_shown_with_the_cars_name():
    advert = AdvertSeen(at_us=at(1), role="shop", agent="reports", key=key("anna"), services=())

    model = model_of(began(), advert)

    assert model.name_of(key("anna")) == "anna"
    assert model.agents["reports"].label == "reports (anna)"
