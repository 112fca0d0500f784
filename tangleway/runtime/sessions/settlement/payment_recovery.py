"""Recovers payments that a node's disk or a takeover has lost before they were final.

Both sides have saved the signed records in their journals, and submit them again. If a record can
no longer be accepted, because it has expired or names lost records, the buyer makes a new transfer
for the same terms. The seller looks for that transfer. Until it finds the transfer, it books the
payment as lost. If only the hold has returned, the buyer signs its voucher again.

Nobody pays twice, even if a node denies a payment. An account has only one record for each sequence
number. So a new payment is signed only with the old number, or after a quorum has signed another
record with that number.
"""

import math
from collections.abc import Sequence

import numpy as np

from ledger_core import (
    CLOCK_SKEW_MAX_US,
    Kind,
    Records,
    UnavailableError,
    format_money,
    format_sum,
    parse_records,
    record_ids,
    rules,
)
from tangleway.negotiation import (
    DialogueEnd,
    DialogueState,
    Role,
    SessionReceiptError,
    ends_us,
)
from tangleway.node.client import Found
from tangleway.runtime.clock import monotonic_s
from tangleway.runtime.errors import PaymentLostError
from tangleway.runtime.journal.note_kinds import NoteKind
from tangleway.runtime.ledger import ACCEPTED, latest_with_partner
from tangleway.runtime.runtime import Runtime

RENEWED_NOTE = NoteKind("renewed/", bytes, encoding="bytes")
"""Prefix of the journal key for a buyer's new payment. The dialogue's id follows it. The entry is
deleted when the receipt is saved."""

OTHERS_S = 60.0
"""How long to wait before a lost payment is made again. The payment may depend on lost records of
other agents, and these agents need time to submit them again. [real s]"""

VALID_S = 300
"""How long a new record is valid. This can be short, because the record is submitted at once.
[s]"""


