"""Traffic is one row of payments, whoever signs which stretch of it."""

import time

import pytest

from ledger_core import KeyPair, Ledger, Verdict, parse_records, transfer
from tangleway.lab.benchmarks.traffic import (
    ACCOUNTS,
    APART,
    NETWORK,
    TOGETHER,
    Traffic,
    sign_payments,
)


def accepted(traffic: Traffic, *submissions: list[bytes]) -> set[int]:
    """Apply submissions in turn, and return which verdicts there were."""
    ledger = Ledger(traffic.genesis)
    found: set[int] = set()
    for records in (*traffic.funding(), *(one for some in submissions for one in some)):
        codes = ledger.apply(parse_records(records), at=time.time_ns() // 1_000)
        found.update(codes.tolist())
    return found


@pytest.mark.heavy
def test_all_kinds_of_generated_payments_are_accepted_when_mixed() -> None:
    traffic = Traffic()
    together = traffic.combined_payments(2 * TOGETHER)
    one_by_one, apart = traffic.single_payments(3), traffic.payments_of_one(2)
    again = [*traffic.combined_payments(TOGETHER), *traffic.payments_of_one(1)]
    assert accepted(traffic, together, one_by_one, apart, again) == {Verdict.ACCEPTED}


def test_bulk_signed_payment_equals_the_transfer_builders_bytes() -> None:
    traffic = Traffic()
    number = ACCOUNTS + 5
    [record] = parse_records(sign_payments(b"".join(traffic.parents), number, 1))
    payer = KeyPair.from_seed((2 + 5).to_bytes(32, "big"))
    assert record["issuer"].tobytes() == payer.public_key == traffic.keys()[5].tobytes()
    expected = transfer(
        payer,
        network=NETWORK,
        parents=traffic.parents,
        target=record["target"].tobytes(),
        amount=1,
        sequence=1,
        issued_at=int(record["issued_at"]),
        valid_for=int(record["valid_for"]),
    )
    assert record.tobytes() == expected.tobytes()


@pytest.mark.parametrize("number", [0, 1, -1])
def test_standalone_accounts_are_funded_and_separate_from_the_bulk_accounts(number: int) -> None:
    traffic = Traffic()
    key, row = KeyPair.from_seed(traffic.seed(number)).public_key, traffic.keys()
    assert key not in {one.tobytes() for one in row}
    funded = {one.tobytes() for one in parse_records(traffic.funding()[0])["target"]}
    assert key in funded
    assert len(funded) == ACCOUNTS + APART
