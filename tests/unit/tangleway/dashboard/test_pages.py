"""The pages of single things: what they say, and the way there and back."""

import pytest
from textual.pilot import Pilot

from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.agent_page import AGENT_PARTS
from tangleway.dashboard.drawing.finder import found
from tangleway.dashboard.drawing.sale_steps import sale_phases
from tangleway.dashboard.drawing.session_page import SESSION_PARTS
from tangleway.dashboard.drawing.slices import slices
from tangleway.dashboard.drawing.spans import PageLink
from tangleway.dashboard.model import Model, take
from tangleway.dashboard.observed import AccountSeen
from tangleway.dashboard.screens.page import PAGES, PagePane
from tangleway.dashboard.widgets.linked_text import LinkedText
from tests.support.dashboard.page_text import lines_of, text
from tests.support.dashboard.received import (
    at,
    began,
    final,
    key,
    ledger_state,
    model_of,
    news,
    records,
    refused,
    said,
    session,
    tx_id,
)
from tests.unit.tangleway.dashboard.still import StillViewer, picture


def city() -> Model:
    """Return a charge that was bargained about, delivered in two slices and paid."""
    return model_of(
        began(),
        ledger_state(0, quorum=2),
        news(0.5, "anna", "vehicle", doing="charging at berta", charge_percent=40.0),
        news(0.5, "berta", "seller", outlets={"1": "taken"}, power_w={"1": 11_000}),
        records(1, 0, 1),
        said(1, "cfp", 0, service="charge", energy_wh=600, power_w_max=11_000),
        said(1.1, "propose", 0, agent="berta", prices={"energy": 480_000}),
        said(1.2, "counter", 1, prices={"energy": 420_000}),
        said(1.3, "propose", 1, agent="berta", prices={"energy": 450_000}),
        said(1.4, "accept", 2),
        records(2, 2, parents=(0, 1), kind="hold"),
        said(2, "meter", 2, agent="berta", index=1, total=100_000, energy_wh=300),
        said(2.1, "voucher", 3, index=1, amount=100_000),
        said(3, "meter", 3, agent="berta", index=2, total=180_000, energy_wh=600),
        session(3.5, "delivering", unit="Wh", quantity=600, billed=180_000, slice=100_000),
        session(3.5, "delivering", vouched=100_000, hold=tx_id(2), transactions=[tx_id(2)]),
        records(4, 3, 4, parents=(2,)),
        final(4.5, 3),
        refused(5, 9),
    )


def test_transaction_page_matches_the_expected_text() -> None:
    assert text(lines_of(city(), PageLink("transaction", tx_id(2)))) == TRANSACTION


def test_transaction_page_shows_pending_finality_or_the_refusal_verdict() -> None:
    assert "not yet" in text(lines_of(city(), PageLink("transaction", tx_id(3))))
    assert "SEQUENCE_USED" in text(lines_of(city(), PageLink("transaction", tx_id(9))))


def test_session_page_matches_the_expected_text() -> None:
    assert text(lines_of(city(), PageLink("session", "d1"))) == SESSION


def test_message_bodies_appear_on_the_session_page_and_both_agent_pages() -> None:
    model = city()
    pages = [PageLink("session", "d1"), PageLink("agent", "anna"), PageLink("agent", "berta")]
    parts = [SESSION_PARTS.index("messages"), *[AGENT_PARTS.index("messages")] * 2]
    for link, part in zip(pages, parts, strict=True):
        words = text(lines_of(model, link, part))
        assert '{"prices": {"energy": 420000}}' in words
    assert "→ berta  counter" in text(lines_of(model, pages[1], parts[1]))
    assert "← anna  counter" in text(lines_of(model, pages[2], parts[2]))


def test_agent_page_shows_status_balance_chart_and_sessions() -> None:
    model = city()
    take(model, AccountSeen(at_us=at(6), key=key("berta"), balance=12_017_400_000))
    words = text(lines_of(model, PageLink("agent", "berta")))
    for reported in ("1 of 1 outlets taken", "11 kW", "12 017.40 tokens", "█", "charge anna"):
        assert reported in words
    assert "charging at berta" in text(lines_of(model, PageLink("agent", "anna")))


@pytest.mark.parametrize("kind", PAGES)
def test_page_of_an_unknown_item_renders_and_names_the_item(kind: str) -> None:
    for part in range(len(PAGES[kind].parts)):
        assert "nothing such" in text(lines_of(city(), PageLink(kind, "nothing such"), part))


