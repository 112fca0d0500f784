"""What is checked while a simulation goes on: each thing that can be wrong is seen."""

from collections.abc import Callable
from typing import cast

import pytest
from msgspec.structs import replace

from ledger_core import KeyPair, genesis
from scenarios.simulation.watch import SessionNews, Watch
from tangleway.negotiation import DialogueState, Role, Service
from tangleway.node.log import LogEntry
from tangleway.node.store import OpenedLedger
from tangleway.runtime import Entry

PAIR = KeyPair.from_seed(bytes(32))


class BrokenLedger:
    """A ledger and its log as a faulty node would have them."""

    def __init__(self, *, balances: int = 100, issued_at: int = 1) -> None:
        self.supply, self.balances_total, self.holds_total, self.size = 100, balances, 0, 1
        record = genesis(PAIR, network=1, target=PAIR.public_key, amount=100, issued_at=issued_at)
        self._entry = LogEntry(first=0, at_us=1, records=record.tobytes())

    @property
    def ledger(self) -> "BrokenLedger":
        return self

    log = ledger

    def entries(self, first: int = 0) -> list[LogEntry]:
        return [self._entry]


def broken(watch: Watch) -> list[str]:
    """Return the names of what does not hold."""
    return [finding.name for finding in watch.findings() if not finding.ok]


def entry(deadline_us: int) -> Entry:
    """Return an open dialogue with a deadline."""
    memory = DialogueState(
        role=Role.SELLER, dialogue=bytes(16), partner=bytes(32), service=Service.TOLL, network=1
    )
    memory.deadline_us = deadline_us
    return Entry(
        dialogue="aa",
        role="seller",
        service="toll",
        partner="bb",
        state="offered",
        snapshot=memory.encode(),
        opened_at_us=1,
        changed_at_us=1,
    )


@pytest.mark.parametrize(
    ("ledgers", "names"),
    [
        ([BrokenLedger(), BrokenLedger()], []),
        ([BrokenLedger(balances=99)], ["supply_conserved_always"]),
        ([BrokenLedger(), BrokenLedger(issued_at=2)], ["positions_kept"]),
    ],
)
def test_money_vanishing_from_the_ledger_or_a_rewritten_log_entry_is_detected(
    ledgers: list[BrokenLedger], names: list[str]
) -> None:
    watch = Watch()
    for each in ledgers:
        watch.check_batch(cast("OpenedLedger", each))
    assert broken(watch) == names
    assert len(watch.announced) == 1


def test_replaced_transaction_is_a_violation_only_if_it_was_final() -> None:
    """A lost transaction that was not final is no longer awaited."""
    watch = Watch()
    size = 0
    watch.final_size = lambda: size
    for each in (BrokenLedger(), BrokenLedger(issued_at=2)):
        watch.check_batch(cast("OpenedLedger", each))
    size = 1
    assert broken(watch) == []
    assert len(watch.lost) == len(watch.announced) == 1
    watch.check_batch(cast("OpenedLedger", BrokenLedger()))
    assert broken(watch) == ["positions_kept"], "now it is final"


@pytest.mark.parametrize(
    ("second_look", "names"),
    [
        (lambda line: line, ["deadlines_met"]),
        (lambda line: replace(line, snapshot=entry(30).snapshot), []),
    ],
)
def test_missed_deadline_is_reported_at_the_second_check_unless_it_was_extended_meanwhile(
    second_look: Callable[[Entry], Entry], names: list[str]
) -> None:
    watch = Watch()
    line = entry(10)
    watch.check_deadlines([("gate", 20, line)])
    assert broken(watch) == []
    watch.check_deadlines([("gate", 20, second_look(line))])
    assert broken(watch) == names


@pytest.mark.parametrize(
    ("changes", "names"),
    [
        ({}, []),
        ({"delivered": 151}, ["one_slice_always"]),
        ({"delivered": 151, "vouched": 51}, []),
        ({"delivered": 160, "service": "park", "jump": 10}, []),
        ({"delivered": 161, "service": "park", "jump": 10}, ["one_slice_always"]),
        ({"delivered": 151, "role": "buyer"}, []),
        ({"delivered": 151, "service": "toll"}, []),
        ({"delivered": 151, "state": "settled"}, []),
    ],
)
def test_seller_delivering_more_than_one_instalment_ahead_of_payment_is_detected(
    changes: dict[str, object], names: list[str]
) -> None:
    watch = Watch()
    news = SessionNews(
        dialogue="aa",
        role="seller",
        service="charge",
        state="delivering",
        delivered=150,
        vouched=50,
        slice=100,
    )
    watch.check_telemetry("mill", cast("SessionNews", {**news, **changes}))
    assert broken(watch) == names


def test_unfinished_vehicles_are_listed_with_their_reason_or_activity() -> None:
    watch = Watch()
    for name, doing, activity in (
        ("anna", "looking for a charger", "seeking"),
        ("anna", "gave up: nobody sells for 6", "gave_up"),
        ("anna", "done", "done"),
        ("bert", "charging at mill", "charging"),
        ("cleo", "done", "done"),
    ):
        watch.check_telemetry(name, cast("SessionNews", {"doing": doing, "activity": activity}))
    assert watch.unfinished == ("anna gave up: nobody sells for 6", "bert was charging at mill")
    assert not broken(watch)
