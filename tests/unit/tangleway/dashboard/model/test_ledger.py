"""The ledger's own numbers."""

import pytest

from tangleway.dashboard.model import take
from tangleway.dashboard.model.ledger import percentile
from tangleway.dashboard.observed import AccountSeen, AlarmRaised, EventsLost
from tests.support.dashboard.received import (
    SUPPLY,
    at,
    began,
    final,
    key,
    ledger_state,
    metrics,
    model_of,
    records,
    refused,
    tx_id,
)


@pytest.mark.parametrize(
    ("values", "percent", "expected"),
    [([], 50, None), ([5.0], 95, 5.0), ([3.0, 1.0, 2.0], 50, 2.0), (list(range(100)), 95, 94)],
)
def test_percentile_uses_the_nearest_rank_and_is_none_without_values(
    values: list[float], percent: float, expected: float | None
) -> None:
    assert percentile(values, percent) == expected


def test_supply_check_is_unknown_before_metrics_and_then_follows_them() -> None:
    model = model_of()
    assert model.ledger.is_conserved is None
    take(model, metrics(0))
    assert model.ledger.is_conserved is True
    take(model, metrics(1, holds=4))
    assert model.ledger.is_conserved is False


def test_new_boot_number_is_counted_and_logged_as_a_node_restart() -> None:
    model = model_of(metrics(0), metrics(1), metrics(2, boot=2))
    assert model.ledger.restarts == 1
    assert model.log.lines[-1].text == "the node has restarted"


def test_transactions_fetched_late_from_the_node_are_not_logged_as_missed() -> None:
    reported = records(8, 1, 2)
    model = model_of(
        ledger_state(0, size=1, records=records(0, 0).records, records_at_us=(at(0),)),
        ledger_state(9, size=3, records=reported.records, records_at_us=(at(8), at(8))),
    )
    assert len(model.tangle.transactions) == 3
    assert not any("missed" in line.text for line in model.log.lines)
    assert model.tangle.evicted == 0


def test_transactions_that_are_not_fetched_after_a_gap_are_reported_as_missed() -> None:
    reported = records(8, 99)
    model = model_of(
        ledger_state(0, size=1, records=records(0, 0).records, records_at_us=(at(0),)),
        ledger_state(9, size=100, records=reported.records, records_at_us=(at(8),)),
    )
    assert model.tangle.evicted == 98
    assert model.log.lines[-1].text.startswith("98 transactions were missed")


def test_final_checkpoint_updates_validator_progress_and_finality_latency() -> None:
    state = ledger_state(0, quorum=2, validators=("city", "auditor", "toll"))
    model = model_of(state, records(1, 0, 1), final(1.25, 2, "city", "toll"))
    validators = model.ledger.validators
    assert {name: one.size for name, one in validators.items()} == {
        "city": 2,
        "auditor": 0,
        "toll": 2,
    }
    assert validators["auditor"].behind == 1
    assert model.ledger.waits_ms == [250.0, 250.0]


def test_transactions_are_never_shown_as_final_if_the_quorum_is_zero() -> None:
    model = model_of(records(1, 0, 1), final(1.5, 2))
    assert model.tangle.has_quorum
    take(model, ledger_state(2, size=2, quorum=0))
    assert {model.tangle.standing(tx) for tx in model.tangle.transactions.values()} == {"accepted"}


def test_refused_transactions_are_counted_by_verdict_and_logged() -> None:
    model = model_of(began(), refused(1, 5), refused(2, 6), refused(3, 7, "EXPIRED"))
    assert model.ledger.refusals == {"SEQUENCE_USED": 2, "EXPIRED": 1}
    assert [one.who for one in model.log.lines[1:]] == ["anna"] * 3
    assert model.tangle.transactions[tx_id(5)].verdict == "SEQUENCE_USED"


def test_repeated_alarm_is_counted_each_time_but_logged_once() -> None:
    alarm = AlarmRaised(at_us=at(1), by="node", about="city", reason="another tree")
    model = model_of(ledger_state(0, validators=("city",)), alarm, alarm)
    assert model.ledger.validators["city"].alarms == 2
    [alert] = model.alerts.open
    assert alert.key == "evidence city"
    assert alert.text == "its ledger differs: ask its operator why; payments continue"
    assert sum("alarm by node" in line.text for line in model.log.lines) == 1


def test_missed_events_are_counted_and_logged() -> None:
    model = model_of(
        EventsLost(at_us=at(0), topic="refused", count=7), EventsLost(at_us=at(1), topic="final")
    )
    assert (model.ledger.gaps, model.ledger.lost) == (2, 7)
    assert "were missed" in model.log.lines[-1].text


def test_chart_of_accepted_transactions_follows_the_node_metrics() -> None:
    model = model_of(metrics(0), records(0.2, 0, 1), final(0.4, 1), final(0.6, 2), metrics(1))
    assert model.charts.accepted.last == 2.0


def test_queried_balance_is_stored_on_the_agent_with_its_time() -> None:
    model = model_of(began(), AccountSeen(at_us=at(3), key=key("anna"), balance=SUPPLY))
    assert (model.agents["anna"].balance, model.agents["anna"].balance_us) == (SUPPLY, at(3))