def test_terminal_control_characters_never_appear_on_a_page() -> None:
    hostile = "\x1b[2J\x9b\u202e\x07"
    model = model_of(
        news(0, "anna", "vehicle", doing=hostile, extra={hostile: hostile}),
        said(1, "cfp", 0, service=hostile, more=[hostile]),
    )
    for link in (PageLink("session", "d1"), PageLink("agent", "anna")):
        for part in range(len(PAGES[link.page].parts)):
            assert set(hostile) & set(text(lines_of(model, link, part))) <= set("[2J")


def test_search_finds_pages_by_partial_name_id_or_account() -> None:
    model = city()
    assert [one.link for one in found(model, "ANN")] == [PageLink("agent", "anna")]
    assert [one.link for one in found(model, "d1")] == [PageLink("session", "d1")]
    assert next(found(model, tx_id(4))).link == PageLink("transaction", tx_id(4))
    assert [one.link for one in found(model, key("berta")[:12])] == [PageLink("agent", "berta")]
    assert not list(found(model, " "))


def shown(pilot: Pilot[int]) -> str:
    """Return what the page that is seen shows, empty where none is."""
    assert isinstance(pilot.app, DashboardApp)
    pane = pilot.app.pane
    return pane.subject if isinstance(pane, PagePane) else ""


