"""Names in any script are found, keep columns aligned, and are not cut while there is room."""

import random

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from ledger_core import Currency, using_currency
from tangleway.basics.text_table import table_lines
from tangleway.basics.text_width import wrapped_text
from tangleway.dashboard.drawing.canvas import Canvas
from tangleway.dashboard.drawing.query import parse
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.drawing.spans import Tone, fit, width
from tangleway.dashboard.drawing.table import Column, SortedTable
from tests.support.patience import until
from tests.unit.tangleway.dashboard.evening_site import HISTORY, SALES, VIEW
from tests.unit.tangleway.dashboard.still_site import settled_picture, site_app

WIDE = "山田太郎"


@pytest.mark.parametrize(
    ("typed", "name"),
    [
        ("muller", "Jürgen Müller"),
        ("MÜLLER", "Jürgen Müller"),
        ("müller", "Jurgen Muller"),
        ("müller", "Mu\N{COMBINING DIAERESIS}ller"),
        ("ismail yilmaz", "İsmail Y\N{LATIN SMALL LETTER DOTLESS I}lmaz"),
        ("weiss", "Weiß"),
        ("soren lukasz", "Søren Łukasz"),
        ("nguyen duc", "Nguyễn Đức"),
        ("太郎", WIDE),
    ],
)
def test_a_search_ignores_case_and_accents(typed, name):
    assert parse(typed).matches(f"Sat 02 09:11 1 {name} outlet 1 paid")
    assert not parse(f"!{typed}").matches(name)


def table_of(*rows, grows=False):
    columns = (
        Column(name="who", width=8, text=lambda row: row[0], grows=grows),
        Column(name="sum", width=8, text=lambda row: row[1], right=True),
    )
    table = SortedTable(columns, lambda row: row[0], names=lambda row: [row[0]])
    table.update_rows(rows)
    return table


@pytest.mark.parametrize("typed", ["cafe 1", "who:cafe !12"])
def test_table_filter_matches_whole_names_and_columns_ignoring_accents(typed):
    table = table_of()
    table.wanted = typed
    table.update_rows([("Café 1", ""), ("Café 12", "")])

    assert table.order == ["Café 1"]


@pytest.mark.parametrize(
    ("row", "room", "grows"),
    [
        (("Jürgen Müller-Lüdenscheidt", "800 000.00"), 40, False),
        (("Anna", "1 000 000.00"), 40, True),
        (("Jürgen Müller", "0.5"), 18, False),
    ],
)
def test_table_truncates_no_text_while_there_is_room(row, room, grows):
    table = table_of(row, grows=grows)
    table.measure(range(1), room)
    line = table.line(0, room)

    assert "".join(span.text for span in line).split() == " ".join(row).split()
    assert width(line) <= room


@pytest.mark.parametrize("seed", range(20))
def test_any_unicode_text_is_fitted_and_wrapped_to_the_exact_width(seed):
    chance = random.Random(seed)
    text = "".join(chance.choices(["a", " ", "山", "🚗", "e\N{COMBINING ACUTE ACCENT}"], k=30))
    columns = chance.randint(3, 40)
    canvas = Canvas(70, 1, Signs())
    canvas.write((2, 0), text, Tone.PLAIN)
    lines = wrapped_text(text, columns)

    assert cell_len(fit(text, columns)) == columns
    assert width(canvas.lines()[0]) == 70
    assert max(map(cell_len, lines)) <= columns
    assert "".join(lines).replace(" ", "") == text.replace(" ", "")


def test_wide_characters_keep_a_printed_table_aligned():
    lines = table_lines([("who", "kWh"), (WIDE, "9"), ("Anna", "11")], numbers={"kWh"})

    assert len(set(map(cell_len, lines))) == 1


@pytest.mark.heavy
async def test_wide_characters_and_long_reasons_keep_the_sales_table_aligned_and_uncut():
    reason = "the driver stopped it at the station or in the car"
    sales = [replace(SALES[-1], buyer=WIDE, reason=reason), replace(SALES[-1], receipt="ab" * 6)]
    app = site_app(VIEW, HISTORY, sales=sales, start="sessions")
    with using_currency(Currency("EUR")):
        async with app.run_test(size=(140, 40)) as pilot:
            await until(lambda: app.viewer.shown.booked, "the sales")
            seen = await settled_picture(pilot)

    starts = {cell_len(it.partition("outlet")[0]) for it in seen.splitlines() if "outlet 2 " in it}
    assert len(starts) == 1
    assert reason in seen
