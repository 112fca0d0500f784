"""Metrics of real processes: what Prometheus reads is what was submitted."""

import asyncio
import signal
from collections.abc import Callable
from pathlib import Path

import pytest

from ledger_core import Verdict
from tangleway.runtime import SystemClock
from tests.integration.support.validator_processes import policy_of, put_policy, validators
from tests.support.patience import LOOK_S, until
from tests.support.processes.node_process import ANN, BEN, NodeSite, running_node
from tests.support.scraping import scraped

SUBMISSIONS = 20
RECORDS = 50


@pytest.fixture(autouse=True)
def exported(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have every process of the test serve its metrics at a free port."""
    monkeypatch.setenv("TANGLEWAY_METRICS_BIND", "127.0.0.1:*")


async def eventually(url: str, condition: Callable[[dict[str, float]], bool]) -> dict[str, float]:
    """Scrape until something holds, and return what was scraped then."""
    reported: dict[str, float] = {}

    async def holds() -> bool:
        reported.update(await asyncio.to_thread(scraped, url))
        return condition(reported)

    await until(holds)
    return reported


async def submit_all(site: NodeSite) -> None:
    """Hand in good records in many submissions at a time, then a few bad ones."""
    records = [site.pay(ANN, BEN, sequence=number) for number in range(SUBMISSIONS * RECORDS)]
    async with site.client() as client:
        for start in range(0, len(records), RECORDS):
            answers = await client.submit(records[start : start + RECORDS])
            assert all(answer.verdict is Verdict.ACCEPTED for answer in answers)
        (repeated,) = await client.submit(records[0])
        assert repeated.verdict is Verdict.ALREADY_ACCEPTED
        bad = [site.pay(ANN, BEN, sequence=10_000), site.pay(BEN, ANN, sequence=0, amount=10_000)]
        answers = await client.submit(bad)
        expected = [Verdict.SEQUENCE_GAP, Verdict.INSUFFICIENT_FUNDS]
        assert [answer.verdict for answer in answers] == expected


async def test_node_and_validator_metrics_match_the_submitted_transactions(tmp_path: Path) -> None:
    """They are read under load and afterwards."""
    total = SUBMISSIONS * RECORDS
    policy_file = put_policy(tmp_path, policy_of())
    async with (
        running_node(tmp_path, policy_file=policy_file) as site,
        validators(site, ("city", "toll", "auditor")) as running,
    ):
        url = site.ready["metrics"]
        under_load = asyncio.create_task(submit_all(site))
        seen = [0.0]
        while not under_load.done():
            reported = await asyncio.to_thread(scraped, url)
            seen.append(reported["tangleway_records_accepted_total"])
            await SystemClock().sleep(LOOK_S)
        await under_load
        assert seen == sorted(seen)
        reported = await eventually(
            url, lambda reported: reported["tangleway_final_lag_records"] == 0
        )
        for one in running.values():
            of_it = await eventually(
                one.ready["metrics"],
                lambda reported: reported["tangleway_cosigned_size_records"] == total + 1,
            )
            assert of_it["tangleway_judged_records_total"] == total
            assert of_it["tangleway_behind_records"] == 0
            assert of_it["tangleway_alarm_position"] == -1
        names = ("city", "toll", "auditor")
        signed = [reported.get(f"tangleway_validator_size_records:{name}", 0) for name in names]
        assert signed.count(total + 1) >= 3
    assert reported["tangleway_records_accepted_total"] == total
    # Where no answer has come in time, a submission was sent again, whether large or small.
    again, repeated = divmod(int(reported["tangleway_records_repeated_total"]), RECORDS)
    refused = reported["tangleway_records_refused_total:SEQUENCE_GAP"]
    assert min(repeated, refused) >= 1
    assert reported["tangleway_records_refused_total:INSUFFICIENT_FUNDS"] == refused
    sent = SUBMISSIONS + again + repeated + refused
    assert reported["tangleway_submission_seconds_count"] == sent
    assert (
        reported["tangleway_batch_records_sum"] == total + again * RECORDS + repeated + 2 * refused
    )
    assert reported["tangleway_log_records"] == total + 1
    assert reported["tangleway_final_lag_seconds"] == 0
    assert reported["tangleway_queue_cost_records"] == 0
    assert reported["tangleway_disk_bytes:log.sqlite-wal"] > total * 256


async def test_metrics_port_in_use_exits_with_3(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = tmp_path / "other"
    other.mkdir()
    async with running_node(tmp_path) as site:
        bind = site.ready["metrics"].removeprefix("http://").removesuffix("/metrics")
        monkeypatch.setenv("TANGLEWAY_METRICS_BIND", bind)
        second = NodeSite(other)
        second.prepare()
        code, said = await asyncio.to_thread(second.fail)
        assert (code, said.startswith(f"{bind} is in use: stop the process that")) == (3, True)
        assert await asyncio.to_thread(site.end, signal.SIGTERM) == 0


async def test_invalid_metrics_address_exits_with_2_and_names_the_setting(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TANGLEWAY_METRICS_BIND", "9464")
    site = NodeSite(tmp_path)
    site.prepare()
    code, said = await asyncio.to_thread(site.fail)
    assert (code, said.startswith("metrics.bind is '9464', which is not an address")) == (2, True)


async def test_metrics_are_not_served_unless_configured(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("TANGLEWAY_METRICS_BIND")
    async with running_node(tmp_path) as site:
        assert "metrics" not in site.ready