@pytest.mark.heavy
async def test_enter_drills_down_from_agent_to_transaction_and_escape_goes_back() -> None:
    viewer = StillViewer(city())
    app = DashboardApp(viewer, start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("enter")
        assert shown(pilot) == "anna"
        assert viewer.asked == [key("anna")]
        await pilot.press("enter")
        assert shown(pilot) == "d1"
        await pilot.press("down", "down", "enter")
        assert shown(pilot) == tx_id(2)
        assert "agents / anna / d1 / 00000000" in picture(app)
        await pilot.press("escape")
        assert shown(pilot) == "d1"
        assert app.pane.chosen == PageLink("transaction", tx_id(2))
        await pilot.press("escape", "escape")
        assert app.pane.NAME == "agents"


@pytest.mark.heavy
async def test_enter_opens_the_page_of_the_selected_row_on_each_screen() -> None:
    app = DashboardApp(StillViewer(city()))
    async with app.run_test(size=(80, 24)) as pilot:
        for screen, keys, name in (
            ("log", [], "anna"),
            ("log", ["tab"], "anna"),
            ("log", ["end"], ""),
            ("ledger", ["end"], tx_id(0)),
            ("tangle", ["left"], tx_id(9)),
            ("tangle", ["v", "home"], tx_id(9)),
        ):
            app.action_go(screen)
            await pilot.press(*keys, "enter")
            assert shown(pilot) == name


@pytest.mark.heavy
async def test_opening_another_transaction_redraws_the_page_even_if_it_is_equally_long() -> None:
    app = DashboardApp(StillViewer(city()), start="ledger")
    async with app.run_test(size=(80, 24)) as pilot:
        for number in (3, 4, 3):
            app.open(PageLink("transaction", tx_id(number)))
            await pilot.pause()
            assert tx_id(number) in picture(app)


@pytest.mark.heavy
async def test_page_opened_while_updates_are_paused_does_not_show_the_previous_page() -> None:
    app = DashboardApp(StillViewer(city()), start="ledger")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("enter", "escape", "space", "3", "enter")
        await pilot.pause()
        assert "sessions / d1" in picture(app)
        assert "ledger /" not in picture(app)


@pytest.mark.heavy
async def test_right_arrow_cycles_through_the_sections_of_a_page() -> None:
    app = DashboardApp(StillViewer(city()), start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("enter", "right")
        assert '"energy_wh": 600' in picture(app)
        await pilot.press("right")
        assert '"energy_wh": 600' not in picture(app)


@pytest.mark.heavy
async def test_message_filter_applies_to_display_and_export_until_escape() -> None:
    app = DashboardApp(StillViewer(city()), start="agents")
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("slash", *"ann", "enter", "enter", "right", "right")
        assert "accept" in picture(app)
        await pilot.press("slash", *"voucher", "enter")
        assert "accept" not in picture(app)
        written = app.pane.view()
        assert written.filter == "voucher"
        assert [row[1:5] for row in written.rows] == [
            ("anna", "berta", "voucher", '{"index": 1, "amount": 100000}')
        ]
        await pilot.press("escape")
        assert "accept" in picture(app)
        await pilot.press("escape")
        table = app.pane.main_table
        assert table is not None
        assert table.table.wanted == "ann"


@pytest.mark.heavy
async def test_page_without_a_table_is_exported_as_text_lines() -> None:
    app = DashboardApp(StillViewer(city()))
    async with app.run_test(size=(80, 24)):
        app.open(PageLink("transaction", tx_id(2)))
        assert any("by checkpoint 3" in line for (line,) in app.pane.view().rows)
        assert app.pane.wanted is None


@pytest.mark.heavy
async def test_typing_a_name_in_the_command_palette_opens_the_agents_page() -> None:
    app = DashboardApp(StillViewer(city()))
    async with app.run_test(size=(80, 24)) as pilot:
        await pilot.press("colon", *"bert")
        await app.workers.wait_for_complete()
        await pilot.press("enter")
        await pilot.pause()
        assert shown(pilot) == "berta"


@pytest.mark.heavy
async def test_double_click_opens_a_row_and_single_click_opens_a_link() -> None:
    app = DashboardApp(StillViewer(city()), start="sessions")
    async with app.run_test(size=(80, 24)) as pilot:
        table = app.pane.main_table
        assert table is not None
        await pilot.click(table, offset=(3, 1), times=2)
        assert shown(pilot) == "d1"
        await pilot.click(app.query_one(LinkedText), offset=(12, 0))
        assert shown(pilot) == "anna"


@pytest.mark.heavy
async def test_every_page_renders_in_ascii_at_any_terminal_size() -> None:
    links = [
        PageLink("agent", "anna"),
        PageLink("session", "d1"),
        PageLink("transaction", tx_id(2)),
    ]
    app = DashboardApp(StillViewer(city()), ascii=True)
    async with app.run_test(size=(80, 24)) as pilot:
        for size in ((20, 6), (1, 1), (120, 40)):
            await pilot.resize_terminal(*size)
            for link in links:
                app.open(link)
                for _ in PAGES[link.page].parts:
                    app.query_one(PagePane).action_turn(1)
                    shown_text = app.query_one(LinkedText)
                    shown_text.action_page(1)
                    shown_text.action_step(-1)
                    lines = (shown_text.render_line(row) for row in range(shown_text.size.height))
                    assert all(line.text.isascii() for line in lines)


TRANSACTION = """\
 ● final  anna reserves 1.50 for berta
   0000000000000000000000000000000000000000000000000000000000000002

          ● 00000000 transfer anna ───╮     ╭ ○ 00000000 transfer anna
                                      ├●────┤
          ● 00000000 transfer anna ───╯     ╰ ○ 00000000 transfer anna

 amount      1.500000 tokens
 number      0
 session     charge of anna at berta
 issued      -
 accepted    22:13:22.000, at position 2
 final       22:13:24.500   2.5 s later, by checkpoint 3
 signed by   city, auditor
 referenced  by 2 later transactions of 1 account
             anna"""


def test_energy_shown_for_a_sale_counts_from_its_first_meter_reading() -> None:
    model = city()
    take(model, said(1.9, "meter", 9, agent="berta", index=0, total=0, energy_wh=100))
    sale = model.sessions["d1"]
    assert "for 0.20 kWh" in str(sale_phases(model, sale))
    assert sorted(each.delivered for each in slices(sale)) == [0, 200, 500]


SESSION = """\
 charging  anna at berta
   d1   delivering, last change 2s ago
  diagram  messages   ← →
                       anna                             berta      ledger
 22:13:21  Request       ├─────────── 0.60 kWh ──────────▶│           │
 22:13:21  Offer         │◀────── 0.48 tokens/kWh ────────┤           │
 22:13:21  Counter-offer ├─────── 0.42 tokens/kWh ───────▶│           │
 22:13:21  Offer         │◀────── 0.45 tokens/kWh ────────┤           │
 22:13:21  Accept        ├─────── 0.45 tokens/kWh ───────▶│           │
                         │                                │           │
 22:13:22  Hold          ├──────── 1.50 set aside ───────────────────▶● final
                         │                                │           │
 22:13:22  Voucher 2     ├───────────── 0.10 ────────────▶│           │

 price       0.45 tokens a kWh
 delivered   0.60 kWh   billed 0.18 tokens   signed for 0.10
 on hold     1.50  ● final  00000000

 read at         delivered    billed    signed   not signed yet, 0.10 at most
 22:13:23.000     0.60 kWh      0.18         -   0.08 ▄▄▄▄▄▄▄▄▄▄▄▄▄▁▁▁
 22:13:22.000     0.30 kWh      0.10      0.10   0.10 ▄▄▄▄▄▄▄▄▄▄▄▄▄▄▄▄"""
