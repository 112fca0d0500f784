"""Issues a seller's receipts and credit notes for sales to accounts, such as cars.

A receipt is issued as soon as the ledger has the payment, so that the closing message can name it.
Whatever that misses, for example because of a crash, is issued in the background. The
payments of a stay wait until the car has left, and get one receipt. The site's kiosk issues the
documents of its own purchases into the same book.
"""

import asyncio
import datetime as dt
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from ledger_core import TanglewayError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.negotiation import DialogueState, Service, unearned
from tangleway.negotiation.messages import IssuedReceipt
from tangleway.records import FinishedSession, RecordSettings, sales_receipt
from tangleway.records.finished import moment
from tangleway.records.sales_receipts import receipt_date
from tangleway.runtime.accounts import (
    ACCOUNT_NOTES,
    ReceiptBook,
    SaleDocument,
    SellerAccounts,
    joined_receipt,
    open_book,
)
from tangleway.runtime.journal.reader import JournalReader
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.settings import BookSettings
from tangleway.settings import load

BUYER_WAITS_S = 3.0
"""How long a closing message waits for a busy book; it is then sent without a number. [real s]"""

RETRY_S = 5.0
"""The interval at which parked cars are checked, and failed documents are tried again. [real s]"""

KIOSK_READ_S = 2.0
"""The interval at which the book is searched for test money and for banks' refunds. [real s]"""

KIOSK_READ_US = 8 * US_PER_DAY
"""How far back that search goes: the seller's sums cover up to a week. [µs]"""


