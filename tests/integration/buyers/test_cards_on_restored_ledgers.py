"""A prepaid card that keeps running while its node is replaced by an old copy."""

from contextlib import AsyncExitStack

import pytest

from ledger_core import Policy, UnavailableError, log_key
from tangleway.buying import CardBuyer, PrepaidCard
from tangleway.node import write_policy
from tangleway.node.client import Finality
from tangleway.runtime import embedded_broker
from tests.support.node.street import ANN, NODE_PAIR, closed, held, id_of
from tests.support.node.street_server import serving
from tests.support.patience import PATIENCE_S


def anns_card(folder, node, broker):
    policy = folder / "policy.toml"
    write_policy(policy, Policy(log_key("street", NODE_PAIR.public_key)))
    return PrepaidCard(
        network="street",
        node=node,
        node_key=NODE_PAIR.public_key.hex(),
        broker=broker,
        policy=policy.read_text("utf-8"),
        key=ANN.seed.hex(),
    )


async def signed_by_a_quorum():
    return Finality(size=1, final_size=1, signatures=2, quorum=2, note=b"", final_note=b"")


@pytest.mark.parametrize("is_settled", [True, False])
async def test_card_submits_a_lost_hold_again_only_if_it_was_still_open(tmp_path, is_settled):
    """The card pays through one connection, and gets its receipts through another."""
    hold = held(0)
    async with embedded_broker() as broker, AsyncExitStack() as stack:
        async with serving(tmp_path / "lost") as served, served.client() as seller:
            card = anns_card(tmp_path, served.endpoint, broker)
            buyer = await stack.enter_async_context(CardBuyer.open(card, folder=tmp_path / "ann"))
            paying = buyer.runtime.wallet.ledger
            await buyer.runtime.wallet.submit(hold)
            if is_settled:
                await seller.submit(voucher := closed(id_of(hold), "settle"))
                await seller.final(2, timeout_s=PATIENCE_S)
                await buyer.runtime.proofs.receipt(id_of(voucher))

        async with serving(tmp_path / "restored", endpoint=served.endpoint):
            paying.checkpoint = signed_by_a_quorum
            assert (await paying.info()).size == 1
            await buyer.balance()
            assert (await paying.info()).size == (1 if is_settled else 2)


async def test_running_card_refuses_a_ledger_while_it_lacks_the_payment_of_a_receipt(tmp_path):
    async with embedded_broker() as broker, AsyncExitStack() as stack:
        async with serving(tmp_path / "newest") as served, served.client() as seller:
            card = anns_card(tmp_path, served.endpoint, broker)
            buyer = await stack.enter_async_context(CardBuyer.open(card, folder=tmp_path / "ann"))
            await buyer.runtime.wallet.submit(hold := held(0))
            await seller.final(1, timeout_s=PATIENCE_S)
            buyer.runtime.proofs.guard(await buyer.runtime.proofs.receipt(id_of(hold)))
            balance = await buyer.balance()

        paying = buyer.runtime.wallet.ledger
        async with serving(tmp_path / "older", endpoint=served.endpoint):
            paying.checkpoint = signed_by_a_quorum
            await paying.info()
            with pytest.raises(UnavailableError, match="--accept-copy"):
                await buyer.balance()
            assert (await paying.info()).size == 1

        async with serving(tmp_path / "newest", endpoint=served.endpoint):
            await paying.info()
            assert await buyer.balance() == balance
