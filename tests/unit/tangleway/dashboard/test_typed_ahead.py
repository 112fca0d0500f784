"""Text from a console's paste or a scanner arrives as plain keys, and confirms nothing big."""

import pytest
from textual._xterm_parser import XTermParser

from tangleway.dashboard.screens.confirm import TOO_EARLY
from tangleway.dashboard.terminal_driver import with_capital
from tests.support.dashboard.questions import answer, read_question
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW
from tests.unit.tangleway.dashboard.still import picture
from tests.unit.tangleway.dashboard.still_gates import CAR_PARK, StillGate, gates_app
from tests.unit.tangleway.dashboard.still_site import StillSite, site_app

pytestmark = pytest.mark.heavy


@pytest.fixture
def commands(monkeypatch):
    """Return the list of the commands that reach a car park."""
    sent, send = [], StillGate._send

    async def recording(link, fields, **options):
        sent.extend([] if fields["verb"] == "show" else [fields])
        return await send(link, fields, **options)

    monkeypatch.setattr(StillGate, "_send", recording)
    return sent


def paste(app, text):
    for event in XTermParser().feed(text):
        app.post_message(with_capital(event))


async def warned(app):
    await until(lambda: TOO_EARLY in picture(app), "the hint")


@pytest.mark.parametrize(
    ("text", "verb"),
    [("B-GK 123\r", "left"), ("Order 17\r\r", "open"), ("Mercedes\r", "close")],
)
async def test_pasted_text_commands_no_car_park_but_a_later_enter_does(commands, text, verb):
    app = gates_app(CAR_PARK, start="parking")
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "bay-1" in picture(app), "the cars")
        paste(app, text)
        await warned(app)
        await read_question(app)
        paste(app, "KA-NN 100\r")  # The next plate meets the open question.
        await pilot.pause()
        assert (commands, app.pane.NAME, app.viewer.is_paused) == ([], "parking", False)

        await answer(pilot)
        await until(lambda: commands, "the command")

    assert [each["verb"] for each in commands] == [verb]


async def test_enter_after_a_blindly_typed_text_does_not_open_all_barriers(commands):
    app = gates_app(CAR_PARK, start="parking")
    async with app.run_test(size=(80, 24)) as pilot:
        await until(lambda: "bay-1" in picture(app), "the cars")
        await pilot.press("O")
        await read_question(app)
        await pilot.press(*"rd", "enter")
        await warned(app)

    assert not commands


async def test_command_for_one_barrier_may_be_typed_ahead(commands):
    app = gates_app(CAR_PARK, start="parking")
    async with app.run_test(size=(80, 24)):
        await until(lambda: "bay-1" in picture(app), "the cars")
        paste(app, "ostuck\r")
        await until(lambda: commands, "the command")

    assert [(each["verb"], each["barrier"]) for each in commands] == [("open", "entry")]


async def test_pasted_plate_does_not_reset_a_station(monkeypatch):
    verbs, send = [], StillSite.send

    async def recording(site, verb, **fields):
        verbs.append(verb)
        return await send(site, verb, **fields)

    monkeypatch.setattr(StillSite, "send", recording)
    app = site_app(VIEW, HISTORY, sales=SALES, start="outlets")
    async with app.run_test(size=(80, 24)):
        await until(lambda: "R Reset" in picture(app), "the outlets")
        paste(app, "R-AB 12\r")
        await warned(app)

    assert "reset" not in verbs


async def test_capital_o_in_kittys_protocol_asks_about_all_barriers():
    app = gates_app(CAR_PARK, start="parking")
    async with app.run_test(size=(80, 24)):
        await until(lambda: "bay-1" in picture(app), "the cars")
        paste(app, "\x1b[111;2u")
        await until(lambda: "Open ALL barriers" in picture(app), "the question")
