"""Issues the receipts of a kiosk's sales, and a credit note for each refund.

The *proof* is the file with the signed offer, bill and payment, which `tangleway receipt verify`
checks. It arrives some seconds after the payment, and all numbers of the receipt come from it.
A charge that was bought in several parts has one proof for each part that has cost something.
All sales of a stay get one receipt, when the car has left. It is stored under the last of them.
Those that test money has paid get one of their own. The credit notes of bank payments follow the
provider, so `bank.books` issues them.
"""

import asyncio
import datetime as dt
from pathlib import Path

import structlog
from msgspec.structs import replace

from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.kiosk import RECEIPT_NOT_ISSUED
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.sales.due_documents import DueDocuments
from tangleway.kiosk.sales.saved_sales import (
    MEMBER_PAYER,
    SaleStage,
    StaySale,
    VisitorSale,
    has_car_inside,
)
from tangleway.negotiation import (
    ElementKind,
    Service,
    SessionReceipt,
    SessionReceiptError,
    Tariff,
    Usage,
)
from tangleway.records import (
    FinishedSession,
    ReceiptLine,
    RecordSettings,
    SalesReceipt,
    sales_receipt,
)
from tangleway.records.finished import moment
from tangleway.records.sales_receipts import LOST_TICKET, measured_line
from tangleway.runtime.accounts import (
    ON_ACCOUNT,
    CreditBooking,
    ReceiptBook,
    SaleDocument,
    joined_receipt,
)
from tangleway.settings import settings_warnings

ISSUE_INTERVAL_S = 2.0
"""The interval at which sales get their documents, unless a visitor asks first. [real s]"""


