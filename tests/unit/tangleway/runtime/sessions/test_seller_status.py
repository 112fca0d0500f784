"""What a seller tells of itself: to watchers and to Prometheus the same."""

import asyncio
import re
from types import SimpleNamespace
from typing import Any
from urllib.request import urlopen

import pytest
import structlog
from structlog.testing import capture_logs

from tangleway.alerts.faults import Faults
from tangleway.basics.recent_warnings import RecentWarnings
from tangleway.runtime import MemoryJournal, SystemClock, end_tasks
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.sessions.seller.status import SellerStatus
from tests.support.patience import PATIENCE_S


def status_of(reported: list[dict[str, Any]], **settings: object) -> SellerStatus:
    """Return the status of a site with one dead outlet, a wrong clock, a rival and no node."""
    clock = SystemClock()
    runtime: Any = SimpleNamespace(
        clock=clock,
        faults=Faults(),
        own=None,
        warnings=RecentWarnings(),
        log=structlog.get_logger(),
        settings=SimpleNamespace(**settings),
        clock_offset=SimpleNamespace(fault="the clock is wrong: set it"),
        discovery=SimpleNamespace(trouble="another program uses this name: end it"),
        ledger=SimpleNamespace(trouble="nothing listens there"),
        telemetry=SimpleNamespace(
            publish=lambda _kind, **fields: reported.append(fields), repeats_status=True
        ),
    )
    seller: Any = SimpleNamespace(
        status={"outlets": {"1": "faulted", "2": "free"}, "faults": {"1": "no call: see to it"}}
    )
    return SellerStatus(runtime, seller, SalesBook(MemoryJournal(), clock))


@pytest.mark.alerts("clock-wrong", "name-in-use")
async def test_status_lists_outlet_clock_name_and_ledger_faults() -> None:
    reported: list[dict[str, Any]] = []
    reporting = asyncio.create_task(status_of(reported).report())
    await asyncio.sleep(0)
    await end_tasks(reporting)
    assert list(reported[0]["faults"]) == ["1", "clock", "name", "ledger"]
    assert "nothing listens there" in reported[0]["faults"]["ledger"]


@pytest.mark.alerts("receipt-not-issued")
def test_receipt_that_cannot_be_issued_raises_an_alert() -> None:
    status = status_of([])
    status._sales.receipt_fault = "a receipt cannot be issued: the book is locked"

    kinds = {each["about"]: each["kind"] for each in status.news["open_alerts"] if "kind" in each}

    assert kinds["receipts"] == "receipt-not-issued"


async def test_prometheus_metrics_list_each_fault_with_its_reason() -> None:
    with capture_logs() as logs:
        reporting = asyncio.create_task(status_of([], prometheus="127.0.0.1:*").report())
        await asyncio.sleep(0)
        [url] = [each["url"] for each in logs if "url" in each]
        text = await asyncio.to_thread(lambda: urlopen(url, timeout=PATIENCE_S).read().decode())
        await end_tasks(reporting)
    assert 'tangleway_places{state="faulted"} 1.0' in text
    assert len(re.findall("^tangleway_fault{", text, re.MULTILINE)) == 4
    assert 'tangleway_alert{about="clock",kind="clock-wrong",severity="urgent"} 1.0' in text
    assert 'tangleway_fault{about="1",reason="no call: see to it"} 1.0' in text
