"""The exposition: what was counted, with its names and units, and sums that fit together."""

from pathlib import Path

from ledger_core import Policy, Verdict, log_key, validator_key
from ledger_core.units import US_PER_S
from tangleway.node.process.exposition import ValidatorExposition
from tangleway.node.process.metrics import ValidatorCounts
from tangleway.node.server import AdmissionQueue
from tests.support.node.street import (
    ANN,
    BEN,
    NODE_PAIR,
    START_US,
    STRANGER,
    SUPPLY,
    HandClock,
    notary_of,
    opened,
    pay,
    request,
)
from tests.support.node.street_exposition import exposition_of, figures, node_of

POLICY = Policy(
    log_key("street", NODE_PAIR.public_key), (validator_key("city", BEN.public_key),), 1
)
"""A validator has to sign, and none is there."""


async def test_node_metrics_report_verdicts_batches_queues_balances_and_lag(tmp_path: Path) -> None:
    clock, admission = HandClock(), AdmissionQueue()
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock, policy=POLICY) as notary:
            node = node_of(state, notary, clock=clock, admission=admission)
            exposition = exposition_of(state, notary, clock=clock, node=node, admission=admission)
            node.receive(request([pay(ANN, BEN), pay(ANN, BEN, sequence=7)]))
            node.receive(request([pay(STRANGER, BEN)], number=2))
            waiting = figures(exposition.gather())
            clock.now_us += 4_000
            await node.judge_batch()
            node.finish_batch()
            clock.now_us = START_US + 3 * US_PER_S
            metrics = figures(exposition.gather())
    assert waiting["tangleway_queue_cost_records"] == 3
    assert (waiting["tangleway_queue_lanes"], waiting["tangleway_queue_issuers"]) == (2, 2)
    assert metrics["tangleway_queue_cost_records"] == 0
    assert metrics["tangleway_records_accepted_total"] == 1
    assert metrics["tangleway_records_refused_total:SEQUENCE_GAP"] == 1
    assert metrics["tangleway_records_refused_total:UNKNOWN_ISSUER"] == 1
    assert metrics["tangleway_records_refused_total:EXPIRED"] == 0
    assert metrics["tangleway_batch_records_sum"] == 3
    assert metrics["tangleway_batch_records_bucket:2"] == 0
    assert metrics["tangleway_batch_records_bucket:4"] == 1
    assert metrics["tangleway_submission_seconds_count"] == 2
    assert metrics["tangleway_submission_seconds_sum"] == 0.008
    assert metrics["tangleway_submission_seconds_bucket:0.003"] == 0
    assert metrics["tangleway_submission_seconds_bucket:0.005"] == 2
    assert metrics["tangleway_log_write_seconds_count"] == 1
    assert metrics["tangleway_validation_seconds_count"] == 1
    assert metrics["tangleway_supply_units"] == SUPPLY
    assert metrics["tangleway_balances_units"] + metrics["tangleway_holds_units"] == SUPPLY
    assert metrics["tangleway_checkpoint_lag_records"] == 1
    assert metrics["tangleway_final_lag_records"] == metrics["tangleway_log_records"] == 2
    assert (
        metrics["tangleway_final_lag_seconds"] == metrics["tangleway_checkpoint_age_seconds"] == 3
    )


async def test_every_refusal_verdict_has_a_counter_from_the_start(tmp_path: Path) -> None:
    """Otherwise rates could not be computed."""
    async with opened(tmp_path, HandClock()) as state:
        with notary_of(state, tmp_path) as notary:
            metrics = figures(exposition_of(state, notary, clock=HandClock()).gather())
    named = {
        name.partition(":")[2] for name in metrics if name.startswith("tangleway_records_refu")
    }
    assert named == {verdict.name for verdict in Verdict} - {"ACCEPTED", "ALREADY_ACCEPTED"}


async def test_finality_lag_is_zero_if_all_transactions_are_final(tmp_path: Path) -> None:
    clock = HandClock()
    async with opened(tmp_path, clock) as state:
        with notary_of(state, tmp_path, clock=clock) as notary:
            clock.now_us += 60 * US_PER_S
            metrics = figures(exposition_of(state, notary, clock=clock).gather())
    assert metrics["tangleway_final_lag_records"] == metrics["tangleway_final_lag_seconds"] == 0
    assert metrics["tangleway_checkpoint_age_seconds"] == 60


def test_validator_metrics_report_progress_cosigned_size_and_alarms() -> None:
    """An alarm keeps its position until the next signature."""
    counts = ValidatorCounts(size=5)
    exposition = ValidatorExposition(counts=counts)
    counts.took(10, took_us=2_000_000)
    counts.seen_size = 20
    counts.alarm(15)
    metrics = figures(exposition.gather())
    assert metrics["tangleway_judged_size_records"] == 15
    assert metrics["tangleway_behind_records"] == 5
    assert metrics["tangleway_judged_records_total"] == 10
    assert metrics["tangleway_judging_seconds_total"] == 2
    assert (metrics["tangleway_alarms_total"], metrics["tangleway_alarm_position"]) == (1, 15)
    assert any(name.startswith("tangleway_engine_info:") for name in metrics)
    counts.cosigned(15)
    metrics = figures(exposition.gather())
    assert metrics["tangleway_cosigned_size_records"] == 15
    assert (metrics["tangleway_alarms_total"], metrics["tangleway_alarm_position"]) == (1, -1)
