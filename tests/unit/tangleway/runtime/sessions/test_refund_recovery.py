"""A refund is owed until it is final, and is paid and booked once, whatever the node loses."""

import msgspec
import pytest
from msgspec.structs import replace
from structlog.testing import capture_logs

from ledger_core import InputError, RefusedError, UnavailableError, Verdict
from tangleway.negotiation import DialogueState
from tangleway.node import Answer
from tangleway.runtime import DebtKind, Entry, LedgerUnavailableError, Refunds
from tangleway.runtime.accounts import ACCOUNT_NOTES, SellerAccounts
from tangleway.runtime.discovery import public_id
from tangleway.runtime.errors import PaymentRefusedError
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptNote, ReceiptState
from tangleway.runtime.sessions.settlement.refunds import (
    ATTEMPT_EVERY_S,
    Refund,
    check_refund_final,
    keep_paying_refunds,
    pay_saved_refund,
)
from tests.support.old_journals import convert_all, plant
from tests.support.patience import beside
from tests.support.town.ended_sales import MILL, paid_tolls, refunds_of, short_charge
from tests.support.town.shops import TOLL, gate
from tests.support.town.town import GRANT, Town, key_of

ANNA = key_of("anna").public_key


@pytest.fixture
async def toll(town: Town) -> Entry:
    (entry,) = await paid_tolls(town)
    return entry


def full_refund(toll: Entry) -> Refund:
    paid_by = bytes.fromhex(toll.transactions[-1])
    return Refund(dialogue=toll.dialogue, target=ANNA, paid_by=paid_by, amount=TOLL)


async def still_owed(refunds: Refunds) -> list[int]:
    """Return the amounts that are owed after a few attempts to pay them."""
    await refunds.runtime.clock.sleep(3 * ATTEMPT_EVERY_S)
    return [each.amount for each in await refunds.runtime.debts.open(DebtKind.REFUND)]


async def memory_of(refunds: Refunds, entry: Entry) -> DialogueState:
    return DialogueState.decode((await refunds.find(entry.dialogue)).snapshot)


async def booked_refund(refunds: Refunds, entry: Entry):
    accounts = SellerAccounts.of(await refunds.runtime.journal.notes(*ACCOUNT_NOTES))
    return accounts.booked(entry, await memory_of(refunds, entry)).refund


async def lose_latest_refund(town: Town, refunds: Refunds) -> None:
    """Lose the ledger's last transaction, and give its sequence number to another."""
    town.ledger.lose(len(town.ledger.records) - 1)
    wallet = refunds.runtime.wallet
    await wallet.void((await town.ledger.account(wallet.public_key)).next_sequence)


async def test_a_refund_is_owed_until_it_is_final_and_is_reported_once(town, toll):
    town.ledger.final_size, reported = len(town.ledger.records), []
    async with refunds_of(town, gate()) as refunds:
        refunds.runtime.sales.on_refund = reported.append
        with capture_logs() as lines:
            await refunds.give_back(toll, 100, within_s=5)
            assert await still_owed(refunds) == [100]
            town.ledger.final_size = None
            assert await still_owed(refunds) == []
            await refunds.close()
        with pytest.raises(RefusedError, match="possible only once"):
            await refunds.give_back(toll, 100, within_s=5)

    assert [each.credited for each in reported] == [100]
    assert [each["amount"] for each in lines if each["event"] == "a payment was refunded"] == [100]


async def test_refund_lost_by_the_ledger_is_paid_again_and_keeps_its_booking_date(town, toll):
    town.ledger.final_size = len(town.ledger.records)
    async with refunds_of(town, gate()) as refunds:
        await refunds.give_back(toll, 100, within_s=5)
        booked = await booked_refund(refunds, toll)
        assert (booked.amount, booked.at_us) == (100, town.clock.now_us())
        await lose_latest_refund(town, refunds)
        town.ledger.final_size = None

        assert await still_owed(refunds) == []
        assert await booked_refund(refunds, toll) == booked
    assert town.balance("anna") == GRANT - TOLL + 100


async def test_completed_refund_is_paid_again_if_the_node_loses_it(town, toll):
    async with refunds_of(town, gate()) as refunds:
        await refunds.give_back(toll, 100, within_s=5)
        assert await still_owed(refunds) == []
        memory = await memory_of(refunds, toll)
        await check_refund_final(refunds.runtime, memory)

        await lose_latest_refund(town, refunds)
        with pytest.raises(UnavailableError, match="has lost a refund"):
            await check_refund_final(refunds.runtime, memory)
        assert await still_owed(refunds) == []
    assert town.balance("anna") == GRANT - TOLL + 100


@pytest.mark.parametrize("is_other_network", [False, True])
async def test_a_payment_that_the_ledger_lacks_is_not_refunded(town, toll, is_other_network):
    if not is_other_network:
        town.ledger.lose(len(town.ledger.records) - 1)
    before, changes = town.balance("anna"), {"network_number": 8} if is_other_network else {}
    async with refunds_of(town, gate(), **changes) as refunds:
        with pytest.raises(RefusedError, match="does not have the payment for this session"):
            await refunds.give_back(toll, None, within_s=5)
        assert await still_owed(refunds) == []
    assert town.balance("anna") == before


