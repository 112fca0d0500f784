"""The receipt of a sale as a page to read and print, and its proof as a file.

The *proof* is the file with the signed offer, bill and payment, which `tangleway receipt verify`
checks. It arrives some seconds after the payment. All numbers on the page come from it.
A charge that was bought in several parts has one proof for each part that has cost something.
"""

from http import HTTPStatus
from pathlib import Path

import msgspec
from aiohttp import web

from ledger_core.units import US_PER_DAY
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.languages import Wording
from tangleway.kiosk.layout import REFRESH_S, PageLayout
from tangleway.kiosk.price_texts import rate_text
from tangleway.kiosk.sales import SALES_KEPT_US, SaleStage, VisitorSale
from tangleway.negotiation import ElementKind, Service, SessionReceipt
from tangleway.records import (
    FinishedSession,
    ReceiptLine,
    SalesReceipt,
    included_taxes,
    sales_receipt,
)


class ReceiptPage:
    """The receipts of a kiosk's sales.

    Args:
        kiosk: Knows the sales.
        layout: Renders the page, and has the seller's data.
        folder: The folder with the proofs.
    """

    def __init__(self, kiosk: Kiosk, layout: PageLayout, folder: Path) -> None:
        self._kiosk = kiosk
        self._layout = layout
        self._folder = folder

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/sale/{number}/receipt", self._show_receipt),
            web.get("/sale/{number}/receipt.json", self._send_proof),
        ]

    async def _show_receipt(self, request: web.Request) -> web.Response:
        """Show the receipt, or a page that reloads itself until the proof has arrived."""
        sale, proofs = await self._sale_and_proofs(request)
        if not sale.paid:
            raise web.HTTPNotFound

        words = self._layout.wording(request)
        if not proofs or sale.stage is not SaleStage.ENDED:
            text = words.gettext(
                "Your receipt appears here as soon as the payment is confirmed. You can also open"
                " this page again later."
            )
            page = self._layout.render(
                request, "message", text=text, back=f"/sale/{sale.number}", refresh_s=REFRESH_S
            )
            page.set_status(HTTPStatus.ACCEPTED)
            return page

        parts = [self._receipt_of(sale, each) for each in proofs]
        receipt = self._sum_of(sale, parts)
        lines = [
            (line_name(line, receipt.service, words), line_quantity(line, words), line.amount)
            for line in receipt.lines
        ]
        return self._layout.render(
            request,
            "receipt",
            sale=sale,
            receipt=receipt,
            lines=lines,
            parts=len(proofs),
            numbers=[each.number for each in parts],
            kept_days=SALES_KEPT_US // US_PER_DAY,
        )

    async def _send_proof(self, request: web.Request) -> web.Response:
        _, proofs = await self._sale_and_proofs(request)
        for part, proof in enumerate(proofs, 1):
            if request.query.get("part", "1") == str(part):
                return web.Response(body=proof, content_type="application/json")
        raise web.HTTPNotFound

    async def _sale_and_proofs(self, request: web.Request) -> tuple[VisitorSale, list[bytes]]:
        """Return a sale and its proofs; the list is empty until all of them have arrived."""
        sale = await self._kiosk.sale(request.match_info["number"])
        if sale is None:
            raise web.HTTPNotFound
        files = [self._folder / f"{each}.json" for each in sale.billed or sale.dialogues[-1:]]
        are_there = all(file.exists() for file in files)
        return sale, [file.read_bytes() for file in files] if are_there else []

    def _sum_of(self, sale: VisitorSale, parts: list[SalesReceipt]) -> SalesReceipt:
        """Return one receipt for all parts of a sale, whose total is rounded only once."""
        first, last, total = parts[0], parts[-1], sale.paid - sale.refunded
        lines = [line for part in parts for line in part.lines]
        if len(parts) == 1 and first.total <= total:
            return first

        # The lines must add up to what the visitor has paid: less becomes a line of its own, and
        # more is added to the last line.
        if (rest := total - sum(part.total for part in parts)) < 0:
            lines.append(ReceiptLine(kind="reduction", amount=rest))
        else:
            lines[-1] = msgspec.structs.replace(lines[-1], amount=lines[-1].amount + rest)
        taxes = self._layout.records.taxes if self._layout.records else ()
        return msgspec.structs.replace(
            last,
            started=first.started,
            usage=msgspec.structs.replace(last.usage, energy_wh=sale.energy_wh),
            lines=tuple(lines),
            total=total,
            taxes=included_taxes(total, taxes, last.currency),
        )

    def _receipt_of(self, sale: VisitorSale, proof: bytes) -> SalesReceipt:
        """Return the receipt of one part, whose total is what the site has kept for it."""
        session = FinishedSession.of_receipt(SessionReceipt.parse(proof))
        if session is None:
            raise web.HTTPNotFound

        # The proof has no refunds: neither an advance that came back at once, nor a later one.
        part = sale.part(session.dialogue.hex())
        if part.paid is not None:
            kept = part.paid - part.credited_later
        else:  # A stay, or a charge of an earlier version: it has no other part.
            kept = part.own_debt + (sale.paid - sale.refunded if sale.refunded else sale.cost)
        session = msgspec.structs.replace(session, credited=max(0, session.paid - kept))
        return sales_receipt(
            session, self._layout.records, self._kiosk.currency, old_debt=part.own_debt
        )


def line_name(line: ReceiptLine, service: Service, words: Wording) -> str:
    """Return what a line of a receipt charges for."""
    is_parking = service is Service.PARK
    names: dict[str, str] = {
        ElementKind.ENERGY: words.gettext("Energy"),
        ElementKind.TIME: words.gettext("Parking") if is_parking else words.gettext("Time"),
        ElementKind.PARKING_TIME: words.gettext("Extra time"),
        ElementKind.RESERVATION: words.gettext("Reservation"),
        "minimum": words.gettext("Difference to the minimum price"),
        "reduction": words.gettext("Reduction"),
        "refund": words.gettext("Refund"),
    }
    return names.get(line.kind) or words.gettext("Fee")


def line_quantity(line: ReceiptLine, words: Wording) -> str:
    """Return the quantity and unit price of a line; empty if it has none."""
    if not line.quantity or not isinstance(line.kind, ElementKind):
        return ""
    if line.kind is ElementKind.ENERGY:
        quantity = words.energy(line.quantity, "#,##0.000")
    else:
        quantity = words.duration(line.quantity, is_exact=True)
    price = rate_text(line.kind, line.price, words)
    return words.gettext("%(quantity)s at %(price)s", quantity=quantity, price=price)
