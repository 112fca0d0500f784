"""Makes a command's payment, and waits until no takeover can undo it.

People hand over bank money for these payments. A node that has been replaced may still accept
them, but validators no longer sign its records.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Annotated

from typer import Option

from ledger_core import (
    Checkpoint,
    Note,
    TanglewayError,
    UnavailableError,
    verify_checkpoint,
    verify_receipt,
)
from tangleway.accounting.month_books import REFERENCE_DIGITS
from tangleway.basics.commands import command_line
from tangleway.basics.terminal_lines import remark
from tangleway.cli.wallet.node import run_with_node
from tangleway.node import LedgerClient, PrivateError
from tangleway.operations.networks.addresses import NodeAddress
from tangleway.wallet import Payment, PaymentUnknownError, Teller

FINAL_TIMEOUT_S = 10.0
"""How long a command waits for the validators. With its start and its look for a takeover, it then
ends within 20 s. [s]"""

PROOF_INTERVAL_S = 0.1
"""Interval for asking for a payment's proof, as often as a node signs a checkpoint. [s]"""

NoWait = Annotated[
    bool,
    Option("--no-wait", help="Do not wait for the validators: a takeover may undo the payment."),
]


def pay_finally(
    node: NodeAddress,
    network: str,
    pay: Callable[[Teller], Awaitable[Payment | None]],
    *,
    no_wait: bool,
) -> Payment | None:
    """Make a payment at a network's current node, and return it when it is final.

    Raises:
        PaymentUnknownError: It may or may not last. After any other error, nothing was paid.
    """
    tellers: list[Teller] = []

    async def work(client: LedgerClient, teller: Teller) -> Payment | None:
        tellers.append(teller)
        try:
            payment = await pay(teller)
        except PaymentUnknownError as error:
            remark(f"tangleway: to look it up: {check_command(error.transaction_id, node)}")
            raise
        if payment and not no_wait and not await becomes_final(client, payment.id):
            raise _not_final_error(payment, node)
        if payment and no_wait:
            remark(f"tangleway: to see whether it is final: {check_command(payment.id, node)}")
        return payment

    try:
        return run_with_node(node, network, work)
    except (KeyboardInterrupt, asyncio.CancelledError):
        if sent := next((each.submitted for each in tellers), b""):
            remark(
                f"tangleway: interrupted, but payment {sent.hex()[:REFERENCE_DIGITS]} may have been"
                f" made: before you pay again, ask {check_command(sent, node)}"
            )
        else:
            remark("tangleway: interrupted before this payment was sent")
        raise


async def require_final_account(client: LedgerClient, account: bytes) -> None:
    """Wait until an account's latest record is final, for a command that is safe to repeat.

    Raises:
        UnavailableError: The validators have not signed it in time.
    """
    pruned = (await client.info()).first
    for latest in await client.last_history(account, after=pruned - 1, limit=1):
        if not await becomes_final(client, latest.id):
            raise UnavailableError(
                "the validators have not signed this, so a takeover would undo it: repeat this"
                " command when they run again, which pays nothing twice"
            )


async def becomes_final(client: LedgerClient, transaction: bytes) -> bool:
    """Wait for the validators, if the network has any; return whether they sign a record in time.

    The record is asked for by its id, because the next node has another one at its position.
    """
    with suppress(TimeoutError):
        async with asyncio.timeout(FINAL_TIMEOUT_S):
            while True:
                with suppress(TanglewayError):
                    if await _is_final(client, transaction):
                        return True
                await asyncio.sleep(PROOF_INTERVAL_S)
    return False


async def _is_final(client: LedgerClient, transaction: bytes) -> bool:
    if client.policy is None and not (await client.checkpoint()).quorum:
        return True
    try:
        receipt = await client.receipt(transaction)
    except PrivateError:
        return await _is_in_final_tree(client, transaction)
    if receipt is not None and client.policy is not None:
        verify_receipt(receipt.encode(), client.policy)
    return receipt is not None


async def _is_in_final_tree(client: LedgerClient, transaction: bytes) -> bool:
    """Return whether a quorum has signed a transaction, of which the client may read nothing."""
    note = Note.parse((await client.checkpoint()).final_note)
    if client.policy is None:
        final = Checkpoint.parse(note.text)
    else:
        final = verify_checkpoint(note, client.policy).checkpoint
    return transaction in await client.positions([transaction], size=final.size, root=final.root)


def check_command(transaction: bytes, node: NodeAddress) -> str:
    """Return the command that tells what has become of a payment."""
    words = ["wallet", "check", transaction.hex()]
    words += ["--node", node.endpoint, "--node-key", node.key.hex()]
    words += ["--policy", str(node.policy_file.absolute())] if node.policy_file else []
    return command_line(*words)


def _not_final_error(payment: Payment, node: NodeAddress) -> PaymentUnknownError:
    return PaymentUnknownError(
        "the validators have not signed this payment, so a takeover would undo it: do not repeat"
        f" it, and when they run again, ask {check_command(payment.id, node)}",
        transaction_id=payment.id,
        expires_at_us=0,
    )