class LostPayments:
    """Recovers the payments of one agent's sessions."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._lost_since_s: dict[bytes, float] = {}
        self.others_until_s = -math.inf
        """Until this time, other clients may submit the missing records; after it, buyers pay
        again. [real s]"""

    async def closing(self, memory: DialogueState) -> bytes:
        """Return the id of the record that closes a session, if the original record was lost.

        Args:
            memory: The state of the ended session.

        Raises:
            PaymentLostError: The session's payment is lost, and was not made again yet.
            SessionReceiptError: There was no payment, so there is nothing to prove.
            UnavailableError: The node is offline, or other agents may still submit missing records.
        """
        now_s = monotonic_s(self._runtime.clock)
        lost_since_s = self._lost_since_s.setdefault(memory.dialogue, now_s)

        # A hold may have been closed by another record. If it was not, and nothing was paid or the
        # buyer can take back the expired hold, the money only has to return to the payer.
        if memory.service.on_hold:
            answer = await self._runtime.questions.hold(memory.hold)
            status = answer.value if isinstance(answer, Found) else None
            if status is not None and status.closed_by is not None:
                if memory.role is Role.SELLER and await self._is_unpaid(memory, status.closed_by):
                    raise _lost_payment_error(memory)
                return status.closed_by
            can_reclaim = (
                memory.role is Role.BUYER and status is not None and self._has_hold_ended(memory)
            )
            if can_reclaim or memory.end is not DialogueEnd.SETTLED:
                return await self._release_or_reclaim_hold(memory, is_open=status is not None)

        # First, submit the lost records again; this may need records of other agents.
        signed = await self._saved_payment_records(memory)
        # A buyer's record may be a new payment that the ledger has accepted before it expired.
        if memory.role is Role.BUYER or not self._has_expired(signed[-1]):
            answers = await self._runtime.questions.submit(signed)
            if answers[-1].verdict in ACCEPTED:
                return _id_of(signed[-1])
        if now_s < lost_since_s + OTHERS_S and not self._has_expired(signed[-1]):
            self.others_until_s = max(self.others_until_s, lost_since_s + OTHERS_S)
            raise UnavailableError(
                "the node has lost the payment; other agents may submit it again"
            )

        # A hold must not return without its settlement.
        if settlement := await self._settle_again(memory, signed[-1]):
            return settlement

        # They can no longer be accepted, so the buyer makes a new payment.
        # A buyer that was restored from a backup may have made it already.
        if replacement := await self._find_replacement_id(memory, signed[-1]):
            return replacement
        if memory.role is Role.BUYER:
            return await self._pay_again(memory, signed)
        raise _lost_payment_error(memory)

    async def forget(self, dialogue: str) -> None:
        """Delete the journal entry of a repeated payment, because it is final now."""
        if self._lost_since_s.pop(bytes.fromhex(dialogue), None) is not None:
            await self._runtime.journal.note(RENEWED_NOTE + dialogue, None)

    async def _is_unpaid(self, memory: DialogueState, closing: bytes) -> bool:
        """Return whether the hold of a paid session was closed without a payment instead."""
        if memory.end is not DialogueEnd.SETTLED:
            return False
        answer = await self._runtime.questions.transaction(closing)
        return isinstance(answer, Found) and answer.value.record["kind"] != Kind.SETTLE

    async def _settle_again(self, memory: DialogueState, voucher: Records) -> bytes | None:
        """Close a buyer's open hold with a new voucher, and return its id; None if that fails."""
        runtime = self._runtime
        is_own = voucher["issuer"].tobytes() == runtime.wallet.public_key
        if not is_own or voucher["kind"] != Kind.SETTLE:
            return None
        if await runtime.questions.open_hold(memory.hold) is None:
            return None
        new = await runtime.wallet.sign_voucher_again(voucher)
        (answer,) = await runtime.questions.submit(new.reshape(1))
        return _id_of(new) if answer.verdict in ACCEPTED else None

    async def _release_or_reclaim_hold(self, memory: DialogueState, *, is_open: bool) -> bytes:
        """Return a hold's money to the payer again, because the record that did this was lost."""
        wallet = self._runtime.wallet
        has_ended = self._has_hold_ended(memory)
        if is_open and memory.role is Role.SELLER:
            answer, release = await wallet.release(memory.hold)
            if answer.verdict in ACCEPTED:
                return release
        elif is_open and has_ended:
            await wallet.reclaim(memory.hold)
        elif has_ended:
            raise SessionReceiptError(
                "the node has lost the hold, so its money is back with the payer"
            )
        raise UnavailableError(
            "the node does not show whether the reserved money was paid: try again later"
        )

    async def _saved_payment_records(self, memory: DialogueState) -> Records:
        """Return the signed records of a session's payment from the journal.

        The last of them completes the payment. If the buyer has paid again, this is only the new
        payment.
        """
        name = RENEWED_NOTE + memory.dialogue.hex()
        renewed = (await self._runtime.journal.notes(name)).get(name, b"")
        original = memory.transfer or memory.hold_record + memory.voucher  # A toll, or a session.
        return parse_records(renewed or original)

    async def _pay_again(self, memory: DialogueState, old: Records) -> bytes:
        """Sign, save and submit a payment that replaces one that can no longer be accepted."""
        runtime = self._runtime
        terms = memory.terms
        assert terms is not None, "a paid dialogue has terms"
        if terms.buyer != runtime.wallet.public_key:
            raise _lost_payment_error(memory)

        async with runtime.wallet.turn():
            new = await runtime.wallet.sign_transfer(
                target=terms.seller,
                amount=int(old[-1]["amount"]),
                digest=terms.digest(),
                valid_for_s=VALID_S,
            )
            # `old` may be a later payment that has already replaced the first one.
            first = parse_records(memory.transfer or memory.hold_record)[0]
            if not (
                await self._rules_out_double_payment(new, first)
                and await self._rules_out_double_payment(new, old[0])
            ):
                raise UnavailableError(
                    "the node might still accept the old payment, so no new one was signed: try"
                    " again later"
                )
            await runtime.journal.note(RENEWED_NOTE + memory.dialogue.hex(), new.tobytes())
            (answer,) = await runtime.questions.submit(new.reshape(1))

        if answer.verdict not in ACCEPTED:
            raise _lost_payment_error(memory)
        runtime.log.warning(
            "repeating a payment that the node's disk has lost",
            dialogue=memory.dialogue.hex()[:8],
            amount=format_sum(int(new["amount"])),
        )
        return _id_of(new)

    async def _rules_out_double_payment(self, new: Records, old: Records) -> bool:
        """Return whether the old payment can never be accepted once the new one is accepted."""
        new_number = int(new["sequence"])
        old_number = int(old["sequence"])
        # With the same number, the ledger accepts only one of them. With a lower one, the old
        # number is still unused, so the old payment could follow later unless it has expired.
        if new_number <= old_number:
            return new_number == old_number or self._has_expired(old)
        # The old number is used. That is safe only if a quorum has signed another record with it.
        rival = await self._id_of_record_with_same_number(old)
        if rival is None or rival == _id_of(old) or not self._runtime.proofs.policy.quorum:
            return False
        # A node prunes only what is final, but could claim so falsely: only a receipt counts.
        return isinstance(await self._runtime.proofs.find_receipt(rival), Found)

    async def _id_of_record_with_same_number(self, old: Records) -> bytes | None:
        """Return the id of the record that has used `old`'s sequence number, if the node has it."""
        issuer = old["issuer"].tobytes()
        for record in await self._latest_records(issuer, since=old):
            is_numbered = record["kind"] in rules.SEQUENCED and record["issuer"].tobytes() == issuer
            if is_numbered and record["sequence"] == old["sequence"]:
                return _id_of(record)
        return None

    async def _find_replacement_id(self, memory: DialogueState, old: Records) -> bytes | None:
        """Return the id of the payment with which a buyer has replaced a lost payment.

        The new payment has the same terms and payee.
        """
        terms = memory.terms
        assert terms is not None, "a paid dialogue has terms"
        for record in await self._latest_records(terms.buyer, since=old):
            is_payment = (
                record["kind"] == Kind.TRANSFER
                and record["target"].tobytes() == terms.seller
                and int(record["amount"]) >= int(old["amount"])
            )
            if is_payment and record["digest"].tobytes() == terms.digest():
                payment = _id_of(record)
                if payment != memory.hold:  # For a toll, this is the id of the lost payment.
                    return payment
        return None

    async def _latest_records(self, account: bytes, *, since: Records) -> Sequence[Records]:
        """Return an account's latest records, in order.

        These are all records since `since` was signed, and perhaps some older ones.
        """
        records: list[Records] = []
        own = self._runtime.wallet.public_key
        async for transaction in latest_with_partner(self._runtime.ledger, account, own=own):
            records.append(transaction.record)
            if ends_us(transaction.record) + CLOCK_SKEW_MAX_US < int(since["issued_at"]):
                break  # it was accepted before that time, and so were all earlier ones
        return records[::-1]

    def _has_hold_ended(self, memory: DialogueState) -> bool:
        """Return whether a session's hold has ended."""
        return self._runtime.clock.now_us() >= memory.hold_until_us

    def _has_expired(self, record: Records) -> bool:
        return self._runtime.clock.now_us() >= ends_us(record) + CLOCK_SKEW_MAX_US


def _lost_payment_error(memory: DialogueState) -> PaymentLostError:
    """Return the error for the owner: the missing amount, and what happens next."""
    assert memory.terms is not None, "a paid dialogue has terms"
    amount = format_money(memory.paid)
    if memory.role is Role.BUYER:
        return PaymentLostError(
            f"the ledger has lost a payment of {amount} before it was final: "
            f"{memory.terms.seller.hex()} can claim it"
        )
    return PaymentLostError(
        f"the ledger has lost a payment of {amount} before it was final, which is not the buyer's"
        " fault: it is booked as lost, unless the buyer's device pays it again"
    )


def _id_of(record: Records) -> bytes:
    record_id: bytes = record_ids(np.asarray(record))[0].tobytes()
    return record_id
