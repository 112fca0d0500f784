"""Issues the receipts of a kiosk's sales, and a credit note for each refund.

The *proof* is the file with the signed offer, bill and payment, which `tangleway receipt verify`
checks. It arrives some seconds after the payment, and all numbers of the receipt come from it.
A charge that was bought in several parts has one proof for each part that has cost something.
"""

import asyncio
import datetime as dt
from pathlib import Path

import structlog
from msgspec.structs import replace

from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.receipt_book import ON_ACCOUNT, ReceiptBook, SaleDocument
from tangleway.kiosk.sales.saved_sales import MEMBER_PAYER, SALES_KEPT_US, SaleStage, VisitorSale
from tangleway.negotiation import SessionReceipt, SessionReceiptError
from tangleway.records import (
    FinishedSession,
    ReceiptLine,
    RecordSettings,
    SalesReceipt,
    included_taxes,
    sales_receipt,
)
from tangleway.settings import doubts

ISSUE_INTERVAL_S = 5.0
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

    async def run(self) -> None:
        """Warn of doubtful seller's data, and then issue documents until this is cancelled."""
        for doubt in doubts(self._records) if self._records else ():
            self._log.warning("receipts may be wrong: check the file in records", reason=doubt)

        credited: dict[str, int] = {}
        try:
            since_us = self._kiosk.now_us() - SALES_KEPT_US
            credited = await asyncio.to_thread(self._book.refunded_by_sale, since_us=since_us)
        except TanglewayError as error:
            self._warn_once(error)

        while True:
            sales = self._kiosk.sales.latest_first()
            due = [
                each for each in sales if each.paid and credited.get(each.number) != each.refunded
            ]
            for sale in sorted(due, key=lambda each: each.ended_us or each.began_us):
                if await self.documents_of(sale):
                    credited[sale.number] = sale.refunded
            await self._kiosk.clock.sleep(ISSUE_INTERVAL_S)

    async def documents_of(self, sale: VisitorSale) -> list[SaleDocument]:
        """Return a sale's receipt and credit notes; nothing if they cannot be issued yet."""
        if sale.stage is not SaleStage.ENDED or not self.proof_files(sale):
            return []
        now = dt.datetime.fromtimestamp(self._kiosk.now_us() / US_PER_S, dt.UTC)
        now = now.astimezone(self._records.zone if self._records else None)
        paid_before = self._kiosk.sales.paid_before(sale)
        try:
            return await asyncio.to_thread(self._read_or_issue, sale, now, paid_before)
        except (TanglewayError, OSError) as error:  # Sales go on, and it is tried again.
            self._warn_once(error)
            return []

    def proof_files(self, sale: VisitorSale) -> list[Path]:
        """Return the proofs of a sale; nothing until all of them have arrived."""
        files = [self._folder / f"{each}.json" for each in sale.billed or sale.dialogues[-1:]]
        return files if all(file.exists() for file in files) else []

    def _read_or_issue(
        self, sale: VisitorSale, now: dt.datetime, paid_before: list[VisitorSale]
    ) -> list[SaleDocument]:
        stored = self._book.of_sale(sale.number)
        if stored and stored[-1].refunded >= sale.refunded:
            return stored
        receipt = stored[0] if stored else self._new_receipt(sale, paid_before)
        return self._book.issue(receipt, refunded=sale.refunded, at=now)

    def _new_receipt(self, sale: VisitorSale, paid_before: list[VisitorSale]) -> SaleDocument:
        files = self.proof_files(sale)
        content = self._sum_of(sale, [self._part_of(sale, each.read_bytes()) for each in files])
        if paid_before and (previous := self._book.of_sale(paid_before[-1].number)):
            # The payment at the exit takes a moment, but is for all time since the one before.
            content = replace(content, started=previous[0].content.ended)
        return SaleDocument(
            sale=sale.number,
            sessions=tuple(each.stem for each in files),
            content=replace(
                content,
                seller=content.seller or self._name or sale.quote.seller,
                place=content.place if content.service == "charge" else sale.place,
            ),
            dated=content.ended,
            site=sale.quote.seller,
            payment_id=sale.payment_id,
            card=ON_ACCOUNT if sale.payer.startswith(MEMBER_PAYER) else sale.bank_card,
        )

    def _part_of(self, sale: VisitorSale, proof: bytes) -> SalesReceipt:
        """Return the receipt of one part, whose total is what the site has kept at its end."""
        session = FinishedSession.of_receipt(SessionReceipt.parse(proof))
        if session is None:
            raise SessionReceiptError("the proof of a paid sale has no bill")

        # The proof lacks an advance that came back at once. A stay, or a charge of an earlier
        # version, has only one part.
        part = sale.part(session.dialogue.hex())
        kept = part.own_debt + sale.cost if part.paid is None else part.paid
        session = replace(session, paid=min(session.paid, kept))
        return sales_receipt(session, self._records, self._kiosk.currency, old_debt=part.own_debt)

    def _sum_of(self, sale: VisitorSale, parts: list[SalesReceipt]) -> SalesReceipt:
        """Return one receipt for all parts of a sale, whose total is rounded only once."""
        first, last = parts[0], parts[-1]
        lines = [line for part in parts for line in part.lines]
        if len(parts) == 1 and first.total <= sale.paid:
            return first

        # The lines must add up to what the visitor has paid: less becomes a line of its own, and
        # more is added to the last line.
        if (rest := sale.paid - sum(part.total for part in parts)) < 0:
            lines.append(ReceiptLine(kind="reduction", amount=rest))
        else:
            lines[-1] = replace(lines[-1], amount=lines[-1].amount + rest)
        taxes = self._records.taxes if self._records else ()
        return replace(
            last,
            started=first.started,
            usage=replace(last.usage, energy_wh=sale.energy_wh),
            lines=tuple(lines),
            total=sale.paid,
            taxes=included_taxes(sale.paid, taxes, last.currency),
        )

    def _warn_once(self, error: Exception) -> None:
        if str(error) not in self._problems:
            self._problems.add(str(error))
            self._log.warning("cannot issue a receipt now", reason=str(error))
