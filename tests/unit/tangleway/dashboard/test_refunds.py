"""The question before a refund, and how a refund looks afterwards."""

import datetime as dt

import pytest
from msgspec.structs import replace
from textual import events

from charger_agent.staff import SiteEventKind
from ledger_core import Currency, RefusedError, using_currency
from tangleway.dashboard.drawing.booked_sales import booked_columns
from tangleway.dashboard.drawing.spans import Tone
from tangleway.dashboard.model import take
from tangleway.dashboard.past_sales import _booked_session
from tests.support.dashboard.received import model_of, news, records
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW
from tests.unit.tangleway.dashboard.still import picture
from tests.unit.tangleway.dashboard.still_site import StillSales, StillSite, site_app

REDUCED = replace(
    SALES[-1],
    refunded=1_500_000,
    refunded_at=dt.datetime(2027, 1, 16, 9, 30, tzinfo=dt.UTC),
    refund_reason="wrong outlet",
)


@pytest.fixture(autouse=True)
def _euros():
    with using_currency(Currency("EUR")):
        yield


async def shown(app, text):
    def words():
        toasts = (each.message for each in app._notifications)
        return " ".join([*picture(app).split(), *toasts])

    await until(lambda: text in words(), f"{text!r} on the screen")


@pytest.mark.heavy
async def test_refund_dialog_warns_that_only_one_is_possible_and_keeps_input_on_error(monkeypatch):
    sent = []

    def refund(_self, _sale, *, amount, reason):
        sent.append((amount, reason))
        if amount == "99":
            raise RefusedError("only 9.00 € were paid: refund that, or less")
        return "9.00 € were refunded"

    monkeypatch.setattr(StillSales, "refund", refund, raising=False)
    app = site_app(VIEW, HISTORY, sales=SALES, start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "Flat 2")
        await pilot.press("end", "b")
        await shown(app, "Only one refund is possible")
        await pilot.press("9", "9", "enter", "x", "enter")
        await shown(app, "only 9.00 € were paid")
        await pilot.press("9", "enter")

        await shown(app, "9.00 € were refunded")
        assert "Refund receipt" not in picture(app)
    assert sent == [("99", "x"), ("9", "x")]


@pytest.mark.heavy
async def test_fast_typed_refund_reason_does_not_end_up_in_the_amount_field(monkeypatch):
    sent = []

    def refund(_self, _sale, *, amount, reason):
        sent.append((amount, reason))
        return "1.00 € were refunded"

    monkeypatch.setattr(StillSales, "refund", refund, raising=False)
    app = site_app(VIEW, HISTORY, sales=SALES, start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "Flat 2")
        await pilot.press("end", "b")
        await shown(app, "Only one refund is possible")
        for key in ("1", "enter", "2", "x", "enter"):
            app.post_message(events.Key(key, None))

        await shown(app, "were refunded")
    assert sent == [("1", "2x")]


@pytest.mark.heavy
async def test_refunded_sale_shows_date_and_reason_and_offers_no_second_refund():
    app = site_app(VIEW, HISTORY, sales=[REDUCED], start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "reduced")
        await pilot.press("end", "enter")
        await shown(app, "refunded 1.50 € on Sat 16 Jan 2027, 09:30:00 UTC")
        await shown(app, "reason wrong outlet")
        await pilot.press("b")

        await shown(app, "already has a refund of")
        assert "Refund receipt" not in picture(app)


@pytest.mark.heavy
async def test_outlets_screen_offers_no_second_refund_for_a_refunded_sale():
    outlet = replace(VIEW.outlets[0], last_receipt="3c" * 6)
    app = site_app(replace(VIEW, outlets=(outlet,), refunded=1_500_000), HISTORY)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("b")

        await shown(app, "already has a refund")
        assert "Refund receipt" not in picture(app)


async def test_refund_dialog_shows_the_sales_details_even_after_a_failed_refund_attempt():
    [sale] = HISTORY.sales
    failed = replace(sale, kind=SiteEventKind.COMMAND, code="refund", text="'x' is no amount")
    site = StillSite(replace(VIEW, events=(sale, failed)), HISTORY)

    assert await site.describe_sale(sale.receipt) == ("3c3c3c3c3c3c, 22.00 kWh, 9.00 €, Flat 2", 0)


def test_refund_row_has_the_success_colour_and_shows_its_reason():
    model = model_of(records(1, 1))
    refund = _booked_session(replace(REDUCED, kind="refund", amount=-1_500_000))
    columns = {each.name: each for each in booked_columns(lambda: model)}

    assert [model.tangle.standing(each) for each in model.tangle.transactions.values()] == [
        "accepted"
    ]
    assert (columns["stage"].tone(refund), columns["why"].text(refund)) == (Tone.OK, "wrong outlet")


def test_the_log_has_the_refunds_of_a_seller_on_another_machine():
    model = model_of()
    for second, refunded in enumerate((200_000, 200_000, 700_000)):
        take(model, news(second, "berta", "seller", sales={"refunded": [refunded, refunded]}))

    assert [each.text for each in model.log.lines] == ["has refunded 0.50 €"]
