"""A receipt is refunded once and in whole cents, however many sessions it covers."""

import pytest
from msgspec.structs import replace

from ledger_core import Currency, InputError, RefusedError, UnavailableError
from tangleway.accounting.refund_reasons import was_refused
from tangleway.runtime import DebtEntry, DebtKind, LedgerUnavailableError
from tangleway.runtime.sessions.settlement.receipt_refunds import LEDGER_TIMEOUT_S, refund_receipt
from tangleway.runtime.sessions.settlement.refunds import ATTEMPT_EVERY_S
from tests.support.town.ended_sales import MILL, paid_tolls, refunds_of, short_charge
from tests.support.town.shops import gate
from tests.support.town.town import GRANT, Town

EURO = Currency("EUR")

PRICE = 26_000
"""Two of these make 5.2 cents, which a receipt shows as 0.05 €. [base units]"""


@pytest.fixture
async def ids(town: Town) -> list[str]:
    return [each.dialogue for each in await paid_tolls(town, 2, price=PRICE)]


@pytest.mark.parametrize(
    ("typed", "total", "shares", "cents"),
    [
        ("", None, [PRICE, PRICE], (5, 5)),
        ("0.05", 50_000, [PRICE, PRICE], (5, 5)),
        ("0.04", None, [PRICE, 14_000], (4, 5)),
        ("0.01", 60_000, [10_000], (1, 5)),
        ("", 30_000, [PRICE, 4_000], (3, 3)),
    ],
    ids=["all", "the rounded total", "two sessions", "one session", "without an old debt"],
)
async def test_refund_is_allocated_to_a_receipts_sessions_in_order_and_only_once(
    town, ids, *, typed, total, shares, cents
):
    refunded, paid = cents
    async with refunds_of(town, gate(), currency=EURO) as refunds:
        text, done = await refund_receipt(refunds, ids, typed, total=total)
        for again in (typed, "0.02"):
            with pytest.raises(RefusedError, match=f"already has a refund of 0.0{refunded} €"):
                await refund_receipt(refunds, ids, again, total=total)

    notes = [town.ledger.records[bytes.fromhex(each)].record for each in done["transactions"]]
    assert [each["amount"] for each in notes] == shares
    assert town.balance("anna") == GRANT - 2 * PRICE + sum(shares)
    assert (done["amount"], done["paid"]) == (refunded * 10_000, paid * 10_000)
    assert text.startswith(f"0.0{refunded} € of 0.0{paid} € were refunded")


async def test_refund_of_several_sessions_names_the_receipt_by_the_id_of_the_last_one(town):
    ids = [each.dialogue for each in await paid_tolls(town, 3)]
    async with refunds_of(town, gate()) as refunds:
        _, done = await refund_receipt(refunds, ids, "")
    assert ids[2].startswith(done["receipt"])


async def test_invalid_or_excessive_refund_is_refused_and_moves_no_money(town, ids):
    async with refunds_of(town, gate(), currency=EURO) as refunds:
        for typed in ("0", "0.015"):
            with pytest.raises(InputError, match="write an amount like"):
                await refund_receipt(refunds, ids, typed)
        with pytest.raises(RefusedError, match=r"only 0\.05 € were paid"):
            await refund_receipt(refunds, ids, "0.06")
        with pytest.raises(RefusedError, match="nothing was paid"):
            await refund_receipt(refunds, ids, "", total=0)

        await refunds.runtime.journal.save(replace(await refunds.find(ids[1]), ended=False))
        with pytest.raises(RefusedError, match="not paid yet"):
            await refund_receipt(refunds, ids, "")
    assert town.balance("anna") == GRANT - 2 * PRICE


async def test_repeating_an_interrupted_refund_of_a_receipt_pays_the_remaining_sessions(town, ids):
    async with refunds_of(town, gate()) as refunds:
        await refunds.give_back(await refunds.find(ids[0]), None, within_s=1)
        await refund_receipt(refunds, ids, "")
    assert town.balance("anna") == GRANT


async def test_refund_of_several_sessions_waits_only_one_timeout_for_an_offline_node(town, ids):
    town.ledger.offline, began_us = 10**6, town.clock.now_us()
    async with refunds_of(town, gate(), currency=EURO) as refunds:
        with pytest.raises(LedgerUnavailableError, match="the refund is saved"):
            await refund_receipt(refunds, ids, "")
        assert town.clock.now_us() - began_us < 2 * LEDGER_TIMEOUT_S * 10**6
        with pytest.raises(RefusedError, match=r"already has a refund of 0\.05 €"):
            await refund_receipt(refunds, ids, "")

        town.ledger.offline = 0
        await town.clock.sleep(3 * ATTEMPT_EVERY_S)
    assert town.balance("anna") == GRANT


async def test_message_of_a_refused_refund_is_told_apart_from_those_of_paid_or_pending_ones(
    town, ids
):
    async with refunds_of(town, gate(), currency=EURO) as refunds:
        paid, _ = await refund_receipt(refunds, ids[:1], "")
        with pytest.raises(RefusedError) as second:
            await refund_receipt(refunds, ids[:1], "")
        town.ledger.offline = 10**6
        with pytest.raises(LedgerUnavailableError) as saved:
            await refund_receipt(refunds, ids[1:], "")

    outcomes = (paid, saved.value, saved.value.__cause__, second.value)
    assert [was_refused(str(each)) for each in outcomes] == [False, False, False, True]


async def test_full_refund_pays_back_only_the_cost_if_the_unused_prepayment_was_returned_before(
    town,
):
    entry, energy_wh = await short_charge(town)
    ids, cost = [entry.dialogue], 2 * energy_wh
    assert entry.paid > cost == GRANT - town.balance("anna")

    async with refunds_of(town, MILL) as refunds:
        advance = DebtEntry(kind=DebtKind.REFUND, subject=entry.dialogue, amount=entry.paid - cost)
        await refunds.runtime.debts.save(advance)
        with pytest.raises(UnavailableError, match="not final yet"):
            await refund_receipt(refunds, ids, "")
        await refunds.runtime.debts.close(advance)

        town.ledger.offline = 10**6
        with pytest.raises(LedgerUnavailableError, match="the refund is saved"):
            await refund_receipt(refunds, ids, "")
        shown = refunds.runtime.currency.format_sum(cost)
        for _ in ("saved", "paid"):
            with pytest.raises(RefusedError, match=f"already has a refund of {shown}"):
                await refund_receipt(refunds, ids, "")
            with pytest.raises(RefusedError, match="possible only once"):
                await refunds.give_back(entry, 1, within_s=1)
            town.ledger.offline = 0
            await town.clock.sleep(3 * ATTEMPT_EVERY_S)
    assert town.balance("anna") == GRANT