class AccountReceipts:
    """The documents of a seller that keeps a book of receipts.

    Raises:
        SettingsError: The file with the seller's data is invalid.
    """

    def __init__(self, runtime: Runtime, seller: BaseSeller, settings: BookSettings) -> None:
        self._runtime = runtime
        self._backend = seller
        self._kiosk = Path(settings.kiosk) if settings.kiosk else None
        self._book = ReceiptBook(settings.folder_or(runtime.settings.receipts))
        self._seller = load(settings.records, RecordSettings) if settings.records else None
        if isinstance(own := getattr(runtime.settings, "records", None), RecordSettings):
            self._seller = own  # A toll gate has this table in its own file.
        self._due: dict[str, None] = {}
        """The dialogues that may lack a document, oldest first."""
        self._unissued: dict[tuple[bytes, bytes], dict[bytes, FinishedSession]] = {}
        """The payments without a receipt, by their buyer and stay, and by their dialogue."""
        self._is_own: dict[str, bool] = {}
        """Whether this seller has sold each session that a bank has refunded."""
        self._is_due = asyncio.Event()
        self._knows_stays = asyncio.Event()
        self._one_at_a_time = asyncio.Lock()

    async def open(self) -> None:
        """Open the book; see `open_book`."""
        runtime = self._runtime
        settings = self._runtime.settings
        await open_book(
            self._book,
            self._seller,
            journal=runtime.journal,
            file=Path(settings.journal),
            receipts=Path(settings.receipts),
            clock=runtime.clock,
            files=runtime.files,
        )
        runtime.sales.on_refund = self.add

    def add(self, sale: DialogueState) -> None:
        """Add a sale that has ended or was refunded."""
        if sale.paid and not self._backend.is_own_kiosk(sale.partner):
            self._due[sale.dialogue.hex()] = None
            self._is_due.set()

    async def for_buyer(self, sale: DialogueState) -> IssuedReceipt | None:
        """Issue the receipt for a payment that the ledger has just accepted, if it is due now."""
        if self._backend.is_own_kiosk(sale.partner):
            return None
        if sale.service.on_hold:
            sale = replace(sale, paid=sale.vouched_amount)
        clock = self._runtime.clock
        with suppress(TanglewayError, TimeoutError):  # `run` tries again, and logs the reason.
            async with clock.timeout(BUYER_WAITS_S):
                if sale.service is Service.PARK:
                    await self._knows_stays.wait()
                async with self._one_at_a_time:
                    receipt = await self._receipt_of(sale, ended_us=clock.now_us())
            return None if receipt is None else self._message_for(receipt)
        return None

    async def run(self) -> None:
        """Issue the documents that are missing, now and later, until cancelled."""
        self._due = dict.fromkeys(await asyncio.to_thread(self._maybe_incomplete)) | self._due
        while True:
            self._is_due.clear()
            self._report(await self._issue_due())
            if not (self._due or self._unissued):
                await self._is_due.wait()
            with suppress(TimeoutError):
                async with self._runtime.clock.timeout(RETRY_S):
                    await self._is_due.wait()

    async def follow_kiosk(self) -> None:
        """Give the seller's sums what only its kiosk knows, until cancelled.

        That is test money, and the refunds and disputes of bank payments.
        """
        clock = self._runtime.clock
        sales = self._runtime.sales
        while self._kiosk is not None:
            since_us = clock.now_us() - KIOSK_READ_US
            with suppress(TanglewayError):  # Whoever issues a receipt reports a broken book.
                sales.test_sales = await asyncio.to_thread(
                    self._book.test_sessions, since_us=since_us
                )
                found = await asyncio.to_thread(self._book.with_bank_refunds, since_us=since_us)
                sales.bank_notes = [each for each in found if await self._is_own_note(each)]
            await clock.sleep(KIOSK_READ_S)

    async def _is_own_note(self, document: SaleDocument) -> bool:
        """Return whether a document corrects a receipt of this seller, among those of its site."""
        if document.is_receipt:
            return False
        if (session := document.sessions[-1]) not in self._is_own:
            self._is_own[session] = await self._runtime.journal.session(session) is not None
        return self._is_own[session]

    async def _issue_due(self) -> str:
        """Issue all documents that are due; return the last problem, if there was one."""
        problem = ""
        for dialogue in list(self._due):
            del self._due[dialogue]
            try:
                async with self._one_at_a_time:
                    await self._complete(dialogue)
            except TanglewayError as error:
                self._due[dialogue] = None
                problem = str(error)
        self._knows_stays.set()

        async with self._one_at_a_time:
            for key, parts in list(self._unissued.items()):
                if not any(map(self._backend.is_parked, parts)):
                    try:
                        await self._issue(key, left_us=max(map(self._backend.left_at_us, parts)))
                    except TanglewayError as error:
                        problem = str(error)
        return problem

    def _maybe_incomplete(self) -> list[str]:
        """Return the sales of earlier starts without a receipt or with a refund, oldest first."""
        issued = self._book.sales_by_session()
        with JournalReader(Path(self._runtime.settings.journal)) as journal:
            refunded = SellerAccounts.of(journal.named_notes(*ACCOUNT_NOTES)).paid_refunds
            sales = [
                (ended_us, dialogue)
                for dialogue, ended_us in journal.sale_ends().items()
                if dialogue in refunded or dialogue not in issued
            ]
        return [dialogue for _, dialogue in sorted(sales) if not self._has_kiosks_proof(dialogue)]

    async def _complete(self, dialogue: str) -> None:
        """Issue what an ended sale lacks, unless its car is still parked."""
        if (entry := await self._runtime.journal.session(dialogue)) is None:
            return
        sale = DialogueState.decode(entry.snapshot)
        if not self._backend.is_own_kiosk(sale.partner):
            receipt = await self._receipt_of(sale, ended_us=entry.changed_at_us)
            if receipt is not None and sale.credited > unearned(sale):
                await self._store(receipt)

    async def _receipt_of(self, sale: DialogueState, *, ended_us: int) -> SaleDocument | None:
        """Return a sale's receipt, which is issued if it is due; None if it is not."""
        dialogue = sale.dialogue.hex()
        if sale.terms is None or await asyncio.to_thread(self._is_kiosks, dialogue):
            return None
        # Only a stay's payment can be on a receipt that is stored under another dialogue.
        find = self._book.of_session if sale.service is Service.PARK else self._book.of_sale
        if stored := await asyncio.to_thread(find, dialogue):
            return stored[0]
        if sale.is_paid_in_lost_time:  # Its buyer has a receipt from the lost book.
            return None

        key = self._stay_of(sale)
        if paid := sale.paid - unearned(sale):
            self._unissued.setdefault(key, {})[sale.dialogue] = FinishedSession(
                dialogue=sale.dialogue,
                buyer=sale.partner,
                terms=sale.terms,
                bill=sale.agreed_bill,
                paid=paid,
                closed_at_us=ended_us,
                crossed_us=sale.crossed_us,
                parked=sale.parked,
                vehicle_class=sale.vehicle_class,
            )
        may_be_parked = sale.service is Service.PARK and not sale.has_left
        return None if may_be_parked or key not in self._unissued else await self._issue(key)

    def _stay_of(self, sale: DialogueState) -> tuple[bytes, bytes]:
        """Return a key that all payments of a stay share; any other sale has its own."""
        named = sale.call.stay if sale.call and sale.service is Service.PARK else None
        for key, parts in reversed(self._unissued.items()):
            if key[0] == sale.partner and (named == b"" or (named or sale.dialogue) in parts):
                return key
        return sale.partner, named or sale.dialogue

    async def _issue(self, key: tuple[bytes, bytes], *, left_us: int = 0) -> SaleDocument:
        """Issue a receipt; `left_us` is the exit of a car whose last time has cost nothing."""
        sessions = list(self._unissued[key].values())
        last = sessions[-1]
        accounts = await self._accounts()
        currency = self._runtime.currency
        name = self._runtime.settings.name
        if accounts.periods:  # The seller may have moved to another network since.
            currency = accounts.origin(last.closed_at_us, last.terms).currency
        seller = await asyncio.to_thread(self._book.seller_at, self._seller, last.ended_at_us)

        parts = [sales_receipt(each, seller, currency) for each in sessions]
        total = currency.round(sum(each.paid for each in sessions))
        content = joined_receipt(parts, seller.taxes if seller else (), total=total)
        if left_us > last.ended_at_us:
            content = replace(content, ended=moment(left_us).astimezone(content.ended.tzinfo))
        receipt = await self._store(
            SaleDocument(
                sale=last.dialogue.hex(),
                sessions=tuple(each.dialogue.hex() for each in sessions),
                content=replace(content, seller=content.seller or name),
                dated=receipt_date(last, seller) if last.is_paid_afterwards else content.ended,
            )
        )
        del self._unissued[key]
        return receipt

    async def _store(self, receipt: SaleDocument) -> SaleDocument:
        """Store a receipt if it is new, and a credit note for its refunds; return the receipt."""
        accounts = await self._accounts()
        journal = self._runtime.journal
        entries = filter(None, [await journal.session(each) for each in receipt.sessions])
        sales = [accounts.booked(each, DialogueState.decode(each.snapshot)) for each in entries]
        refunds = [each.refund for each in sales if each.refund]
        paid = sum(each.paid for each in sales)
        rounded = receipt.content.currency.round
        refunded = rounded(paid) - rounded(paid - sum(each.amount for each in refunds))

        at_us = max([receipt.dated_us, *(each.at_us for each in refunds)])
        at = dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC)
        at = at.astimezone(self._seller.zone if self._seller else None)
        return (await asyncio.to_thread(self._book.issue, receipt, refunded=refunded, at=at))[0]

    async def _accounts(self) -> SellerAccounts:
        return SellerAccounts.of(await self._runtime.journal.notes(*ACCOUNT_NOTES))

    def _is_kiosks(self, dialogue: str) -> bool:
        """Return whether the kiosk has bought this: it pays each stay from another account."""
        if self._kiosk is None or not (self._kiosk / "journal.db").exists():
            return False
        with JournalReader(self._kiosk / "journal.db") as journal:
            return self._has_kiosks_proof(dialogue) or journal.session(dialogue) is not None

    def _has_kiosks_proof(self, dialogue: str) -> bool:
        return self._kiosk is not None and (self._kiosk / "receipts" / f"{dialogue}.json").exists()

    def _message_for(self, receipt: SaleDocument) -> IssuedReceipt:
        content = receipt.content
        started_us, ended_us = (
            round(each.timestamp() * US_PER_S) for each in (content.started, content.ended)
        )
        return IssuedReceipt(
            number=str(receipt.number),
            seller=content.seller,
            address=content.address,
            tax_numbers=content.tax_numbers,
            note=content.note,
            taxes=tuple((each.name, each.percentage) for each in receipt.tax_rates),
            total=content.total,
            currency=content.currency.code or "",
            time_zone=self._seller.time_zone if self._seller else "",
            parked_us=(started_us, ended_us) if content.service is Service.PARK else None,
        )

    def _report(self, problem: str) -> None:
        sales = self._runtime.sales
        fault = problem and f"a receipt cannot be issued: {problem}"
        if problem and fault != sales.receipt_fault:
            self._runtime.log.warning("cannot issue a receipt now", reason=problem)
        sales.receipt_fault = fault
