"""A viewer shows the kinds that sellers and kiosks report, and free text where they report none."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import msgspec
import pytest

from tangleway.alerts.alert import Alert, fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.barriers import CAMERA_FAULT, EXIT_SHUT
from tangleway.alerts.kinds.kiosk import SHORTFALL
from tangleway.alerts.local_reports import KIOSK, read_local_report, report_file
from tangleway.dashboard.model import take
from tangleway.dashboard.status import status_of
from tangleway.kiosk import own_alerts
from tests.support.dashboard.received import model_of, news, until
from tests.support.patience import beside, until as wait_until
from tests.support.town.shops import charger
from tests.support.town.town import Town


def status_after(*messages):
    return status_of(until(model_of(*messages), 2))


def seller(faults, alerts):
    return news(0, "mill", "seller", faults=faults, open_alerts=msgspec.to_builtins(alerts))


def test_both_alerts_of_a_barrier_are_listed():
    faults = Faults({"exit": CAMERA_FAULT()}, {"exit": EXIT_SHUT(bays="3")})

    alerts = status_after(seller(faults.published, fault_alerts(faults))).alerts

    assert [(each.code, each.about, each.kind, each.remedy) for each in alerts] == [
        ("fault", "exit", "exit-shut", "go there"),
        ("fault", "exit", "camera-fault", "check its power and broker"),
    ]


@pytest.mark.alerts("general")
@pytest.mark.parametrize("alerts", [None, "all", [{"problem": 7}, 3]])
def test_fault_without_a_valid_kind_is_shown_as_free_text(alerts):
    [alert] = status_after(seller({"books": "it is hot"}, alerts)).alerts

    assert (alert.kind, alert.about) == ("general", "books")
    assert alert.text == "it is hot: check the device"


def test_warning_of_a_later_release_is_listed_but_is_no_alert():
    warning = Alert(about="1", problem="it is old: update it", kind="old", is_warning=True)

    status = status_after(seller({}, [warning]))

    assert not status.alerts
    assert [(each.kind, each.level) for each in status.warnings] == [("old", "WARN")]


@asynccontextmanager
async def publishing_kiosk(folder, monkeypatch):
    """Yield the first message of a kiosk with a shortfall."""
    sent = []
    telemetry = SimpleNamespace(publish=lambda kind, **fields: sent.append((kind, fields)))
    monkeypatch.setattr(own_alerts, "public_telemetry", lambda _: telemetry)
    async with Town(speed=1).runtime(charger(), "charger") as runtime:
        command = "tangleway site dismiss 1"
        shortfall = SHORTFALL(payer="Anna", amount="2 €", outlet="1", command=command)
        runtime.faults.add("shortfall 1f", shortfall)
        async with beside(own_alerts.KioskAlerts(runtime).publish(folder)):
            await wait_until(lambda: sent)
            yield sent[0]


async def test_kiosk_without_a_site_publishes_its_alerts_but_no_names(tmp_path, monkeypatch):
    async with publishing_kiosk(tmp_path, monkeypatch) as (kind, fields):
        [own] = read_local_report(report_file(tmp_path, KIOSK)).alerts
        assert "Anna" in own.problem
    model = until(model_of(news(0, "kiosk-1", kind, **fields)), 2)

    [alert] = model.alerts.open
    assert (alert.subject, alert.kind) == ("kiosk-1", "shortfall")
    assert alert.text.startswith("shortfall: a driver has paid less")
    assert not model.agents

    take(model, news(3, "mill", "seller", faults={"shortfall 1f": "Anna has paid less: ask"}))
    assert [each.subject for each in until(model, 5).alerts.open] == ["mill"]
