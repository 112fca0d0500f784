"""A site's overview, and its agreement with the other screens. `test_pictures` has its layout."""

import pytest
from msgspec.structs import replace

from ledger_core import Currency, using_currency
from tangleway.dashboard.drawing.gate_lines import figures
from tangleway.dashboard.drawing.signs import ASCII
from tangleway.dashboard.drawing.site_charts import power_chart, price_chart
from tangleway.dashboard.drawing.site_day import SiteDay
from tangleway.dashboard.gate_link import GateLink
from tangleway.dashboard.model import Owner, OwnSeller, advance, sales_total, stage, take
from tangleway.dashboard.observed import AgentNews
from tangleway.dashboard.site_sessions import merge_sessions
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import at, metrics, model_of, news, session
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW
from tests.unit.tangleway.dashboard.still import picture
from tests.unit.tangleway.dashboard.still_site import settled_picture, site_app, site_picture


@pytest.mark.parametrize("columns", [-4, 1, 13, 72, 190])
@pytest.mark.parametrize("rows", [0, 1, 5, 30])
def test_the_charts_work_at_any_size_in_ascii(columns, rows):
    day = SiteDay(VIEW, HISTORY, columns=columns)
    lines = power_chart(day, VIEW.outlets, ASCII, rows=rows)

    assert text([*lines, *price_chart(day, ASCII, rows=rows, unit="E")]).isascii()


def test_chart_shows_no_forecast_if_the_price_is_fixed():
    fixed = replace(HISTORY, quarters=(), coming_prices=(400_000,) * 52, planned_w=())

    assert SiteDay(VIEW, fixed, columns=72).past == 72


@pytest.mark.heavy
async def test_a_site_without_history_shows_its_live_values():
    app = site_app(replace(VIEW, building_w=None, limit_w=36_000), None)
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "Power 11 of 36 kW, 25 kW free" in picture(app), "the power")
        await pilot.press("enter", "escape")

        assert app.pane.NAME == "overview"
        assert app.pane.view().columns == ("line",)
        for receipt in ("2b" * 6, "1a" * 6):
            await pilot.press("n")
            assert app.pane.outlet.receipt == receipt


def test_sessions_from_outlets_history_and_telemetry_are_merged_without_duplicates():
    model = model_of(metrics(0))
    merge_sessions(model, VIEW, HISTORY.sales)
    report = {"dialogue": "d1", "receipt": "1a" * 6, "state": "delivering", "quantity": 17}
    take(model, news(1, "mill", "session", **report))
    merge_sessions(model, VIEW, HISTORY.sales)

    assert sorted((it.buyer, stage(it), it.delivered) for it in model.sessions.values()) == [
        ("Flat 1", "charging", 12_000),
        ("Flat 2", "paid", 22_000),
        ("Van", "waiting", 0),
    ]


def test_car_park_without_a_control_socket_shows_its_bays_from_telemetry(tmp_path):
    def seller(name, role, amount, **status):
        fields = {"sales": {"today": [1, amount]}, **status}
        return AgentNews(at_us=at(0), role=role, agent=name, kind="seller", fields=fields)

    model = model_of(
        seller("mill", "charger", 110_000),
        seller("yard", "car_park", 90_000, bays={"b1": "occupied"}, bays_total=20, bays_out=2),
    )
    model.owner = Owner((OwnSeller(name="mill"), OwnSeller(name="yard", role="car_park")))

    link = GateLink("yard", is_car_park=True, socket=tmp_path / "yard.sock")

    assert text([figures(link, model)]) == "17 of 20 bays free"
    assert sales_total(model)[:2] == (2, 200_000)
    advance(model, at(60))
    assert figures(link, model) == []


def test_unused_part_of_a_prepayment_does_not_count_as_revenue():
    model = model_of(session(1, "settled", by="berta", ended=True, paid=180_000, unearned=170_000))

    assert model.sessions["d1"].cost == 10_000


def test_ended_session_shows_what_was_paid_instead_of_its_last_running_cost():
    model = model_of(session(1, "settled", by="berta", ended=True, paid=180_000))
    model.sessions["d1"].running_cost = 150_000

    assert model.sessions["d1"].cost == 180_000


def test_status_counts_charging_outlets_from_their_power_even_without_session_messages():
    outlets, powers_w = dict.fromkeys("123", "occupied"), {"1": 11_000, "2": 7_400, "3": 0}
    model = model_of(
        news(0, "berta", "seller", outlets=outlets, power_w=powers_w),
        session(1, "delivering", by="berta", place="1", quantity=17, metered=90),
    )

    assert "sessions  2 charging, 1 without power" in summary(model)
    assert [(each.quantity, each.metered) for each in status_of(model).sessions] == [(17, 90)]


SHARED = "9.9 of 50 kW: circuit east limit shared by 11 cars"

FAULT = "the station has found a ground fault: have an electrician check its cable and socket"


def twelve_outlets():
    slow = replace(VIEW.outlets[0], why=SHARED, limited_by="circuit", who="card 26d15d5c")
    outlets = [replace(slow, name=str(each), station=f"Keba-{each}") for each in range(1, 13)]
    outlets[4] = replace(VIEW.outlets[3], name="5", station="ABB", why=FAULT)
    return replace(VIEW, outlets=tuple(outlets), alerts=())


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("size", "key"), [((80, 24), "1"), ((80, 24), "8"), ((120, 35), "1"), ((120, 35), "8")]
)
async def test_twelve_outlets_fit_with_their_stations_and_whole_reasons(size, key):
    lines = (await site_picture(twelve_outlets(), HISTORY, size, key)).splitlines()

    assert sum("Keba-" in each and SHARED in each for each in lines) == 11
    assert (FAULT if size[0] > 100 else FAULT[:45]) in next(it for it in lines if "ABB/1" in it)


@pytest.mark.heavy
async def test_tab_hidden_from_the_tab_bar_appears_when_its_number_key_is_pressed():
    tabs = (await site_picture(VIEW, HISTORY, (80, 24), "6")).splitlines()[1]

    assert " ".join(tabs.split()).endswith("4 tangle 5 ledger 6 map 7 log 8 outlets 9 alerts")


@pytest.mark.heavy
@pytest.mark.parametrize("size", [(80, 24), (120, 35), (20, 6)])
async def test_overview_shows_daily_revenue_after_a_switch_from_another_screen(size):
    app = site_app(VIEW, HISTORY, sales=SALES, start="sessions")
    with using_currency(Currency("EUR")):
        async with app.run_test(size=size) as pilot:
            await until(lambda: app.viewer.shown.booked, "the sales")
            await pilot.press("w", "enter", "1")

            assert "Fri 8.00" in await settled_picture(pilot)


def test_account_of_the_owners_kiosk_is_shown_as_kiosk():
    model, key = model_of(), "268979a5" * 8
    model.owner = Owner((), kiosks=(f"card-{key[:16]}",))
    take(model, session(1, "delivering", by="berta", role="seller", partner=key))

    assert (model.name_of(key), model.sessions["d1"].buyer) == ("kiosk", "kiosk")
