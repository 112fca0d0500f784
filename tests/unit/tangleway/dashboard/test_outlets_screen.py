"""The outlets screen: rows, keys with their confirmation, and the view without a socket."""

import msgspec
import pytest

from charger_agent.staff import (
    OutletCondition,
    OutletView,
    SiteEvent,
    SiteEventKind,
    SiteReply,
    SiteView,
)
from ledger_core import RefusedError
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.site_link import SiteLink
from tests.support.dashboard.questions import answer
from tests.support.dashboard.received import metrics, model_of, news
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import StillViewer, picture

pytestmark = pytest.mark.heavy

NAME = "=1+1 [bold]Eva"
OLD_SALE, LAST_SALE = "0a" * 6, "1b" * 6


class RecordingSite(SiteLink):
    """A site that shows fixed outlets, and records all other commands."""

    def __init__(self, outlets, **options):
        super().__init__("mill", **options)
        self.commands = []
        rows = [
            OutletView(
                name=str(number),
                station=f"CP{number}",
                connector=1,
                state=OutletCondition.CLOSED if number == 3 else OutletCondition.CHARGING,
                is_closed=number == 3,
                who=NAME,
                last_receipt=LAST_SALE,
            )
            for number in range(1, outlets + 1)
        ]
        sales = [
            SiteEvent(at_us=at_us, kind=SiteEventKind.SALE, outlet="1", receipt=receipt)
            for at_us, receipt in enumerate((OLD_SALE, LAST_SALE), 1)
        ]
        self._view = SiteView(name="mill", as_of_us=1, outlets=tuple(rows), events=tuple(sales))

    async def send(self, verb, **fields):
        if verb == "show":
            return SiteReply(text="mill", facts=msgspec.to_builtins(self._view))
        if verb == "history":
            return SiteReply(text="mill", facts={"as_of_us": 1})
        self.commands.append({"verb": verb, **fields})
        return SiteReply(text=f"[red]{verb} is done")


def app_of(site, *telemetry, **options):
    options.setdefault("start", "outlets")
    return DashboardApp(StillViewer(model_of(metrics(0), *telemetry)), site=site, **options)


async def shown(app, text):
    await until(lambda: text in picture(app), f"{text!r} on the screen")


@pytest.mark.parametrize("size", [(80, 24), (160, 45)])
async def test_twelve_outlets_fit_and_names_are_not_parsed_as_markup(size):
    app = app_of(RecordingSite(12))
    async with app.run_test(size=size):
        await shown(app, "CP12/1")

        assert "CP1/1" in picture(app)
        assert NAME in picture(app)
        assert f"sale      {LAST_SALE}" in picture(app)


async def test_the_last_of_a_hundred_outlets_can_be_reached():
    app = app_of(RecordingSite(100))
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("end")

        await shown(app, "CP100/1")


@pytest.mark.parametrize(
    ("keys", "command"),
    [
        (["s"], {"verb": "stop", "target": "1"}),
        (["f"], {"verb": "start", "target": "1"}),
        (["u"], {"verb": "unlock", "target": "1"}),
        (["R"], {"verb": "reset", "target": "CP1"}),
        (["down", "c"], {"verb": "close", "target": "2"}),
        (["down", "down", "c"], {"verb": "resume", "target": "3"}),
    ],
)
async def test_command_key_sends_its_command_only_after_a_reason_is_entered(keys, command):
    site = RecordingSite(3)
    app = app_of(site, start="overview")
    async with app.run_test(size=(120, 35), notifications=True) as pilot:
        await shown(app, "CP1/1")
        await pilot.press(*keys)
        await answer(pilot)
        assert not site.commands
        await answer(pilot, "q")

        await shown(app, f"[red]{command['verb']} is done")
        assert site.commands == [command | {"reason": "q"}]


async def test_escape_cancels_a_command():
    site = RecordingSite(3)
    app = app_of(site)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("s", "x", "escape")

        assert "Stop the sale" not in picture(app)
        assert not site.commands


async def test_earlier_sale_can_be_refunded_from_the_outlets_history():
    site = RecordingSite(3)
    app = app_of(site)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("enter")
        await shown(app, OLD_SALE)
        await pilot.press("down", "b")
        await shown(app, f"Refund receipt {OLD_SALE}?")
        await pilot.press("2", "enter", "x", "enter")

        await until(lambda: site.commands, "the refund")
        assert site.commands == [
            {"verb": "refund", "target": OLD_SALE, "amount": "2", "reason": "x"}
        ]


async def test_refund_key_refunds_all_parts_of_an_interrupted_charge():
    site = RecordingSite(3, parts_to_refund=lambda receipt: [OLD_SALE, receipt])
    app = app_of(site)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("b")
        await shown(app, f"Refund receipt {LAST_SALE}, with all its 2 parts?")
        await pilot.press("enter", "x", "enter")

        await until(lambda: site.commands, "the refund")
        assert site.commands[0]["target"] == f"{OLD_SALE} {LAST_SALE}"


async def test_refund_key_shows_an_error_if_the_kiosk_cannot_forward_the_refund():
    def too_old(_receipt):
        raise RefusedError("pay the visitor yourself")

    app = app_of(RecordingSite(3, parts_to_refund=too_old))
    async with app.run_test(size=(80, 24), notifications=True) as pilot:
        await shown(app, "CP1/1")
        await pilot.press("b")

        await shown(app, "pay the visitor yourself")
        assert "Refund receipt" not in picture(app)


async def test_without_the_control_socket_the_screen_is_read_only_and_shows_telemetry(tmp_path):
    outlets = {"left": "plugged", "right": "faulted"}
    telemetry = news(0, "mill", "seller", outlets=outlets, faults={"right": "too hot"})
    app = app_of(SiteLink("mill", socket=tmp_path / "mill.sock"), telemetry)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "read-only: no running site")
        await pilot.press("s")

        assert "plugged" in picture(app)
        assert "too hot" in picture(app)
        assert "Stop the sale" not in picture(app)


async def test_sessions_screen_uses_the_sites_name_for_a_buyer():
    site = RecordingSite(1)
    sale = SiteEvent(
        at_us=1, kind=SiteEventKind.SALE, receipt=LAST_SALE + "00", who="card 380d6ad1"
    )
    site._view = msgspec.structs.replace(site._view, events=(sale,))
    session = {"dialogue": "d1", "receipt": LAST_SALE, "partner": "2e" * 32, "state": "settled"}
    app = app_of(site, news(0, "mill", "session", **session), start="sessions")
    async with app.run_test(size=(80, 24)):
        await shown(app, "card 380d6a")
