"""An alert leads to its outlet, rings the bell once, and is counted in the window's title."""

import re

import msgspec
import pytest

from charger_agent.staff import OutletCondition, OutletView, SiteAlert, SiteReply, SiteView
from tangleway.alerts.alert import Alert, Level
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.attention import NewAlerts, window_title
from tangleway.dashboard.screens.outlet_page import OutletPagePane
from tangleway.dashboard.site_link import SiteLink
from tests.support.dashboard.questions import answer
from tests.support.dashboard.received import metrics, model_of
from tests.support.patience import until
from tests.unit.tangleway.dashboard.still import StillViewer, picture

FAULT = Alert(subject="mill", about="2", problem="it is wet: dry it")
PRICES = Alert(subject="mill", about="prices", problem="they are late", level=Level.WARN)


class FaultySite(SiteLink):
    """A site with three stations, which records its commands."""

    def __init__(self, about, **outlets):
        super().__init__("mill")
        self.commands = []
        self.about = about
        self._outlets = {"state": OutletCondition.FREE} | outlets

    async def send(self, verb, **fields):
        if verb not in {"show", "history"}:
            self.commands.append((verb, fields["target"]))
            return SiteReply(text=f"{verb} is done")
        alert = SiteAlert(about=self.about, text="wet: dry it", since_us=2**60, kind="outlet-fault")
        outlets = [OutletView(name=it, **{"station": f"CP{it}"} | self._outlets) for it in "123"]
        alerts = (alert,) if self.about else ()
        view = SiteView(name="mill", as_of_us=1, outlets=tuple(outlets), alerts=alerts)
        facts = msgspec.to_builtins(view) if verb == "show" else {"as_of_us": 1}
        return SiteReply(text="mill", facts=facts)


def app_of(site, **options):
    return DashboardApp(StillViewer(model_of(metrics(0))), site=site, **options)


async def shown(app, text):
    await until(lambda: text in picture(app), f"{text!r} on the screen")


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("about", "keys", "command"),
    [
        (("2",), ["R"], ("reset", "CP2")),
        (("2", "3"), ["c"], ("close", "2")),
        (("CP3",), ["R"], ("reset", "CP3")),
        (("2",), ["enter", "R"], ("reset", "CP2")),
        (("2",), ["enter", "escape", "u"], ("unlock", "2")),
    ],
)
async def test_key_on_an_alert_commands_its_outlet(about, keys, command):
    site = FaultySite(about)
    app = app_of(site)
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "9 explains what to do")
        await pilot.press("9")
        await shown(app, "Enter Show  R Reset  c Close")

        await pilot.press(*keys)
        await answer(pilot, "x")
        await until(lambda: site.commands, "the command")

    assert site.commands == [command]


def words_of(app):
    return " ".join(re.sub("[│┃█▊▎]", " ", picture(app)).split())


@pytest.mark.heavy
@pytest.mark.parametrize("keys", [["9"], ["8"], ["9", "enter"]])
async def test_wallbox_is_offered_no_command_or_remedy_of_a_station(keys):
    app = app_of(FaultySite(("2",), station=""))
    async with app.run_test(size=(120, 35)) as pilot:
        await shown(app, "wet")
        await pilot.press(*keys)
        await shown(app, "o Messages")
        await pilot.press("R", "u")

        assert not re.search("Reset|Restart station|site reset|Unlock|OCPP", words_of(app))


@pytest.mark.heavy
async def test_remedy_at_a_station_names_its_reset_and_the_report_opens_from_its_alert():
    app = app_of(FaultySite(("2",)))
    async with app.run_test(size=(120, 35)) as pilot:
        await shown(app, "wet")
        await pilot.press("9")
        await until(lambda: "site reset STATION" in words_of(app), "the remedy")
        await pilot.press("p")

        assert isinstance(app.pane, OutletPagePane)


@pytest.mark.heavy
@pytest.mark.parametrize(("key", "words"), [("c", "Its sale goes on"), ("u", "This ends its sale")])
@pytest.mark.parametrize("receipt", ["", "0123456789ab"])
async def test_question_says_what_happens_to_a_running_sale(key, words, receipt):
    app = app_of(FaultySite(("2",), state=OutletCondition.FAULTED, receipt=receipt))
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "wet")
        await pilot.press("9", key)
        await shown(app, "outlet 2")
        await until(lambda: "Now faulted" in picture(app), "the question")

        assert (words in words_of(app)) == bool(receipt)


@pytest.mark.heavy
async def test_keys_do_nothing_on_an_alert_without_an_outlet():
    app = app_of(FaultySite(("kiosk",)))
    async with app.run_test(size=(80, 24)) as pilot:
        await shown(app, "9 explains what to do")
        await pilot.press("9", "R")

        assert "Reset" not in picture(app)
        assert "Restart" not in picture(app)


@pytest.mark.heavy
@pytest.mark.parametrize(("has_bell", "rings"), [(True, 1), (False, 0)])
async def test_dashboard_rings_for_a_new_alert_unless_the_bell_is_off(has_bell, rings):
    site, rung = FaultySite(()), []
    app = app_of(site, bell=has_bell)
    app.bell = lambda: rung.append(1)
    async with app.run_test(size=(80, 24)):
        await shown(app, "CP1")
        app.update_content()
        site.about = ("2",)
        await shown(app, "9 explains what to do")
        app.update_content()
        app.update_content()

    assert len(rung) == rings


def test_only_a_new_urgent_alert_rings_and_one_that_comes_and_goes_rings_once():
    model, new = model_of(metrics(0)), NewAlerts()

    def rings(*alerts, after_s=10):
        model.now_us += after_s * 10**6
        model.alerts.update(alerts, model.now_us)
        return new.has_any(model)

    earlier = Alert(about="1", problem="it was there before", at_us=1)
    assert [rings(), rings(earlier), rings(PRICES)] == [False, False, False]
    assert [rings(FAULT), rings(FAULT), rings(after_s=100), rings(FAULT)] == [True, *[False] * 3]
    assert [rings(after_s=130), rings(FAULT)] == [False, True]


def test_window_title_counts_the_alerts_and_has_no_control_characters():
    model = model_of(metrics(0))
    model.alerts.update([], 1)
    assert window_title(model, "") == "tangleway"

    model.alerts.update([FAULT, PRICES], 1)
    assert window_title(model, "mill\x07") == "2 alerts - mill  - tangleway"
