"""Finds the unused columns of sessions that would change a replay's power or energy.

In a table that was written for a replay, every such column is an input that its author expects to
count. So is any other column of numbers, apart from ids and prices. An export also has readings,
such as a mean power or the battery's level. Its times and energies already include their effect, so
only its settings of cars and outlets get a note.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from tangleway.table_readers.columns import WantedColumn, matches_patterns
from tangleway.table_readers.number_columns import MONEY, holds_ids, holds_numbers, names_thing
from tangleway.table_readers.numbers import is_empty
from tangleway.table_readers.questions import VALUE_LENGTH_MAX
from tangleway.table_readers.tables import TextTable

NAMES_MAX = 5
"""Maximum number of columns that one note names."""

LABELS = "=id, =uid, =name, label, note, comment, reason, status, provider, supplier, source, co2"
"""Words of columns that only describe a session, whatever else their names contain."""

PRICES = "cost, price, =fee, *preis, *kosten, prix, prijs, =pris, tarif, perkwh, permwh"

READINGS = """
    avg, average, mean, durchschn, moyen, gemiddeld, peak, start, begin, =end, stop, final, *anfang,
    *ende, debut, =fin, meter, solar, *sonne, =pv, green, saving, range, *km, mile, distance, =type,
    standard, format, time, durat, *dauer, =preq
"""
"""Words of an export's columns that record what happened, or describe its equipment."""

_VARIABLE = re.compile(r"[a-z][a-z0-9_]*")
"""Matches a heading as scripts and other simulators write their inputs."""

_SWITCHED_OFF = re.compile(r"0*(?:[.,]0+)?|false|no", re.IGNORECASE)


class _Topic(NamedTuple):
    """Columns that a replay ignores for the same reason. The patterns are as in `WantedColumn`."""

    settings: str
    """The patterns of names that count in any table."""
    quantities: str
    """The patterns of names that may be readings in an export."""
    reason: str


PHASES = _Topic(
    settings="*phase, *fase, =fas, =fazy, rotation",
    quantities="=ph, =wire, =wires, =l =1, =l =2, =l =3",
    reason=(
        "a replay has no phases: keep each line's limit in a control function, or use tw.simulate"
    ),
)
LOSSES = _Topic(
    settings="round trip, roundtrip",
    quantities="efficien, =eff, =eta, =loss, =losses, *wirkungsgrad, *verlust, rendement",
    reason=(
        "a replay has only one figure for losses: include those of charging in kwh, and give those"
        " of selling as the argument round_trip_percent"
    ),
)
SELLING = _Topic(
    settings="""
        =v =2 =g, =v =2 =h, =v =2 =b, =v =2 =x, vehicle =to =grid, *discharg, bidi, =bi direct,
        *entlad, *ruckspeis, =spare
    """,
    quantities="""
        =sell, =sells, sellable, selling, =sold, =dod, =dis, =feed =in, feedin, *einspeis, decharg,
        ontla, ^export, export =kw, export =kwh, export power, export energ, export limit
    """,
    reason=(
        "selling depends only on spare_kwh, negative watts and selling_prices: give tw.replay a"
        " column spare_kwh with the energy that each battery may lose"
    ),
)
BATTERIES = _Topic(
    settings="=min =soc, minimum =soc, target =soc, desired =soc, taper",
    quantities="""
        =soc, =soe, =socmin, =socmax, state =of charge, charge level, charge percent, =to percent,
        batt, =bat, akku, accu =kwh, *capacit, *kapazit, =cap, *ladestand, *ladezustand, curve
    """,
    reason=(
        "a replay knows only how far a battery may rise and fall: give that as kwh and, for a car"
        " that sells, spare_kwh, or use tw.simulate"
    ),
)
POWERS = _Topic(
    settings="""
        =min =kw, =min power, minimum power, =pmin, =min current, limit =kw, limit power,
        limit current
    """,
    quantities="""
        =kw, =w, =kva, =mw, watt, kilowatt, *power, =pmax, =p =max, =p =min, =p =nom, *leistung,
        puissance, *vermogen, potencia, potenza, =effekt, =current, =amp, =amps, amper, =max =a,
        =min =a, =imax, =imin, =i =max, =i =min, volt, pilot, charg =rate, =max =rate, =c =rate,
        charg speed, *stromstarke, circuit, =fuse
    """,
    reason=(
        "a replay limits a car only by its highest power: give that in a column max_kw, or use"
        " tw.simulate"
    ),
)
ENERGIES = _Topic(
    settings="",
    quantities="=kwh, =wh, =mwh, *energ, demand, consumption, *verbrauch",
    reason=(
        "each car takes the energy in kwh: put it there, or in announced_kwh if it is only the"
        " driver's estimate"
    ),
)

