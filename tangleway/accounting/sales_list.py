"""Lists the rows of the accounts with their customers, for the dashboard and `sessions list`."""

import datetime as dt
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from charger_agent.staff.events import latest_sale_event, payers_between
from charger_agent.staff.marked_sales import SaleMark, read_marks
from ledger_core import Currency, TanglewayError
from ledger_core.units import US_PER_DAY
from tangleway.accounting.movements import Movement, movements_of
from tangleway.accounting.refund_reasons import RefundReasons
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sold_sessions import BriefReading, Days, Detail, SoldSessions
from tangleway.basics.add_ons import load_add_on
from tangleway.negotiation import SERVICES, VIA, Service
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.records.listed_sales import ListedDays, ListedGap, ListedSale, OpenSale
from tangleway.records.sales_receipts import LOST_TICKET
from tangleway.runtime import JournalReader
from tangleway.runtime.accounts import ACCOUNT_NOTES, KEY_DIGITS, ON_ACCOUNT, ReceiptBook


class SalesList:
    """Reads an owner's sales as the export does, but without their bills. Its methods block.

    They raise a `TanglewayError` if a journal or a book of receipts cannot be read.

    Args:
        books: Where the receipts of the sales may be.
        kiosks: The journals of the owner's kiosks, which know cards and members.
        zone: The time zone of days; None for the sellers' own.
    """

    def __init__(
        self,
        sellers: Sequence[SalesFiles],
        *,
        books: Sequence[ReceiptBook],
        kiosks: Sequence[Path] = (),
        zone: dt.tzinfo | None = None,
    ) -> None:
        self._sellers = sellers
        self._books = books
        self._kiosks = kiosks
        self._journals = [each.journal for each in sellers if each.journal.is_file()]
        self._brief = BriefReading()
        with SoldSessions(sellers, (), Days(zone=zone)) as sessions:
            self.zone = sessions.days.zone
            """None for this machine's."""
            self.names = sessions.seller_names
            """The present name of each seller, by its journal."""

    def read(self, first: dt.date | None, last: dt.date | None) -> ListedDays:
        """Return the rows from one day to another; None is no limit."""
        days = Days(first, last, self.zone)
        with SoldSessions(
            self._sellers, list(Service), days, detail=Detail.SUMS, brief=self._brief
        ) as sessions:
            movements = movements_of(sessions, has_folders=False, books=self._books)
        payers = self._payers(movements)
        marks = self._marks()
        buyers = self._kiosks_buyers([it for it in movements if it.sale.dialogue not in payers])

        rows = []
        reasons = RefundReasons(self._journals)
        for each in movements:
            document = each.document
            dialogue = each.sale.dialogue
            who, reason = payers.get(dialogue, ("", ""))
            who = (document.member if document else "") or who or buyers.get(dialogue, "")
            parts = document.sessions if document else (dialogue,)
            refunds = [sessions.refunds[part] for part in parts if part in sessions.refunds]
            notes = each.bank_notes
            refunded = notes[-1].refunded if notes else sum(refund.amount for refund in refunds)
            row = _row(each, parts, buyer=who, reason=reason, refunded=refunded)
            if each.is_sale and (own := [marks[part] for part in parts if part in marks]):
                row = _marked(row, own, days=days, currency=each.origin.currency)
            if not each.other and (refunded or (notes and not each.is_sale)):
                # A sale's row has its latest refund.
                note = notes[-1] if notes and each.is_sale else document
                paid_us = note.dated_us if notes and note else min(it.at_us for it in refunds)
                why = note.reason if note else ""
                why = why or reasons.reason_for(parts, service=each.sale.service, paid_us=paid_us)
                paid = sessions.days.local(paid_us) if each.is_sale else None
                row = replace(row, refunded_at=paid, refund_reason=why)
            rows.append(row)
        return ListedDays(rows, sessions.missing)

    def poll(self) -> tuple[object, list[OpenSale]]:
        """Return a value that changes when the rows may have, and the open sales. This is quick."""
        versions: list[object] = [book.file.stat().st_mtime_ns for book in self._books]
        running = []
        for path in self._journals:
            with JournalReader(path) as journal:
                entries = journal.open_sales()  # First, so that no sale is lost in between.
                notes = hash(tuple(journal.named_notes(*ACCOUNT_NOTES).items()))
                versions += journal.latest_sale(), notes, journal.read(latest_sale_event)
            running += [
                OpenSale(
                    receipt=each.dialogue[:RECEIPT_NUMBER_DIGITS],
                    seller=self.names[path],
                    service=each.service,
                    state=each.state,
                    place=str(each.agreed.get("place", "")).partition(VIA)[0],
                    unit=each.unit,
                    quantity=each.quantity,
                    billed=each.billed,
                    opened_us=each.opened_at_us,
                )
                for each in entries
            ]
        return (*versions, *(each.receipt for each in running)), running

    def _payers(self, movements: Sequence[Movement]) -> dict[str, tuple[str, str]]:
        """Return who has paid each charge and why it has ended, as its site has recorded them."""
        ends_us = [each.sale.ended_us for each in movements if each.sale.service is Service.CHARGE]
        payers: dict[str, tuple[str, str]] = {}
        for path in self._journals if ends_us else ():
            times_us = range(min(ends_us) - US_PER_DAY, max(ends_us) + US_PER_DAY)
            with JournalReader(path) as journal:
                payers |= journal.read(partial(payers_between, times_us=times_us))
        return payers

    def _marks(self) -> dict[str, SaleMark]:
        marks: dict[str, SaleMark] = {}
        for path in self._journals:
            with JournalReader(path) as journal:
                marks |= journal.read(read_marks)
        return marks

    def _kiosks_buyers(self, movements: Sequence[Movement]) -> dict[str, str]:
        """Return the card or member behind each sale of a kiosk, by its dialogue."""
        bought = {
            each.document.sale: each.sale.dialogue
            for each in movements
            if each.document and each.document.site and not each.document.member
        }
        # Other receipts name their member, and the kiosk's table of them grows forever.
        lacks_member = any(
            not it.document or (it.document.card == ON_ACCOUNT and not it.document.member)
            for it in movements
        )
        buyers: dict[str, str] = {}
        for journal in self._kiosks if bought else ():
            with suppress(TanglewayError):  # The kiosk may run as another user.
                numbers = load_add_on("kiosk", "cards").card_numbers(journal, bought)
                buyers |= {bought[sale]: f"card {number}" for sale, number in numbers.items()}
                if lacks_member:
                    buyers |= load_add_on("kiosk", "members").members_by_dialogue(journal)
        return buyers


