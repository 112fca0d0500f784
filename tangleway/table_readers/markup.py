"""Reads tables in HTML and XML: back ends' "spreadsheets", and price files of exchanges.

Prices may have the format of IEC 62325: a period with its start and numbered points.
"""

import csv
import io
from collections import defaultdict
from contextlib import suppress
from datetime import datetime, timedelta
from html.parser import HTMLParser

from tangleway.table_readers.errors import PastFileError
from tangleway.table_readers.series import SECONDARY
from tangleway.table_readers.times import duration_s

ROWS = frozenset({"tr", "row"})
CELLS = frozenset({"td", "th", "cell"})

CONTRACT = "contract_marketagreement.type"
DAY_AHEAD = "A01"
SEQUENCE = "classificationsequence_attributeinstancecomponent.position"
"""Numbers the auctions of one day. The first is the common one of Europe's exchanges."""

AREA = "in_domain.mrid"

HOUR_LENGTH = len("2027-01-15T22")
"""How many characters of a time in ISO format name its hour."""

POINTS_MAX = 10_000
"""Maximum number of values in a period. This is enough for three months with a value for each
quarter of an hour."""


def markup_text(text: str) -> str:
    """Convert the rows of a table in HTML or XML to comma-separated lines.

    Raises:
        PastFileError: There is no table.
    """
    reader = _Reader()
    with suppress(AssertionError):  # The library raises this for a damaged declaration.
        reader.feed(text)
        reader.close()
    rows = reader.rows + reader.price_rows()
    if not any(rows):
        raise PastFileError(
            "this is XML or a web page without a table: save it as CSV, JSON or a workbook"
        )
    lines = io.StringIO()
    csv.writer(lines, lineterminator="\n").writerows(rows)
    return lines.getvalue()


def _hour_and_area(row: list[str]) -> tuple[str, str]:
    return row[0][:HOUR_LENGTH], row[-1]


class _Reader(HTMLParser):
    """Collects the table rows of a document, and makes rows from elements with prices."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: list[list[str]] = []
        self.auctions: defaultdict[tuple[bool, bool], dict[int, list[list[str]]]] = defaultdict(
            dict
        )
        """The rows with prices, by their auction's rank and resolution."""
        self._is_cell = False
        self._texts: dict[str, str] = {}
        """The latest text of each element."""
        self._tag = ""
        self._points: dict[int, str] = {}
        """The prices in the current period, by position from 1."""

    def price_rows(self) -> list[list[str]]:
        """Return the rows of the best auction and resolution for each hour of each area."""
        rows: list[list[str]] = []
        for _, by_step in sorted(self.auctions.items()):
            for _, finest_first in sorted(by_step.items()):
                covered = set(map(_hour_and_area, rows))
                rows += [row for row in finest_first if _hour_and_area(row) not in covered]
        return rows

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        tag = tag.rpartition(":")[2]
        self._tag = tag
        self._texts[tag] = ""
        if tag == "timeseries":
            self._texts |= {CONTRACT: "", SEQUENCE: ""}
        elif tag in ROWS:
            self.rows.append([])
        elif tag in CELLS and self.rows:
            self.rows[-1].append("")
            self._is_cell = True

    def handle_data(self, data: str) -> None:
        if self._is_cell:
            self.rows[-1][-1] += data.strip()
        elif self._tag:
            self._texts[self._tag] += data.strip()

    def handle_endtag(self, tag: str) -> None:
        tag = tag.rpartition(":")[2]
        if tag in CELLS:
            self._is_cell = False
        elif tag == "point" and self._texts.get("position", "").isdigit():
            self._points[int(self._texts["position"])] = self._texts.get("price.amount", "")
        elif tag == "period" and self._points:
            self._add_period()
        self._tag = ""

    def _add_period(self) -> None:
        """Add the prices of a period; a missing price equals the previous one."""
        texts, points, self._points = self._texts, self._points, {}
        step_s = duration_s(texts.get("resolution", ""))
        try:
            begins, ends = (
                datetime.fromisoformat(texts.get(each, "")) for each in ("start", "end")
            )
            length_s = (ends - begins).total_seconds()
        except (ValueError, TypeError):  # The latter if only one end has a time zone.
            return
        if not step_s:
            return
        if not self.rows:
            unit = f"{texts.get('currency_unit.name')}/{texts.get('price_measure_unit.name')}"
            self.rows.append(["start", f"price ({unit})", "auction", "area"])
        rank = texts.get(CONTRACT, "") not in {"", DAY_AHEAD}, texts.get(SEQUENCE, "") > "1"
        rows = self.auctions[rank].setdefault(step_s, [])
        price = ""
        for position in range(min(int(length_s // step_s), POINTS_MAX)):
            price = points.get(position + 1, price)
            at = begins + timedelta(seconds=position * step_s)
            rows.append(
                [at.isoformat(), price, SECONDARY if any(rank) else "", texts.get(AREA, "")]
            )
