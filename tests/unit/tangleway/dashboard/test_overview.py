"""A scenario's first screen: a purchase in town and Tangle, a crash, the end and the replay."""

import signal
import subprocess

import pytest

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.canvas import Canvas
from tangleway.dashboard.drawing.city import CityPicture
from tangleway.dashboard.drawing.followed_purchase import followable, purchase_lines
from tangleway.dashboard.drawing.happenings import happenings
from tangleway.dashboard.drawing.labelled_tangle import entry_cells, tangle_lines
from tangleway.dashboard.drawing.scenario_lines import recovery_line, result_lines, scenario_bar
from tangleway.dashboard.drawing.signs import ASCII, Signs
from tangleway.dashboard.drawing.spans import Tone, width
from tangleway.dashboard.model import advance, take
from tangleway.dashboard.observed import MapPoint, ProcessChanged, RunEnded
from tangleway.dashboard.recording import Recorder
from tangleway.dashboard.run_files import RECORDING_FILE
from tangleway.dashboard.run_window import RunWindowApp
from tests.support.dashboard.page_text import text
from tests.support.dashboard.received import at, began, key, model_of, news, records, session, tx_id
from tests.support.patience import PATIENCE_S
from tests.unit.tangleway.dashboard.small_city import AGREED_SESSION, advert, town
from tests.unit.tangleway.dashboard.still import StillViewer, picture

CHARGING = (
    *AGREED_SESSION[:-1],
    records(3, 0, kind="hold"),
    session(3, "delivering", hold=tx_id(0)),
)
"""Anna holds 1.50, and has signed for 0.38."""

SETTLED = session(4, "settled", paid=1_100_000, ended=True)


def process(second, state, **fields):
    return ProcessChanged(at_us=at(second), name="berta", state=state, **fields)


def words(lines):
    return " ".join(text(lines).split())


def highlighted(lines):
    return [span.text for line in lines for span in line if span.tone is Tone.FOLLOWED]


@pytest.mark.parametrize(
    ("received", "expected"),
    [
        (AGREED_SESSION[:-2], "✓ Agree The charger asks 0.42. They agree on 0.38 a kWh. ▶ Hold"),
        (CHARGING, "✓ Hold The car sets 1.50 aside on the Tangle, as a deposit. ▶ Charge"),
        (CHARGING, "1.00 kWh of 5.00 kWh The car has signed for 0.38. ○ Settle"),
        ((*CHARGING, SETTLED), "✓ Settle One transaction pays 1.10. The car gets 0.40 back."),
        (
            (*CHARGING, session(4, "failed", ended=True, reason="no power")),
            "✗ End It ends early: no power",
        ),
        (
            (began(), session(1, "settled", service="toll", paid=600_000, ended=True)),
            "✓ Pay The car pays 0.60, with one transaction on the Tangle. ✓ Pass",
        ),
    ],
)
def test_purchase_panel_describes_each_step_and_fits_a_small_size(received, expected):
    model = model_of(*received)
    [purchase] = followable(model)
    assert expected in words(purchase_lines(model, purchase, Signs(), columns=42, rows=15))

    smallest = purchase_lines(model, purchase, ASCII, columns=29, rows=10)
    assert words(smallest).startswith("anna pays berta")
    assert len(smallest) <= 10
    assert max(map(width, smallest)) <= 29


def test_purchase_panel_leaves_out_a_negotiation_until_its_offer_is_accepted():
    assert followable(model_of(*AGREED_SESSION[:-3])) == []


def test_tangle_edges_connect_a_transaction_to_its_actual_parents():
    model = model_of(began(), records(1, 0, 1, 2), records(2, 3, parents=(0, 1)))
    cells = entry_cells(model.tangle, (), columns=76, rows=9)
    expected = Canvas(76, 9, Signs())
    for parent in (0, 1):
        expected.straight(cells[tx_id(parent)], cells[tx_id(3)], Tone.BAR)

    lines = tangle_lines(model, Signs(), columns=76, rows=9)

    assert text(lines[3:6]) == text(expected.lines()[3:6])
    assert words(lines).count("anna pays 1.50") == words(lines).count("to berta") == 4


def test_tangle_in_a_rush_shows_the_parents_of_its_newest_transactions():
    rush = (records(2, number, parents=(number - 20, number - 19)) for number in range(20, 39))
    model = model_of(began(), records(1, *range(20)), *rush)

    cells = entry_cells(model.tangle, (), columns=76, rows=9)

    assert list(cells) == [tx_id(each) for each in (17, 18, 19, 36, 37, 38)]


@pytest.mark.parametrize(
    ("name", "shown"),
    [
        ("commuter-birch-12", "commuter-birch-12"),
        ("a-very-long-name-of-a-car-12", "a-very-long-name…-12"),
    ],
)
def test_tangle_label_keeps_a_long_name_beside_a_large_amount(name, shown):
    model = model_of(began(keys={key("anna"): "treasury", key("berta"): name}), records(1, 0))
    model.tangle.transactions[tx_id(0)].amount = 400_000 * 10**6

    assert f"{shown} gets 400 000.00" in words(tangle_lines(model, Signs(), columns=76, rows=9))


