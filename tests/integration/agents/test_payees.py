"""A real node that takes a SETTLE from its payee alone: the connection's key says who that is."""

from pathlib import Path

from ledger_core import KeyPair, Records, Verdict, hold, record_ids, settle
from tangleway.node import LedgerClient
from tests.support.ledger.signing import signed
from tests.support.processes.node_process import (
    ANN,
    BEN,
    CLEO,
    END_S,
    NODE_PAIR,
    NodeSite,
    now_us,
    running_node,
)


def client_of(site: NodeSite, key_pair: KeyPair | None) -> LedgerClient:
    """Return a client that connects under a key."""
    return LedgerClient(
        site.ready["endpoint"], node_key=NODE_PAIR.public_key, timeout_s=END_S, key_pair=key_pair
    )


async def open_hold(site: NodeSite, client: LedgerClient) -> bytes:
    """Set 50 aside of Ann's for Ben."""
    held = signed(
        hold,
        ANN,
        parents=(site.origin, site.origin),
        target=BEN.public_key,
        amount=50,
        issued_at=now_us(),
    )
    (answer,) = await client.submit(held)
    assert answer.verdict is Verdict.ACCEPTED
    return record_ids(held).tobytes()


def voucher(site: NodeSite, hold_id: bytes, amount: int) -> Records:
    """Sign a voucher of Ann's."""
    return signed(
        settle,
        ANN,
        parents=(site.origin, hold_id),
        hold_id=hold_id,
        amount=amount,
        issued_at=now_us(),
    )


async def test_settlement_is_accepted_only_over_the_payees_connection_if_configured(
    tmp_path: Path,
) -> None:
    """A SETTLE is refused under a fresh key, the payer's or a third party's.

    With the payee's public key but not its secret, CURVE allows no connection at all.
    """
    async with (
        running_node(tmp_path, settle_by_payee=True) as site,
        client_of(site, ANN) as payer,
        client_of(site, BEN) as payee,
    ):
        held = await open_hold(site, payer)
        for key_pair in (None, ANN, CLEO):
            async with client_of(site, key_pair) as other:
                (answer,) = await other.submit(voucher(site, held, 1))
                assert answer.verdict is Verdict.WRONG_PARTY
        (answer,) = await payee.submit(voucher(site, held, 40))
        assert answer.verdict is Verdict.ACCEPTED
        assert (await payer.account(BEN.public_key)).balance == 40


async def test_settlement_is_accepted_from_any_connection_by_default(tmp_path: Path) -> None:
    async with running_node(tmp_path) as site, client_of(site, CLEO) as anybody:
        held = await open_hold(site, anybody)
        (answer,) = await anybody.submit(voucher(site, held, 1))
        assert answer.verdict is Verdict.ACCEPTED
