"""What a dashboard says does not depend on when it was opened, and names nothing twice."""

import pytest

from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.dashboard.app import DashboardApp
from tangleway.dashboard.past_sales import JournalSales
from tangleway.dashboard.site_sessions import merge_sessions
from tests.support.dashboard.received import at, model_of, news, session
from tests.unit.tangleway.dashboard.evening_site import VIEW
from tests.unit.tangleway.dashboard.still import StillViewer
from tests.unit.tangleway.dashboard.still_site import StillSales, settled_picture


def test_telemetry_gives_a_late_viewer_the_start_time_of_a_sale():
    model = model_of(session(600, "delivering", by="berta", age_us=590_000_000))

    assert model.sessions["d1"].opened_us == at(10)


async def test_start_time_of_a_running_sale_is_taken_from_the_journal():
    model = model_of(news(0, "mill", "session", dialogue="d1", receipt="1a" * 6, state="held"))
    merge_sessions(model, VIEW, ())
    source = StillSales(VIEW, [])
    _, open_sales = source.poll()
    open_sales[:] = [each._replace(opened_us=at(-3_600)) for each in open_sales]
    past = JournalSales(lambda: source)
    await past.refresh(model)

    assert [each.opened_us for each in past.running(model)] == [at(-3_600)] * 2


@pytest.mark.heavy
async def test_overview_shows_the_sales_count_while_no_purchase_is_running():
    model = model_of(news(0, "bridge", "seller", sales={"today": [2, 500_000]}))
    async with DashboardApp(StillViewer(model)).run_test(size=(80, 24)) as pilot:
        screen = await settled_picture(pilot)

    assert "2 sales" in screen
    assert "No purchase right now" in screen


@pytest.mark.parametrize(
    ("about", "problem", "shown"),
    [
        ("2", "outlet '2' is faulted (wet): repair it", "2: faulted (wet): repair it"),
        ("2", "outlet '2' is faulted: outlet '2': hot: wait", "2: faulted: hot: wait"),
        ("2", "outlet '2' does not answer: check it", "2: does not answer: check it"),
        (
            "2",
            "the wallbox of outlet '2' is silent: check it",
            "2: its wallbox is silent: check it",
        ),
        ("2", "outlet '22' overloads the circuit: x", "2: outlet '22' overloads the circuit: x"),
        ("exit", "gate 'exit': 'relay' is offline: x", "exit: 'relay' is offline: x"),
        ("gate", "gate 'bridge': 'relay' is offline: x", "gate: 'relay' is offline: x"),
        ("a (1", "outlet 'a (1' is faulted: x", "a (1: faulted: x"),
    ],
)
def test_alert_text_does_not_repeat_the_outlet_or_gate_name(about, problem, shown):
    assert [each.text for each in fault_alerts(Faults.quoting({about: problem}))] == [shown]
