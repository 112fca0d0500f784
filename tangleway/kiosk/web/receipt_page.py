"""A sale's receipt and credit notes as pages to read, print and save, and its proof as a file."""

from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from urllib.parse import urlsplit

from aiohttp import web
from markupsafe import Markup

from ledger_core.units import US_PER_DAY
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.sale_receipts import ReceiptIssuer
from tangleway.kiosk.sales.saved_sales import SALES_KEPT_US, VisitorSale
from tangleway.kiosk.web.layout import REFRESH_S, TEMPLATES, PageLayout
from tangleway.kiosk.web.package_files import files_in
from tangleway.kiosk.web.receipt_notes import receipt_notes
from tangleway.kiosk.web.receipt_rows import receipt_rows
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.records.sales_receipts import LOST_TICKET
from tangleway.runtime.accounts import ON_ACCOUNT

SAVE = "save"
"""A word in a document's address, to get it as a file that needs neither kiosk nor network."""


class ReceiptPage:
    """The receipts of a kiosk's sales.

    Args:
        kiosk: Knows the sales.
        layout: Renders the page, and has the seller's data.
        folder: The folder with the proofs and the book of receipts.
        name: The seller's name, if there is no seller's data.
    """

    def __init__(self, kiosk: Kiosk, layout: PageLayout, folder: Path, *, name: str) -> None:
        self._kiosk = kiosk
        self._layout = layout
        self.issuer = ReceiptIssuer(kiosk, folder, layout.records, name=name)
        self._file_style = Markup(files_in(TEMPLATES, "*.css")["receipt_file.css"])  # noqa: S704

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get("/sale/{number}/{kind:receipt|credit-note}", self._show_documents),
            web.get("/sale/{number}/receipt.json", self._send_proof),
        ]

    async def _show_documents(self, request: web.Request) -> web.Response:
        """Show the receipt or the credit notes, or a page that reloads itself until they exist."""
        sale = await self._sale(request)
        is_credit = request.match_info["kind"] != "receipt"
        documents = await self.issuer.documents_of(sale)
        shown = documents[1:] if is_credit else documents[:1]
        if not ((sale.refunded or shown) if is_credit else sale.paid):
            raise web.HTTPNotFound

        words = self._layout.wording(request)
        if not shown:
            text = words.gettext(
                "Your receipt appears here as soon as the payment is confirmed. You can also open"
                " this page again later."
            )
            page = self._layout.render(
                request, "message", text=text, back=f"/sale/{sale.number}", refresh_s=REFRESH_S
            )
            page.set_status(HTTPStatus.ACCEPTED)
            return page

        receipt = documents[0]
        visit = self._kiosk.sales.of_visit(sale)
        page = self._layout.render(
            request,
            "receipt_file" if SAVE in request.query else "receipt",
            sale=sale,
            receipt=receipt,
            ids=[each[:RECEIPT_NUMBER_DIGITS] for each in receipt.sessions],
            is_credit=is_credit,
            is_on_account=receipt.card == ON_ACCOUNT,
            documents=shown,
            is_lost_ticket=receipt.content.place == LOST_TICKET,
            rows_of=lambda document: receipt_rows(document.content, visit, words),
            notes=[] if is_credit else receipt_notes(receipt.content, visit, words),
            style=self._file_style,
            card_address=_card_page_before(request),
            refunded=documents[-1].refunded,
            kept_days=SALES_KEPT_US // US_PER_DAY,
        )
        if SAVE in request.query:
            name = f"{request.match_info['kind']}-{receipt.content.number}.html"
            page.headers["Content-Disposition"] = f'attachment; filename="{name}"'
        return page

    async def _send_proof(self, request: web.Request) -> web.Response:
        files = await self.issuer.proof_files(await self._sale(request))
        for part, file in enumerate(files, 1):
            if request.query.get("part", "1") == str(part):
                return web.Response(body=file.read_bytes(), content_type="application/json")
        raise web.HTTPNotFound

    async def _sale(self, request: web.Request) -> VisitorSale:
        if (sale := await self._kiosk.sale(request.match_info["number"])) is None:
            raise web.HTTPNotFound
        return sale


def _card_page_before(request: web.Request) -> str:
    """Return the address of the card's page from which a visitor has come; otherwise nothing."""
    with suppress(ValueError):
        before = urlsplit(request.headers.get("Referer", ""))
        if before.path == "/card":
            return f"/card?{before.query}".removesuffix("?")
    return ""