async def test_refund_is_deferred_while_the_node_has_lost_the_original_payment(town, toll):
    town.ledger.final_size = size = len(town.ledger.records)
    async with refunds_of(town, gate()) as refunds:
        await refunds.give_back(toll, 100, within_s=5)
        town.ledger.lose(size)
        await lose_latest_refund(town, refunds)
        await still_owed(refunds)
        (debt,) = await refunds.runtime.debts.open(DebtKind.REFUND)
    assert debt.obstacle.endswith("try again later")
    assert town.balance("anna") == GRANT


async def test_permanently_rejected_refund_is_dropped_but_an_expired_one_is_retried(town, toll):
    async with refunds_of(town, gate()) as refunds:
        town.ledger.next_answers = [Answer(Verdict.INVALID_TARGET, None)]
        with pytest.raises(PaymentRefusedError, match="INVALID_TARGET"):
            await refunds.give_back(toll, 70, within_s=30)
        town.ledger.next_answers = [Answer(Verdict.EXPIRED, None)]
        await refunds.give_back(toll, 100, within_s=30)
    assert town.balance("anna") == GRANT - TOLL + 100


async def test_stopped_refund_service_pays_nothing_until_it_resumes(town, toll):
    town.ledger.offline = 10**6
    async with refunds_of(town, gate()) as refunds:
        with pytest.raises(LedgerUnavailableError):
            await refunds.give_back(toll, None, within_s=1)
        await refunds.close()
        town.ledger.offline = 0
        assert await still_owed(refunds) == [TOLL]
        await refunds.resume()
        assert await still_owed(refunds) == []
    assert town.balance("anna") == GRANT


async def test_pending_refund_of_a_running_session_is_paid_but_booked_only_when_the_session_ends(
    town, toll
):
    async with refunds_of(town, gate()) as refunds:
        runtime = refunds.runtime
        for unpaid in (replace(toll, paid=0), replace(toll, ended=False)):
            await runtime.journal.save(unpaid)
            with pytest.raises(RefusedError, match="nothing was paid"):
                await refunds.give_back(toll, None, within_s=5)

        await runtime.debts.save(full_refund(toll).as_debt())
        await pay_saved_refund(runtime, toll.dialogue)
        assert town.balance("anna") == GRANT
        assert (await still_owed(refunds), (await memory_of(refunds, toll)).credited) == ([TOLL], 0)

        await runtime.journal.save(toll)
        await pay_saved_refund(runtime, toll.dialogue)
        assert (await still_owed(refunds), (await memory_of(refunds, toll)).credited) == ([], TOLL)


async def test_refund_saved_by_an_older_software_version_is_paid_although_its_session_is_missing(
    town, toll
):
    saved = replace(full_refund(toll), dialogue="0" * 32)
    await plant(town.journals["gate"], {f"refund/{saved.dialogue}": msgspec.msgpack.encode(saved)})
    await convert_all(town)
    async with refunds_of(town, gate()) as refunds, beside(keep_paying_refunds(refunds.runtime)):
        assert await still_owed(refunds) == []
    assert town.balance("anna") == GRANT


async def test_damaged_saved_refund_is_logged_and_stays_owed(town, toll):
    async with refunds_of(town, gate()) as refunds:
        await refunds.runtime.debts.save(replace(full_refund(toll).as_debt(), details=b"?"))
        with capture_logs() as lines:
            await refunds.resume()
            assert await still_owed(refunds) == [TOLL]
    assert [each["event"] for each in lines] == ["a payment was not refunded"]


async def test_refund_of_a_prepaid_charge_is_refused_until_the_payments_receipt_is_saved(town):
    entry, energy_wh = await short_charge(town)
    journal, name = town.journals["mill"], RECEIPT_NOTE + entry.dialogue
    written = (await journal.notes(name))[name]
    async with refunds_of(town, MILL) as refunds:
        await journal.note(name, ReceiptNote(state=ReceiptState.DUE).encode())
        with pytest.raises(UnavailableError, match="not final yet"):
            await refunds.give_back(entry, 100, within_s=5)

        await journal.note(name, written)
        given = await refunds.give_back(entry, 100, within_s=5)
    assert given.paid_by.hex() == entry.transactions[-2]
    assert town.balance("anna") == GRANT - 2 * energy_wh + 100


async def test_session_is_found_by_any_unique_prefix_of_its_id(town, toll):
    async with refunds_of(town, gate()) as refunds:
        for beginning in (toll.dialogue[:4], public_id(toll.dialogue)):
            assert await refunds.find(beginning) == toll

        twin = public_id(toll.dialogue)[:4].ljust(32, "0")
        await refunds.runtime.journal.save(replace(toll, dialogue=twin))
        with pytest.raises(InputError, match="2 sessions begin"):
            await refunds.find(twin[:4])


async def test_saved_refund_is_not_paid_if_its_session_and_payment_are_unknown(town, toll):
    unknown = replace(full_refund(toll), dialogue="0" * 32, paid_by=b"x" * 32)
    async with refunds_of(town, gate()) as refunds:
        await refunds.runtime.debts.save(unknown.as_debt())
        await pay_saved_refund(refunds.runtime, unknown.dialogue)
        (debt,) = await refunds.runtime.debts.open(DebtKind.REFUND)
    assert "does not have the payment for this session" in debt.obstacle
    assert town.balance("anna") == GRANT - TOLL