class ReceiptIssuer:
    """The documents of a kiosk's sales.

    Args:
        kiosk: Knows the sales.
        folder: The folder with the proofs and the book.
        records: The seller's data for new receipts.
        name: The seller's name, if `records` is None.
    """

    def __init__(
        self, kiosk: Kiosk, folder: Path, records: RecordSettings | None, *, name: str = ""
    ) -> None:
        self._kiosk = kiosk
        self._folder = folder
        self._book = ReceiptBook(folder)
        self._records = records
        self._name = name
        self._log = structlog.get_logger()
        self._problems: set[str] = set()
        self._failing: dict[str, str] = {}
        """Why the documents of a sale could not be issued at the last attempt, by its number."""

    def alerts(self) -> Faults:
        """Return the problem that keeps documents from being issued, if any, for staff."""
        reason = next(iter(self._failing.values()), "")
        text = reason and f"a receipt cannot be issued: {reason}"
        return Faults({"receipts": RECEIPT_NOT_ISSUED.quoting_any(text)})

    async def run(self) -> None:
        """Warn of doubtful seller's data, and then issue documents until this is cancelled."""
        for warning in settings_warnings(self._records) if self._records else ():
            self._log.warning("receipts may be wrong: check the file in records", reason=warning)

        due = DueDocuments(self._kiosk.journal, self._book)
        while True:
            try:
                await due.compare_with_book()
            except TanglewayError as error:
                self._warn_once(error)
            try:
                for sale in due.sales():
                    if await self.documents_of(sale):
                        await due.remove(sale)
            except TanglewayError as error:
                self._warn_once(error)
            await self._kiosk.clock.sleep(ISSUE_INTERVAL_S)

    async def documents_of(self, sale: VisitorSale) -> list[SaleDocument]:
        """Return a sale's receipt and credit notes; nothing if they cannot be issued yet."""
        if sale.stage is not SaleStage.ENDED:
            return []
        now = dt.datetime.fromtimestamp(self._kiosk.now_us() / US_PER_S, dt.UTC)
        now = now.astimezone(self._records.zone if self._records else None)
        visit = self._kiosk.sales.of_visit(sale)
        try:
            documents = await asyncio.to_thread(self._read_or_issue, sale, visit, now)
        except (TanglewayError, OSError) as error:  # Sales go on, and it is tried again.
            self._warn_once(error)
            self._failing[sale.number] = str(error)
            return []
        self._failing.pop(sale.number, None)
        return documents

    async def proof_files(self, sale: VisitorSale) -> list[Path]:
        """Return the proofs of a sale's receipt; nothing until all of them have arrived."""
        documents = await self.documents_of(sale)
        return self._proofs(documents[0].sessions if documents else _sessions_of(sale))

    def _proofs(self, sessions: tuple[str, ...]) -> list[Path]:
        files = [self._folder / f"{each}.json" for each in sessions]
        return files if all(file.exists() for file in files) else []

    def _read_or_issue(
        self, sale: VisitorSale, visit: list[VisitorSale], now: dt.datetime
    ) -> list[SaleDocument]:
        unissued = [each for each in visit if each.has_cost and each.is_test == sale.is_test]
        for stored in filter(None, [self._book.of_sale(each.number) for each in unissued]):
            sessions = set(stored[0].sessions)
            covered = [each for each in unissued if sessions.intersection(_sessions_of(each))]
            if sale in covered:
                return self._with_credit_note(stored, covered, now)
            unissued = [each for each in unissued if each not in covered]

        is_over = all(each.stage is SaleStage.ENDED and not has_car_inside(each) for each in visit)
        has_proofs = all(self._proofs(_sessions_of(each)) for each in unissued)
        if not (sale.has_cost and is_over and has_proofs):
            return []
        stored = self._book.issue(self._new_receipt(unissued, visit), refunded=0, at=now)
        return self._with_credit_note(stored, unissued, now)

    def _with_credit_note(
        self, stored: list[SaleDocument], sales: list[VisitorSale], now: dt.datetime
    ) -> list[SaleDocument]:
        """Return a receipt's documents, with a credit note for all that no bank has refunded."""
        refunded = sum(each.refunded for each in sales if not each.payment_id)

        def missing(documents: list[SaleDocument]) -> list[CreditBooking]:
            receipt, *notes = documents
            credited = -sum(each.content.total for each in notes if not each.provider_id)
            amount = min(refunded - credited, receipt.content.total - documents[-1].refunded)
            return [CreditBooking(amount)] if amount > 0 else []

        return self._book.book(stored[0].sale, missing, at=now) if missing(stored) else stored

    def _new_receipt(self, sales: list[VisitorSale], visit: list[VisitorSale]) -> SaleDocument:
        """Return the receipt of some sales; `visit` also has those without a cost."""
        first = sales[0]
        last = sales[-1]
        sessions = [self._session(sale, each) for sale in sales for each in _sessions_of(sale)]
        seller = self._book.seller_at(self._records, sessions[-1][0].ended_at_us)
        currency = self._kiosk.currency
        parts = [sales_receipt(each, seller, currency, old_debt=debt) for each, debt in sessions]
        total = sum(each.paid for each in sales)
        content = joined_receipt(parts, seller.taxes if seller else (), total=total)
        dated = content.ended
        if content.service is Service.PARK:
            place = LOST_TICKET if first.quote.has_no_ticket else first.place
            stay = [each for each in visit if isinstance(each, StaySale)]
            content = _with_whole_stay(replace(content, place=place), stay)
            if not visit[0].quote.stay:
                content = _with_hourly_lines(content, visit[0].quote.tariff)
        elif content.service is Service.CHARGE and len(parts) > 1:
            content = replace(content, lines=_with_one_fee(content))
        elif content.service is Service.TOLL:
            content = replace(content, vehicle_class=first.quote.place)

        member = (
            last.payer.removeprefix(MEMBER_PAYER) if last.payer.startswith(MEMBER_PAYER) else ""
        )
        cards = ", ".join(dict.fromkeys(each.bank_card for each in sales if each.bank_card))
        return SaleDocument(
            sale=last.number,
            sessions=tuple(each.dialogue.hex() for each, _ in sessions),
            content=replace(content, seller=content.seller or self._name or last.quote.seller),
            dated=max(dated, content.ended),
            site=last.quote.seller,
            payment_id=" ".join(each.payment_id for each in sales if each.payment_id),
            card=ON_ACCOUNT if member else cards,
            member=member,
        )

    def _session(self, sale: VisitorSale, dialogue: str) -> tuple[FinishedSession, int]:
        """Return one part with what the site has kept at its end, and the kiosk's debt in that."""
        proof = (self._folder / f"{dialogue}.json").read_bytes()
        session = FinishedSession.of_receipt(SessionReceipt.parse(proof), with_tolls=True)
        if session is None:
            raise SessionReceiptError("the proof of a paid sale has no bill")

        # The proof lacks an advance that came back at once. A toll, a stay and a charge of 0.1.0
        # have no paid part, but only one bill.
        part = sale.part(dialogue)
        kept = part.own_debt + sale.cost if part.paid is None else part.paid
        return replace(session, paid=min(session.paid, kept)), part.own_debt

    def _warn_once(self, error: Exception) -> None:
        if str(error) not in self._problems:
            self._problems.add(str(error))
            self._log.warning("cannot issue a receipt now", reason=str(error))


