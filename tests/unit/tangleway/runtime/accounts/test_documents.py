"""The sums and numbers on receipts and credit notes."""

import pytest
from msgspec.structs import replace

from tangleway.records import ReceiptLine
from tangleway.runtime.accounts.documents import credit_note, joined_receipt, split_number
from tests.unit.tangleway.runtime.accounts.samples import NOW, draft, taxed

CENT = 10_000


def part(cents, **changes):
    lines = (ReceiptLine(kind="fee", amount=cents * CENT),)
    return replace(draft("ab", "25").content, lines=lines, total=cents * CENT, **changes)


@pytest.mark.parametrize(
    ("cents", "lines", "tax"),
    [(500, [120, 80, 300], 100), (505, [120, 80, 305], 101), (450, [120, 80, 300, -50], 90)],
)
def test_lines_of_a_receipt_merged_from_several_sessions_add_up(cents, lines, tax):
    first, last = part(120, place="7"), part(300, place="", started=NOW, ended=NOW)
    joined = joined_receipt([first, part(80), last], taxed("25").taxes, total=cents * CENT)

    assert [each.amount / CENT for each in (*joined.lines, *joined.taxes)] == [*lines, tax]
    assert (joined.place, joined.started, joined.ended) == ("7", first.started, NOW)
    assert joined.usage.energy_wh == 15_003


def test_each_credit_note_has_only_its_own_refund():
    documents = [replace(draft("ab"), content=part(500), running_number=1, series="R")]
    for cents in (100, 150):
        documents.append(credit_note(documents, cents * CENT, NOW))
    second = documents[-1].content

    assert (second.number[-3:], second.total, documents[-1].number) == ("-C2", -50 * CENT, 0)
    assert [each.amount / CENT for each in (*second.lines, *second.taxes)] == [-50, -10]


@pytest.mark.parametrize("lacks", [["taxes"], ["address"], ["taxes", "address"]])
def test_receipt_counts_as_having_seller_details_if_it_shows_taxes_or_an_address(lacks):
    document = replace(draft("ab"), content=part(1, **dict.fromkeys(lacks, ())))
    assert document.has_sellers_data == (len(lacks) == 1)


@pytest.mark.parametrize(
    ("typed", "number"),
    [(" #17.", ("", 17)), ("r261229kqx-3", ("R261229KQX", 3)), ("017", None), ("3f9a", None)],
)
def test_typed_receipt_number_is_split_into_series_and_number(typed, number):
    assert split_number(typed) == number


def test_merged_receipt_shows_the_location_of_its_last_session():
    assert joined_receipt([part(0, place="7"), part(0, place="8")], (), total=0).place == "8"
