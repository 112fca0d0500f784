"""The result of checking one way to pay, or the energy: a part of the workbook's first sheet."""

from collections.abc import Sequence
from typing import NamedTuple

from tangleway.accounting.month_end.comparison import Deviation
from tangleway.basics.workbooks import SalesTable
from tangleway.records.listed_sales import PaymentWay


class Line(NamedTuple):
    """A figure on the first sheet."""

    item: str
    amount: int
    """[base units]"""
    explanation: str = ""


class Part(NamedTuple):
    """The revenue of a way to pay, compared with the book that holds its money."""

    way: PaymentWay
    book: str
    """What that book is called in a sentence."""
    deviations: Sequence[Deviation] = ()
    total: Line | None = None
    """The book's own sum; None if the book could not be read."""
    lines: Sequence[Line] = ()
    """The book's other figures, such as balances."""
    faults: Sequence[Line] = ()
    """Differences within the book."""
    sheets: Sequence[SalesTable] = ()
    unchecked: str = ""
    """Why the comparison is missing or incomplete."""
