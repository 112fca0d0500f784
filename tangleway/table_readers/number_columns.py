"""Finds the columns of numbers in a table, and tells ids and prices from other quantities."""

import re
from itertools import filterfalse, islice

from tangleway.table_readers.columns import SAMPLE, matches_patterns
from tangleway.table_readers.numbers import is_empty, is_number
from tangleway.table_readers.tables import TextTable
from tangleway.table_readers.words import words_of

IDS = "=id, =uid, =uuid, =guid, =vin, =rfid, =emaid, =idtag, =serial, =plate, unnamed =0"
"""Words that make a column an id, whatever else its name contains."""

THINGS = """
    session transaction row index record customer client user driver owner consumer seller buyer
    account member employee card badge tag vehicle car ev bus truck van taxi
    evse outlet charger chargepoint chargebox loadpoint cp point box wallbox station connector port
    socket plug bay spot space place site location garage depot
    kunde nutzer benutzer karte ladepunkt ladebox ladestation ladesaule stellplatz parkplatz
    standort anschluss steckdose laadpunt oplaadpunt laadpaal borne connecteur prise utilisateur
    colonnina connettore utente conector usuario cliente punto ponto punkt laddplats ladeplads
    latauspiste
"""
"""What a session's table may identify by a number."""

_NUMBERING = "(?:id|no|nr|num|number|nummer|numero|idx|index|name|code|key|label|ref)"
_BEFORE = "(?:charge|charging|load|parking|numero|power(?=outlet|port))?"
_AFTER = "(?:de|di)?(?:recharge|ricarica|carga|ladowania)?"
_THING = f"(?:{'|'.join(THINGS.split())})"

_NUMBERED = re.compile(rf"{_BEFORE}{_THING}{{1,2}}{_AFTER}(?P<label>{_NUMBERING})?|{_NUMBERING}")
"""Matches the joined words of a heading such as `charger`, `charge_point_no` or `userid`."""

_MEASURED = re.compile(r".*\d[.,]0*[1-9].*|(?!\d\d?w$).*(?:wh?|va|%)", re.IGNORECASE)
"""Matches a cell that has a fraction or a unit. `2W` is rather an outlet on the west side."""

_DOTTED = re.compile(r"\d+\.\d+")
"""Matches the numbers of a station and its connector, such as `2.1`."""

MONEY = """
    =cost, =costs, price, =fee, =fees, *preis, *kosten, prix, prijs, =pris, tarif, =paid, payment,
    revenue, =bill, =eur, =euro, =euros, =usd, =gbp, =chf, =ct, =cent, =cents, €, $, £
"""
"""Words of columns with money. A word such as `per_kwh` is not enough: `km_per_kwh` has it too."""


def holds_numbers(sheet: TextTable, column: int) -> bool:
    """Return whether at least half of a column's values are numbers, perhaps with a unit."""
    cells = _sample(sheet, column)
    # `is_number` takes the letters of `ABC123` for a currency.
    numbers = sum(is_number(cell) and not cell[0].isalpha() for cell in cells)
    return numbers * 2 >= len(cells) > 0


def holds_ids(sheet: TextTable, column: int) -> bool:
    """Return whether a column's numbers only identify something, such as a row or an outlet."""
    name = sheet.header[column]
    words = words_of(name)
    if matches_patterns(name, IDS) or (not words and column == 0):  # As pandas writes its index.
        return True
    if not (found := _NUMBERED.fullmatch("".join(words))):
        return False
    cells = set(_sample(sheet, column))
    return (
        bool(found["label"]) or _are_connectors(cells) or not any(map(_MEASURED.fullmatch, cells))
    )


def names_thing(heading: str) -> bool:
    """Return whether a heading is only that of a thing or its number, such as `power_outlet`."""
    return _NUMBERED.fullmatch("".join(words_of(heading))) is not None


def _are_connectors(cells: set[str]) -> bool:
    """Return whether cells count connectors from 1, unlike powers such as 3.7 and 7.2."""
    has_first = any(cell.endswith(".1") for cell in cells)
    return len(cells) > 1 and has_first and all(map(_DOTTED.fullmatch, cells))


def _sample(sheet: TextTable, column: int) -> list[str]:
    return [cell.strip() for cell in islice(filterfalse(is_empty, sheet.cells(column)), SAMPLE)]