def _with_one_fee(receipt: SalesReceipt) -> tuple[ReceiptLine, ...]:
    """Return the lines of a charge in several parts, with its start fee as one line.

    A part with little energy bills the fee and takes most of it back; the next one bills that rest.
    """
    lines = receipt.lines
    fees = [index for index, each in enumerate(lines) if each.kind is ElementKind.FLAT]
    if len(fees) <= 1:
        return lines
    fee = sum(lines[index].amount for index in fees)
    billed_again = fee - lines[fees[0]].amount
    others = []
    for index, line in enumerate(lines):
        reduction = -line.amount if line.kind == "reduction" else 0
        unearned = min(reduction, billed_again) if index < fees[-1] else 0
        billed_again -= unearned
        if reduction - unearned <= receipt.currency.step:  # Each part was rounded by itself.
            unearned = reduction
        fee -= unearned
        if index not in fees and (line.quantity or line.amount + unearned):
            others.append(replace(line, amount=line.amount + unearned))
    return (*others, ReceiptLine(kind=ElementKind.FLAT, amount=fee))


def _with_whole_stay(receipt: SalesReceipt, visit: list[StaySale]) -> SalesReceipt:
    """Return a receipt with the times of entry and exit, where its bills do not have them."""
    zone = receipt.ended.tzinfo
    started = receipt.started
    ended = receipt.ended
    entry = visit[0]
    last = visit[-1]
    if not (entry.has_cost or entry.quote.stay):
        started = min(started, moment(entry.began_us).astimezone(zone))
    if said_us := max(each.said_left_us * each.is_said_left for each in visit):
        ended = max(started, moment(said_us).astimezone(zone))
    elif last.may_owe and last.left_us:  # The car has left on a promise.
        ended = max(started, min(ended, moment(last.left_us).astimezone(zone)))
    elif not last.has_cost and (last.left_us or last.exit_paid_us):  # Nothing more was due.
        ended = max(ended, moment(last.began_us).astimezone(zone))
    return replace(receipt, started=started, ended=ended)


def _with_hourly_lines(receipt: SalesReceipt, tariff: Tariff) -> SalesReceipt:
    """Return a stay's receipt with its whole time at the entry's hourly prices.

    The bill at the exit has the time since the last bill as a fee, without a quantity or a price.
    The lines stay as they are unless the entry's prices give the total, apart from rounding.
    """
    priced = [each for each in tariff.elements if each.price]
    is_hourly = all(each.kind is ElementKind.TIME and not each.schedule for each in priced)
    if not is_hourly or all(each.kind is not ElementKind.FLAT for each in receipt.lines):
        return receipt

    usage = Usage(time_s=round(receipt.ended.timestamp() - receipt.started.timestamp()))
    lines = [measured_line(each, usage) for each in priced if each.cost(usage)]
    amounts = receipt.currency.round_parts([each.amount for each in lines])
    rest = receipt.total - sum(amounts)
    if not lines or abs(rest) > receipt.currency.step:  # Each bill was rounded by itself.
        return receipt
    amounts[-1] += rest
    rounded = (replace(line, amount=amount) for line, amount in zip(lines, amounts, strict=True))
    return replace(receipt, lines=tuple(rounded))


def _sessions_of(sale: VisitorSale) -> tuple[str, ...]:
    return sale.billed or sale.dialogues[-1:]
