"""Gives the dashboard an owner's past sales, and sends its refunds to their sellers."""

import datetime as dt
import os
import time
from collections.abc import Sequence
from pathlib import Path

from charger_agent.staff import SiteCommand, ask_site
from ledger_core import InputError, RefusedError, currency_in_use
from tangleway.cli.arguments.options import user_name
from tangleway.cli.receipt.refundable import find_receipt, kiosk_to_ask, sessions_to_refund
from tangleway.cli.sessions.reading import ListedFiles
from tangleway.negotiation import Service
from tangleway.operations.folders.network_currency import adopt_currency
from tangleway.operations.folders.own_sales import own_sellers
from tangleway.operations.sites.finding import find_site
from tangleway.records.listed_sales import ListedDays, ListedSale, OpenSale

FILES_VALID_S = 15.0
"""How often the files are looked for again: a first start or a first sale adds some. [s]"""


class OwnSales:
    """The `SalesSource` for the sellers among the paths of `--config`.

    Raises:
        InputError: A seller's files are not on this machine.
    """

    def __init__(self, paths: Sequence[Path]) -> None:
        self._paths = [path for path in paths if any(each.pricing for each in own_sellers(path))]
        self._files = ListedFiles.at(self._paths)
        self._found_s = time.monotonic()
        self._list = self._files.sales_list()
        adopt_currency(self._files.currency)

    @property
    def sellers(self) -> set[str]:
        return set(filter(None, self._list.names.values()))

    @property
    def zone(self) -> dt.tzinfo | None:
        return self._list.zone

    def poll(self) -> tuple[object, list[OpenSale]]:
        if time.monotonic() - self._found_s > FILES_VALID_S:
            files = ListedFiles.at(self._paths)
            self._found_s = time.monotonic()
            if files != self._files:
                self._list = files.sales_list()
                self._files = files
        return self._list.poll()

    def read(self, first: dt.date, last: dt.date) -> ListedDays:
        return self._list.read(first, last)

    def refund(self, sale: ListedSale, *, amount: str, reason: str) -> str:
        path = self._path_of(sale)
        issued = find_receipt(sale.receipt, near=self._files.books)
        parts = " ".join(sessions_to_refund(issued, path) if issued else sale.sessions)
        kiosk = kiosk_to_ask(issued, path)
        if sale.service == Service.CHARGE:
            total = issued.content.total if issued else None
            by = user_name(os.environ)
            command = SiteCommand(
                verb="refund",
                target=parts,
                amount=amount,
                total=total,
                reason=reason,
                by=by,
                kiosk=kiosk.get("kiosk", ""),
            )
            reply = ask_site(find_site(path).socket, command)
            text = reply.text
            exit_code = reply.exit_code
        else:
            from tangleway.cli.gate_orders import send_order  # It loads the car park's program.
            from tangleway.operations.sites.gates import gate_selling

            part = currency_in_use().parse(amount) if amount else None
            order = {"verb": "refund", "who": parts, "amount": part, "reason": reason}
            answer = send_order(gate_selling(path, Service(sale.service)), order | kiosk)
            text = answer.text
            exit_code = answer.exit_code
        if exit_code:
            raise RefusedError(text)
        return text

    def _path_of(self, sale: ListedSale) -> Path:
        """Return the path of a sale's seller, which may have been renamed if it is the only one."""
        for path in self._paths:
            if len(self._paths) == 1 or sale.seller in {each.name for each in own_sellers(path)}:
                return path
        raise InputError(f"no seller is called {sale.seller} now: open its dashboard alone")