def _row(
    each: Movement, parts: Sequence[str], *, buyer: str, reason: str, refunded: int
) -> ListedSale:
    sale = each.sale
    document = each.document
    currency = each.origin.currency
    about = SERVICES[sale.service]
    tariff = sale.terms.tariff if sale.terms else None
    amount = each.amount
    is_sale = each.is_sale
    bay = sale.terms.bay if sale.terms else ""
    is_lost_ticket = document is not None and document.content.place == LOST_TICKET
    if refunded and not each.bank_notes:
        refunded = min(amount, currency.round(sale.paid) - currency.round(sale.paid - refunded))
    return ListedSale(
        kind=each.kind,
        began=each.began,
        ended=each.ended,
        number=str(document.number or "") if document else "",
        receipt=sale.dialogue[:RECEIPT_NUMBER_DIGITS],
        sessions=tuple(part[:RECEIPT_NUMBER_DIGITS] for part in parts),
        seller=each.origin.seller,
        service=str(sale.service),
        place=LOST_TICKET if is_lost_ticket else bay,
        buyer=buyer or _unnamed_buyer(each),
        quantity=sale.quantity if is_sale else 0,
        unit=about.unit,
        price=tariff.price(about.priced_by) if is_sale and tariff and not tariff.schedule else None,
        amount=amount,
        refunded=refunded if is_sale else 0,
        currency=currency.code or "",
        reason=reason if is_sale else "",
        vehicle_class=each.vehicle_class,
        is_by_bank=bool(document and document.payment_id),
    )


def _marked(
    row: ListedSale, marks: Sequence[SaleMark], *, days: Days, currency: Currency
) -> ListedSale:
    """Return a row with its first gap, and with what all its sessions have billed since."""
    gap = ListedGap(
        began=days.local(min(marks).from_us),
        ended=days.local(min(marks).until_us),
        energy_wh=sum(each.energy_wh for each in marks),
        amount=min(row.amount, currency.round(sum(each.cost for each in marks))),
    )
    return replace(row, gap=gap)


def _unnamed_buyer(each: Movement) -> str:
    document = each.document
    if document is None or not document.site:
        return f"account {each.sale.buyer[:KEY_DIGITS]}"
    if document.payment_id:
        return f"bank card {document.card}".strip()
    return "member" if document.card == ON_ACCOUNT else "kiosk"
