"""What is in circulation is what the treasury has handed out and not got back."""

import pytest

from ledger_core import KeyPair, UnavailableError, Verdict, hold, record_ids, settle
from tangleway.wallet import circulation
from tests.support.wallet.wallet_ledger import SUPPLY, TREASURY, MemoryLedger

ANN, BEN = (KeyPair.from_seed(bytes([number] * 32)) for number in (1, 2))


async def test_circulation_is_what_the_treasury_paid_out_minus_what_came_back() -> None:
    """Payments between other accounts do not change it."""
    ledger = MemoryLedger()
    ledger.pay(TREASURY, ANN.public_key, 1000)
    ledger.pay(TREASURY, BEN.public_key, 50)
    ledger.pay(ANN, BEN.public_key, 300)
    ledger.pay(BEN, TREASURY.public_key, 200)
    for payee in (TREASURY, BEN):
        opened = ledger.sign(hold, ANN, target=payee.public_key, amount=40)
        assert ledger.apply(opened.reshape(1)).verdict is Verdict.ACCEPTED
        if payee is TREASURY:
            paid = ledger.sign(settle, ANN, hold_id=record_ids(opened).tobytes(), amount=7)
            assert ledger.apply(paid.reshape(1)).verdict is Verdict.ACCEPTED
    found = await circulation(ledger, TREASURY.public_key)
    assert (found.supply, found.handed_out, found.spent_back) == (SUPPLY, 1050, 207)
    assert (found.treasury, found.circulating, found.held) == (SUPPLY - 843, 843, 40)


async def test_offline_node_raises_unavailable_error() -> None:
    with pytest.raises(UnavailableError):
        await circulation(MemoryLedger(offline=1), TREASURY.public_key)