TOPICS = (PHASES, LOSSES, SELLING, BATTERIES, POWERS, ENERGIES)
"""A column belongs to the first topic that matches its name."""

OTHER_NUMBERS = _Topic(
    settings="",
    quantities="",
    reason=(
        "a replay reads only the numbers in arrival, departure, kwh, max_kw, spare_kwh,"
        " announced_departure and announced_kwh: use one of these headings, end that of a label"
        " with _id, or delete the column"
    ),
)


def ignored_column_notes(
    sheet: TextTable, *, used: Collection[int], left_unused: Sequence[WantedColumn], is_export: bool
) -> Iterator[str]:
    """Yield a note for each topic of which the table has unused columns with values.

    Args:
        used: The positions of the columns that are read.
        left_unused: The columns that the user has chosen to ignore.
    """
    names: dict[_Topic, list[str]] = {topic: [] for topic in (*TOPICS, OTHER_NUMBERS)}
    for column, name in enumerate(sheet.header):
        if column in used or any(each.rank(name) is not None for each in left_unused):
            continue
        topic = _export_topic(name) if is_export else _input_topic(name)
        cells = (cell.strip() for cell in sheet.cells(column) if not is_empty(cell))
        if not is_export and holds_numbers(sheet, column):
            if topic or not (holds_ids(sheet, column) or matches_patterns(name, MONEY)):
                names[topic or OTHER_NUMBERS].append(name or f"number {column + 1}")
        elif topic and any(topic is not SELLING or not _SWITCHED_OFF.fullmatch(it) for it in cells):
            names[topic].append(name)

    for topic, found in names.items():
        if found:
            listed = ", ".join(repr(name[:VALUE_LENGTH_MAX]) for name in found[:NAMES_MAX])
            listed += f" and {len(found) - NAMES_MAX} more" if len(found) > NAMES_MAX else ""
            columns = "columns" if len(found) > 1 else "column"
            yield f"ignoring {columns} {listed}, because {topic.reason}"


def may_name_outlets(sheet: TextTable, column: int) -> bool:
    """Return whether a column in our own layout may have names, unlike `charger_kw`."""
    name = sheet.header[column]
    if _input_topic(name) is not None and not names_thing(name):
        return False
    return holds_ids(sheet, column) or not holds_numbers(sheet, column)


def _input_topic(name: str) -> _Topic | None:
    """Return the topic of a column in a table that was written for a replay."""
    topics = (it for it in TOPICS if matches_patterns(name, f"{it.settings}, {it.quantities}"))
    topic = next(topics, None)
    is_label = matches_patterns(name, LABELS if topic is SELLING else f"{LABELS}, {PRICES}")
    return None if is_label else topic


def _export_topic(name: str) -> _Topic | None:
    """Return the topic of an export's column, unless it is a reading."""
    topic = _input_topic(name)
    if topic is None or topic is ENERGIES or matches_patterns(name, f"{PRICES}, {READINGS}"):
        return None
    return topic if _VARIABLE.fullmatch(name) or matches_patterns(name, topic.settings) else None
