"""`tangleway receipt verify` says that a receipt shows no refund, and can look for one."""

import asyncio
from pathlib import Path

import pytest

from ledger_core import KeyPair, Records, transfer
from tangleway.cli.command import run_command
from tangleway.cli.receipt.refunds import refunded_at_node
from tangleway.node import write_policy
from tests.support.node.small_street import ALONE, small_street
from tests.support.node.street import ANN, BEN, CLEO, NODE_PAIR, id_of, pay, sign, signed
from tests.support.node.street_server import serving
from tests.support.patience import PATIENCE_S

TOLL = pay(ANN, BEN, amount=250)


def refund(payer: KeyPair, amount: int) -> Records:
    return signed(transfer, payer, target=ANN.public_key, amount=amount, digest=id_of(TOLL))


@pytest.mark.parametrize(
    ("payer", "amount", "code", "words"),
    [
        (BEN, 250, 6, "was refunded in full"),
        (BEN, 100, 0, "of it refunded"),
        (CLEO, 250, 0, "not refunded so far"),  # A stranger cannot spoil a receipt.
    ],
)
def test_verify_with_stored_ledger_data_reports_refunds_by_the_payee_only(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], *, payer, amount, code, words
) -> None:
    data, file, policy = (str(tmp_path / name) for name in ("data", "receipt", "policy.toml"))

    async def sell() -> None:
        async with small_street(Path(data)) as street:
            await street.take([TOLL, pay(ANN, CLEO, sequence=1, amount=250), refund(payer, amount)])
            sign(street.notary)

    asyncio.run(sell())
    write_policy(Path(policy), ALONE)
    assert run_command(["receipt", "get", id_of(TOLL).hex(), "--data", data, "-o", file]) == 0
    assert run_command(["receipt", "verify", file, "--policy", policy]) == 0
    assert "a later refund was not checked" in capsys.readouterr().out
    assert run_command(["receipt", "verify", file, "--policy", policy, "--data", data]) == code
    assert words in capsys.readouterr().out


async def test_refunded_amount_of_a_receipt_is_looked_up_at_a_node(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        await client.submit([TOLL, refund(BEN, 100)])
        await client.final(1, timeout_s=PATIENCE_S)
        receipt = await client.receipt(id_of(TOLL))
        found = await refunded_at_node(receipt, served.endpoint, node_key=NODE_PAIR.public_key)
    assert found == 100
