"""A site has one list of alerts: each trouble is in it once, for all screens and `status`."""

import gzip
import re

import pytest
from msgspec.structs import replace

from charger_agent.staff import SiteAlert, SiteEvent, SiteEventKind
from tangleway.alerts.kinds import network
from tangleway.alerts.local_reports import LocalReport
from tangleway.alerts.staff_link import SeenBadge
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.drawing.alert_texts import heading
from tangleway.dashboard.model import advance, new_model, take
from tangleway.dashboard.observed import ReportRead, SourceBeat, SourceDown
from tangleway.dashboard.recording import Recorder
from tangleway.dashboard.site_alerts import merge_alerts
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, VIEW
from tests.unit.tangleway.dashboard.still import StillViewer
from tests.unit.tangleway.dashboard.still_site import StillSite, settled_picture

NOW_US, SECOND_US = VIEW.as_of_us, 10**6

FAULT = "the station has found a ground fault: have an electrician check its cable and socket"

BADGE = SeenBadge(badge="0A0B0C0D", outlet="3", at_us=NOW_US)

REMEDIES = ("Check that it runs", "Have an electrician check", "Add it to the members' file")


def view_with(faults, **more):
    alerts = (
        SiteAlert(about=tuple(about.split(", ")), text=text, since_us=NOW_US - 600 * SECOND_US)
        for about, text in faults.items()
    )
    return replace(VIEW, alerts=tuple(alerts), **more)


NO_BROKER = str(network.NO_BROKER())
NO_NODE = str(network.NO_NODE())
THREE_TROUBLES = view_with({"2": FAULT, "ledger": NO_NODE}, unknown_badges=(BADGE,))


def watching(*, lost=""):
    """Return the model of a viewer that has watched node and broker for a while."""
    model = new_model(NOW_US - 5 * SECOND_US, sources={"ledger": "", "broker": ""})
    for at_us in range(model.now_us, NOW_US + 1, SECOND_US):
        for source in model.sources:
            take(model, SourceBeat(at_us=at_us, source=source))
    if lost:
        take(model, SourceDown(at_us=NOW_US, source=lost, reason=""))
    return model


def headings(model, view):
    merge_alerts(model, view)
    return [heading(model, each) for each in model.shown_alerts()]


@pytest.mark.parametrize(
    "model",
    [
        watching,
        lambda: watching(lost="ledger"),
        lambda: new_model(NOW_US, sources={"ledger": "", "broker": ""}),
    ],
    ids=["only the site sees it", "both see it", "the dashboard has just opened"],
)
def test_ledger_outage_seen_by_site_or_dashboard_gives_one_alert_with_its_start_time(model):
    model = model()

    assert headings(model, view_with({"ledger": NO_NODE})) == ["Ledger: the node does not answer"]
    assert model.shown_alerts()[0].at_us == NOW_US - 600 * SECOND_US


DYING = "it keeps dying (killed): see its log"


@pytest.mark.parametrize(
    ("lost", "faults", "remedy"),
    [
        ("broker", {"broker": NO_BROKER}, "check that it runs, and the network"),
        ("ledger", {"own ledger": NO_NODE}, "check that it runs, and the network"),
        (
            "ledger",
            {"ledger": NO_NODE, "debts": "mill owes 1 €: wait", "kiosk's debts": "it owes: wait"},
            "check that it runs, and the network",
        ),
        ("ledger", {"ledger": NO_NODE, "node process": DYING}, "see its log"),
        ("", {"kiosk": "it is down: start it", "kiosk process": DYING}, "see its log"),
        ("", {"1, 2": "station 'CP1' is offline: check its power"}, "check its power"),
    ],
)
def test_related_faults_are_merged_into_one_alert(lost, faults, remedy):
    model, runners = watching(lost=lost), {it: faults[it] for it in faults if "process" in it}
    take(model, ReportRead(at_us=NOW_US, agent="mill", report=LocalReport(runner_faults=runners)))
    merge_alerts(model, view_with(faults))

    [alert] = model.shown_alerts()
    assert alert.remedy.startswith(remedy)


def test_an_outlets_alert_names_its_station():
    assert headings(watching(), view_with({"2": FAULT})) == [
        "Outlet 2 at CP2: the station has found a ground fault"
    ]


def test_outage_reported_by_the_site_is_not_logged_as_over_when_the_dashboard_sees_it_too():
    model, view = watching(), view_with({"ledger": NO_NODE})
    merge_alerts(model, view)
    take(model, SourceDown(at_us=NOW_US, source="ledger", reason=""))
    merge_alerts(model, view)

    assert not any("is over" in each.text for each in model.log.lines)


