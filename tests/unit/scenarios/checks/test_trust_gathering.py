"""What operators leave behind: stores judged anew, and a receipt that is carried elsewhere."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from ledger_core import KeyPair, Note, Policy, cosign, log_key, validator_key
from scenarios.checks.trust_gathering import audit_store, try_receipt
from tangleway.node import write_policy
from tangleway.node.protocol import AskCheckpoint, Cosign, encode
from tests.support.node.street import (
    ANN,
    BEN,
    CLEO,
    NODE_PAIR,
    HandClock,
    ask,
    id_of,
    payments,
    running,
    submit,
)

SIZE = 7

POLICY = Policy(
    log_key("street", NODE_PAIR.public_key),
    (validator_key("city", ANN.public_key), validator_key("auditor", BEN.public_key)),
    2,
)


@pytest.fixture
async def store(tmp_path: Path) -> Path:
    """Return a node's store with six payments under a final checkpoint."""
    data = tmp_path / "data"
    clock = HandClock()
    async with running(data, policy=POLICY, clock=clock) as node:
        await submit(node, payments(SIZE - 1))
        node.evidence.sign_if_due()
        _, frames = ask(node, AskCheckpoint(request=1))
        note = Note.parse(frames[0])
        lines = [
            cosign(pair, name, note, at_s=1_800_000_000)
            for name, pair in (("city", ANN), ("auditor", BEN))
        ]
        node.receive([b"peer", encode(Cosign(request=2)), Note(note.text, tuple(lines)).encode()])
        clock.now_us += 10_000_000
        node.evidence.sign_if_due()  # a heartbeat, with which the final checkpoint is written down
    return data


def flip(data: Path, position: int) -> None:
    """Flip one bit of a stored record."""
    with closing(sqlite3.connect(data / "log.sqlite")) as file, file:
        [(first, records)] = file.execute(
            "SELECT first, records FROM batch WHERE first <= ? ORDER BY first DESC LIMIT 1",
            (position,),
        ).fetchall()
        content = bytearray(records)
        content[(position - first) * 256 + 140] ^= 1
        file.execute("UPDATE batch SET records = ? WHERE first = ?", (bytes(content), first))


@pytest.mark.heavy
async def test_intact_store_passes_the_audit_and_yields_its_root(store: Path) -> None:
    books = audit_store("node", store, policy=POLICY, size=SIZE)
    assert (books.is_right, books.reason) == (True, f"{SIZE} transactions are valid")
    assert len(books.root) == 64
    assert audit_store("node", store, policy=POLICY, size=SIZE - 1).root not in ("", books.root)
    assert audit_store("node", store, policy=POLICY, size=SIZE + 1).root == ""


async def test_store_with_a_flipped_bit_fails_the_audit_at_that_position(store: Path) -> None:
    flip(store, 3)
    books = audit_store("city", store, policy=POLICY, size=SIZE, lies=True)
    assert not books.is_right
    assert "position 3" in books.reason
    assert (books.root, books.lies) == ("", True)


async def test_receipt_verifies_with_only_the_policy_and_fails_once_altered(
    store: Path, tmp_path: Path
) -> None:
    policy_file = tmp_path / "policy.toml"
    write_policy(policy_file, POLICY)
    trial = try_receipt(store, id_of(payments(4)[3]).hex(), policy_file)
    assert (trial.proved, trial.altered_refused) == (True, True)
    assert trial.reason == "the transaction has position 4"


@pytest.mark.parametrize(
    ("policy", "words"),
    [
        (Policy(log_key("street", CLEO.public_key)), "tangleway/street"),
        (
            Policy(
                POLICY.log,
                (*POLICY.validators, validator_key("toll", CLEO.public_key)),
                3,
            ),
            "3",
        ),
    ],
    ids=["another log", "too few signatures"],
)
async def test_receipt_fails_under_a_policy_with_another_log_or_a_higher_quorum(
    store: Path, tmp_path: Path, policy: Policy, words: str
) -> None:
    policy_file = tmp_path / "policy.toml"
    write_policy(policy_file, policy)
    trial = try_receipt(store, id_of(payments(4)[3]).hex(), policy_file)
    assert not trial.proved
    assert words in trial.reason


async def test_transaction_missing_from_the_store_gets_no_receipt(
    store: Path, tmp_path: Path
) -> None:
    policy_file = tmp_path / "policy.toml"
    write_policy(policy_file, POLICY)
    stranger = KeyPair.generate().public_key.hex()
    assert "has no transaction" in try_receipt(store, stranger, policy_file).reason