def test_followed_transaction_stays_visible_while_the_tangle_grows():
    model = model_of(*CHARGING, records(4, *range(1, 30)))
    lines = tangle_lines(model, Signs(), columns=76, rows=7, followed=[tx_id(0)])
    assert highlighted(lines) == ["anna holds 1.50"]


def test_followed_car_is_labelled_even_among_many_cars():
    model = town(**{f"car-{number}": (-100 * number, 0) for number in range(20)})
    lines = CityPicture(Signs()).draw(model, columns=60, rows=14, followed="car-12")
    assert sorted(highlighted(lines)) == ["car-12", "●"]


def test_river_is_drawn_under_the_roads_across_the_whole_map():
    model = town()
    model.city.river = ((-1500, 9000), (-1500, -9000))
    lines = CityPicture(Signs()).draw(model, columns=60, rows=14)
    water = ["".join(span.text for span in line if span.is_on_water) for line in lines]
    assert all(water)
    assert "───" in water


def test_street_graph_labels_sellers_but_not_junctions():
    places = tuple(MapPoint(f"junction{n}", 100 * n, 70 * (n % 7)) for n in range(50))
    roads = tuple((f"junction{n}", f"junction{n + 1}") for n in range(49))
    model = model_of(began(places=places, roads=roads), advert("depot", "charger", (700, 0)))
    shown = text(CityPicture(Signs()).draw(model, columns=70, rows=14))
    assert "depot" in shown
    assert "junction" not in shown


def test_scenario_bar_and_log_show_simulated_time():
    model = model_of(began(speed=60.0), SETTLED, news(14, "berta", "seller", story_s=8 * 3600))
    bar = scenario_bar(model, Signs(), playback_state="REPLAY x2 00:14/01:00", columns=80)
    assert words([bar]).startswith("Rush hour 08:00 REPLAY x2")
    assert "00:14" not in words([bar])
    assert "07:50 anna has paid" in words(happenings(model, Signs(), rows=9, columns=80))


def test_seller_crash_is_shown_as_down_then_back_and_in_the_final_result():
    model = model_of(*AGREED_SESSION, process(5, "ready"))
    assert recovery_line(model) is None
    take(model, process(6, "died"))
    assert "berta is down" in text([recovery_line(model)])
    take(model, process(7, "ready"))
    assert "berta is back" in text([recovery_line(model)])
    advance(model, at(20))
    assert recovery_line(model) is None

    take(model, RunEnded(at_us=at(21), ok=True))
    result = words(result_lines(model, Signs(), columns=29, rows=10))
    assert "nothing is missing, although berta was killed. Payments seen since" in result
    assert result.endswith("berta earned 1.90")
    take(model, RunEnded(at_us=at(22), ok=False, text="1 of 9 checks failed"))
    assert words(result_lines(model, Signs(), columns=29, rows=10)).startswith("✗ 1 of 9 checks")


@pytest.mark.heavy
async def test_key_n_follows_the_next_purchase_and_a_title_click_opens_its_screen():
    stay = session(0.5, "delivering", dialogue="d2", service="park")
    app = DashboardApp(StillViewer(model_of(began(), stay, *CHARGING[1:])), ascii=True)
    async with app.run_test(size=(80, 24)) as pilot:
        for step in ("> Park", "> Charge"):
            await pilot.press("n")
            assert step in picture(app)
        assert picture(app).isascii()
        await pilot.click("#tangle-frame", offset=(6, 0))
        assert app.pane.NAME == "tangle"


@pytest.mark.heavy
async def test_key_x_kills_the_seller_process_of_the_followed_purchase(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as seller:  # noqa: ASYNC220
        model = model_of(*CHARGING, process(4, "ready", process_id=seller.pid))
        app = RunWindowApp(StillViewer(model), tmp_path)
        async with app.run_test(size=(80, 24)) as pilot:
            assert "r" not in app.active_bindings
            await pilot.press("x")
        assert seller.wait(PATIENCE_S) == -signal.SIGKILL


@pytest.mark.heavy
async def test_key_r_replays_a_finished_run_with_the_kill_key_disabled(tmp_path):
    recorder, model = Recorder(tmp_path / RECORDING_FILE), model_of()
    for received in (*AGREED_SESSION, RunEnded(at_us=at(600), ok=True)):
        recorder.take(received, model)
        take(model, received)
    recorder.close()
    advance(model, at(605))

    app = RunWindowApp(StillViewer(model), tmp_path)
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("r", "right_parenthesis")
        assert "REPLAY x2" in picture(app)
        assert not app.viewer.shown.run.ended_us
        assert "x" not in app.active_bindings

        await pilot.press("space")
        paused_us = app.viewer.shown.now_us
        app.update_content()
        assert app.viewer.shown.now_us == paused_us