def test_status_summary_lists_faults_as_alerts_and_an_unknown_rfid_badge_as_a_warning():
    model = watching(lost="ledger")
    merge_alerts(model, THREE_TROUBLES)
    status = status_of(model)

    assert [(each.subject, each.about, each.cause) for each in status.alerts] == [
        ("ledger", "", "the node does not answer"),
        ("mill", "2", "the station has found a ground fault"),
    ]
    assert [each.cause for each in status.warnings] == ["unknown badge 0A0B0C0D at outlet 3"]
    assert sum(each.startswith(("alert", "warning")) for each in summary(model)) == 3


def test_alerts_end_once_the_site_no_longer_reports_the_faults():
    model = watching()
    merge_alerts(model, THREE_TROUBLES)

    assert headings(model, view_with({})) == []


def test_recording_contains_alerts_but_no_rfid_badge_ids(tmp_path):
    model, recorder = watching(), Recorder(tmp_path / "site.rec")
    merge_alerts(model, THREE_TROUBLES)
    recorder.take(SourceBeat(at_us=NOW_US, source="ledger"), model)
    recorder.close()

    recorded = gzip.decompress((tmp_path / "site.rec").read_bytes()).decode()
    assert "ground fault" in recorded
    assert BADGE.badge not in recorded


def test_each_refund_and_outlet_closure_is_logged_once():
    def command(verb, text, *, age_s):
        at_us, kind = NOW_US - age_s * SECOND_US, SiteEventKind.COMMAND
        return SiteEvent(at_us=at_us, kind=kind, code=verb, who="eva", reason="cable", text=text)

    model, old = watching(), command("close", "outlet 1 is closed", age_s=90_000)
    closure = command("close", "outlet 3 is closed", age_s=60)
    for text in ("", "1.00 € were refunded", "1.00 € were refunded"):
        merge_alerts(model, view_with({}, events=(old, closure, command("refund", text, age_s=1))))
        merge_alerts(model, None)

    assert [each.text for each in model.log.lines] == [
        "close: outlet 3 is closed (eva: cable)",
        "refund: 1.00 € were refunded (eva: cable)",
    ]


def dashboard(view, *, lost="ledger", history=HISTORY):
    return DashboardApp(StillViewer(watching(lost=lost)), site=StillSite(view, history))


async def screen_after(pilot, *keys):
    await until(lambda: pilot.app.viewer.shown.site.heard_us, "the site's answer")
    await pilot.press(*keys)
    return " ".join((await settled_picture(pilot)).replace("│", " ").split())


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("size", "history"), [((80, 24), HISTORY), ((100, 40), None), ((140, 40), HISTORY)]
)
async def test_current_alerts_appear_on_the_overview_the_alerts_screen_and_the_log(size, history):
    async with dashboard(THREE_TROUBLES, history=history).run_test(size=size) as pilot:
        overview, alerts, log = [await screen_after(pilot, key) for key in "197"]

    for screen in (overview, alerts):
        assert all(each in screen for each in REMEDIES)
    for screen in (overview, alerts, log):
        assert "3 alerts (key 9)" in screen
        assert [screen.count(each) for each in ("does not answer", BADGE.badge)] == [
            1 + (screen is log),  # The log also has the line of its start.
            1,
        ]


@pytest.mark.heavy
async def test_pressing_9_opens_a_scrollable_list_with_the_full_text_of_every_alert():
    faults = {f"part {each}": f"{FAULT} number {each}" for each in range(12)}
    async with dashboard(view_with(faults), lost="").run_test(size=(80, 24)) as pilot:
        assert "9 shows all 12 in full" in await screen_after(pilot)
        first, last = await screen_after(pilot, "9"), await screen_after(pilot, "end")

    assert set(re.findall(r"socket number (\d+)\.", first + last)) == set(map(str, range(12)))


@pytest.mark.heavy
@pytest.mark.parametrize("badges", [(), (BADGE,)])
async def test_log_screen_says_no_alerts_only_without_even_an_unknown_badge_warning(badges):
    async with dashboard(view_with({}, unknown_badges=badges), lost="").run_test() as pilot:
        assert ("no alerts" in await screen_after(pilot, "7")) is (not badges)


@pytest.mark.heavy
async def test_only_the_values_of_a_silent_source_are_dimmed():
    def dimmed():
        widgets = (each for each in app.screen.query("*") if each.styles.text_opacity < 1)
        return {pane.id for each in widgets for pane in each.ancestors if hasattr(pane, "NAME")}

    app = dashboard(THREE_TROUBLES)
    async with app.run_test(size=(140, 40)) as pilot:
        await screen_after(pilot)
        assert dimmed() == {"tangle", "ledger", "map"}

        app._site.inform = lambda _: None  # The site freezes.
        advance(app.viewer.shown, NOW_US + 7 * SECOND_US)
        await screen_after(pilot)
        assert "overview" in dimmed()
        assert app.query_one("#site-alerts Painted").styles.text_opacity == 1
