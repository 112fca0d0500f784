"""The members' file: people whose badges charge on account. It is read again when it changes.

Each row has a name, a badge, a price group and a monthly limit; the last two may be empty. Rows
with the same name are one member with several badges. The file is read as spreadsheets save it:
with any usual separator and encoding, and with its columns in any order if it has a heading.

With a heading, a row may also have a charge request and an own outlet. If one of these cannot be
used, the member still charges: at once, or with a tap.
"""

import csv
import io
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from structlog.typing import FilteringBoundLogger

from ledger_core import Currency, InputError
from tangleway.basics.user_files import LIST_BYTES_MAX, read_file
from tangleway.kiosk.members.badges import other_notations, plain_badge
from tangleway.kiosk.members.charge_requests import read_charge_request
from tangleway.kiosk.members.headings import (
    ENERGY_WORDS,
    REQUEST_FIELDS,
    UNRELATED,
    USUAL_ORDER,
    column_places,
    is_heading,
)
from tangleway.kiosk.payments import ChargeRequest
from tangleway.table_readers import table_text

SEPARATORS = ";\t,"
"""The comma is last, because it may be the decimal mark."""

NAME_LENGTH_MAX = 100
"""[characters]"""

GROUP_LIKE = re.compile(r"[^\W\d][\w -]*|\d+ ?%")
"""Matches a cell that could stand for a price group."""

TIME_LIKE = re.compile(r"\d\d?:\d\d(:\d\d)?( ?[ap]m)?", re.IGNORECASE)

ENERGY_LIMIT = re.compile(r"energ\w*[ _]?limit$", re.IGNORECASE)
"""Matches a heading that could mean either money or energy."""

ADVICE = {
    "limit": 'nobody has a limit: name it "limit" if it is money for a month, or add an empty'
    ' column "limit"',
    "group": 'nobody has a group: name it "group", or add an empty column "group"',
    "ready by": 'all cars charge at once: name it "ready by" if it is the departure time, or add an'
    ' empty column "ready by"',
    "kwh": 'it has no effect: name it "kWh" if it is the energy that a car usually needs, or add an'
    ' empty column "kWh"',
}
"""What to do about an unknown column, by the missing field that it resembles."""

ROUNDED_NUMBER = re.compile(r"\d([.,]\d+)?E\+\d+", re.IGNORECASE)
"""Matches what a spreadsheet makes of a long id without letters."""

THOUSANDS = re.compile(r"(?<=[0-9])(?<!\b0)[.,'\u2019\s](?=[0-9]{3}(?![0-9]))")
"""Matches a separator of thousands."""


class ListedMember(NamedTuple):
    """A person who charges on account."""

    name: str
    group: str
    """The price group; empty for the public price."""
    monthly_limit: int | None
    """None for no limit. [base units]"""


class MemberList(NamedTuple):
    """The content of a members' file."""

    by_badge: dict[str, ListedMember]
    """By `plain_badge`."""
    rows: dict[ListedMember, int]
    """The first row of each member."""
    problems: tuple[str, ...] = ()
    """A sentence for each row or column that cannot be used."""
    charge_requests: Mapping[str, ChargeRequest] = {}
    """By the member's name."""
    own_outlets: Mapping[str, str] = {}
    """The members' names, by their outlets in lower case."""

    def with_badge(self, badge: str) -> ListedMember | None:
        return self.by_badge.get(plain_badge(badge))

    def likely_owner(self, badge: str) -> str:
        """Return the member whose row has an unknown badge in another notation; else nothing."""
        found = filter(None, map(self.with_badge, other_notations(badge)))
        return next((each.name for each in found), "")


class MemberFile:
    """A members' file, which need not exist."""

    def __init__(self, path: Path, *, currency: Currency, log: FilteringBoundLogger) -> None:
        self.path = path
        self._currency = currency
        self._log = log
        self._version: tuple[int, int, int] | None = None
        self._content = MemberList({}, {})

    def content(self) -> MemberList:
        """Return the members. If the file cannot be read, those from before stay."""
        before = self._content
        try:
            status = self.path.stat()
            if (version := (status.st_ino, status.st_mtime_ns, status.st_size)) != self._version:
                text = table_text(read_file(self.path, LIST_BYTES_MAX), name=self.path.name)
                self._content = read_members(text, self._currency)
                self._version = version
        except FileNotFoundError:
            self._content = MemberList({}, {})
            self._version = None
        except (OSError, InputError, csv.Error) as error:
            why = error.strerror if isinstance(error, OSError) else error
            problems = (f"the file cannot be read, so the earlier members stay: {why}",)
            if before.problems != problems:
                self._content = before._replace(problems=problems)
                self._version = None

        if self._content is not before:
            for problem in self._content.problems:
                self._log.warning("a member cannot charge", file=str(self.path), reason=problem)
        return self._content


def member_problems(
    file: MemberFile, *, groups: Iterable[str], outlets_by_site: Mapping[str, Sequence[str]]
) -> list[str]:
    """Return a sentence for each unusable row, and each group or own outlet that no site has.

    Args:
        groups: The names of the sites' price groups.
        outlets_by_site: The names of their outlets; empty if none are known yet.
    """
    content = file.content()
    known = {"", *map(str.casefold, groups)}
    problems = list(content.problems)
    problems += (
        f"row {row} ({each.name}): the site has no group {each.group!r}, so the public price"
        " applies: correct it"
        for each, row in content.rows.items()
        if each.group.casefold() not in known
    )
    for name, member in content.own_outlets.items() if outlets_by_site else ():
        if not (found := outlets_named(name, outlets_by_site)):
            problems.append(f"{member}'s own outlet {name!r} does not exist: correct it")
        elif len(found) > 1:
            advice = f"write it like {'/'.join(found[0])}"
            problems.append(f"{member}'s own outlet {name!r} is at several sites: {advice}")
    return [f"{file.path.name}, {each}" for each in problems]


def outlets_named(name: str, outlets_by_site: Mapping[str, Sequence[str]]) -> list[tuple[str, str]]:
    """Return each site and outlet that a member's own outlet may mean."""
    return [
        (site, outlet)
        for site, outlets in outlets_by_site.items()
        for outlet in outlets
        if name in {outlet.casefold(), f"{site}/{outlet}".casefold()}
    ]


def read_members(text: str, currency: Currency) -> MemberList:
    """Return the members in a table.

    Raises:
        csv.Error: The text is not a table.
    """
    heading, table = _heading_and_rows(text)
    places = column_places(heading, list(table.values()))
    problems = list(_unread_columns(heading, list(table.values()), currency))

    by_badge = dict[str, ListedMember]()
    rows = dict[ListedMember, int]()
    by_name: dict[str, ListedMember] = {}
    usable: dict[str, dict[str, str]] = {}
    for number, cells in _entries(table, places):
        try:
            member = _member(cells, currency)
            badge = _badge(cells["badge"])
            if (first := by_name.get(member.name)) is not None:
                member = _same_member(first, member, row=rows[first])
            if (other := by_badge.get(badge, member)) != member:
                raise InputError(f"{other.name} has the same badge: give each their own")  # noqa: TRY301
        except InputError as error:
            name = f" ({cells['name'][:NAME_LENGTH_MAX]})" if cells["name"] else ""
            problems.append(f"row {number}{name}: {error}")
            continue
        by_name[member.name] = member
        rows.setdefault(member, number)
        by_badge[badge] = member
        usable[f"row {number} ({member.name})"] = cells
    charge_requests = _charge_requests(usable, problems)
    own_outlets = _own_outlets(usable, problems)
    return MemberList(by_badge, rows, tuple(problems), charge_requests, own_outlets)


def names_and_badges(file: Path) -> tuple[set[str], set[str]]:
    """Return all names and badges in a members' file as they are written, also in unusable rows.

    Raises:
        OSError: The file cannot be read.
        csv.Error: It is not a table.
    """
    text = table_text(read_file(file, LIST_BYTES_MAX), name=file.name)
    heading, table = _heading_and_rows(text)
    rows = [cells for _, cells in _entries(table, column_places(heading, list(table.values())))]
    return {each["name"] for each in rows}, {each["badge"] for each in rows}


def _charge_requests(
    rows: Mapping[str, Mapping[str, str]], problems: list[str]
) -> dict[str, ChargeRequest]:
    """Return each member's first charge request, and add unusable ones to `problems`."""
    charge_requests: dict[str, ChargeRequest] = {}
    for row, cells in rows.items():
        try:
            charge_request = read_charge_request(
                cells["ready by"], cells["kwh"], cells["minimum kwh"]
            )
        except InputError as error:
            problems.append(f"{row}: {error}")
            continue
        if (
            charge_request
            and charge_requests.setdefault(cells["name"], charge_request) != charge_request
        ):
            problems.append(
                f"{row}: the time and kWh of this member's earlier row apply: make them equal, or"
                " tell the names apart"
            )
    return charge_requests


def _own_outlets(rows: Mapping[str, Mapping[str, str]], problems: list[str]) -> dict[str, str]:
    """Return the outlets that have one owner, and add the others to `problems`."""
    owners = dict[str, str]()
    shared = set[str]()
    for row, cells in rows.items():
        outlet = cells["own outlet"][: 2 * NAME_LENGTH_MAX].casefold()
        if outlet and (owner := owners.setdefault(outlet, cells["name"])) != cells["name"]:
            shared.add(outlet)
            problems.append(f"{row}: {owner} has the same own outlet, so both must tap: keep one")
    return {outlet: name for outlet, name in owners.items() if outlet not in shared}


def _heading_and_rows(text: str) -> tuple[list[str], dict[int, list[str]]]:
    """Return the heading, if there is one, and the other rows that are not empty, by number."""
    text = re.sub(r"\A\"?sep=.\"?\n", "", text)
    tables = [
        list(csv.reader(io.StringIO(text), delimiter=each, skipinitialspace=True))
        for each in SEPARATORS
    ]
    table = max(tables, key=lambda rows: sum(len(row) > 1 for row in rows))
    filled = [
        (number, [" ".join(cell.split()) for cell in row])
        for number, row in enumerate(table, 1)
        if "".join(row).strip() and not row[0].startswith("#")
    ]

    # A title above the heading has only one cell.
    top = next((at for at, (_, row) in enumerate(filled) if sum(map(bool, row)) > 1), 0)
    if filled and is_heading(heading := filled[top][1]):
        return heading, dict(filled[top + 1 :])
    return [], dict(filled)


def _entries(
    table: dict[int, list[str]], places: dict[str, list[int]]
) -> Iterator[tuple[int, dict[str, str]]]:
    """Yield the number and the fields of each row, once for each of its badges."""
    for number, row in table.items():
        cells = {
            field: _joined(row, places.get(field, [])) for field in USUAL_ORDER + REQUEST_FIELDS
        }
        badges = [badge for each in places["badge"] if (badge := _joined(row, [each]))]
        for badge in badges or [""]:
            yield number, cells | {"badge": badge}


def _joined(row: Sequence[str], places: Sequence[int]) -> str:
    return " ".join(row[each] for each in places if each < len(row)).strip()


def _unread_columns(
    heading: Sequence[str], rows: Sequence[Sequence[str]], currency: Currency
) -> Iterator[str]:
    """Yield a sentence for each ambiguous column, and each that could hold a missing field."""
    places = column_places(heading, rows)
    used = {place for each in places.values() for place in each}
    for place in range(max(map(len, rows), default=0)):
        title = _joined(heading, [place])[:NAME_LENGTH_MAX]
        if place in places.get("limit", ()) and ENERGY_LIMIT.search(title):
            yield (
                f"column {title!r} is read as money for a month, not as energy: add its unit to the"
                " heading"
            )
        if place in used or UNRELATED.search(title.lower()):
            continue
        fields = {_field_like(cell, currency) for cell in {_joined(row, [place]) for row in rows}}
        lacks_energy = "ready by" in places and "kwh" not in places
        if "limit" in fields and (lacks_energy or re.search(ENERGY_WORDS, title.lower())):
            fields = {"kwh"}
        if field := max(fields - places.keys(), default=""):
            yield f"column {title or place + 1!r} is not understood, so {ADVICE[field]}"


def _field_like(cell: str, currency: Currency) -> str:
    """Return the key of `ADVICE` that a cell looks like; empty for none."""
    if TIME_LIKE.fullmatch(cell):
        return "ready by"
    if cell.lower().endswith("kwh"):
        return "kwh"
    with suppress(InputError):
        return "" if _limit(cell, currency) is None else "limit"
    return "group" if GROUP_LIKE.fullmatch(cell) else ""


def _limit(cell: str, currency: Currency) -> int | None:
    return currency.parse(THOUSANDS.sub("", cell) if currency else cell) if cell else None


def _member(cells: dict[str, str], currency: Currency) -> ListedMember:
    name = cells["name"]
    limit = cells["limit"]
    if not 0 < len(name) <= NAME_LENGTH_MAX:
        raise InputError(f"write a name of at most {NAME_LENGTH_MAX} characters")
    try:
        amount = _limit(limit, currency)
    except InputError as error:
        raise InputError(f"the monthly limit {limit!r} is no amount: write it like 50") from error
    return ListedMember(name, cells["group"], amount)


def _same_member(first: ListedMember, later: ListedMember, *, row: int) -> ListedMember:
    """Return the member of an earlier row with the same name; a later row may omit cells."""
    is_same_group = later.group.casefold() in {"", first.group.casefold()}
    if not is_same_group or later.monthly_limit not in {None, first.monthly_limit}:
        raise InputError(
            f"row {row} has this name with another group or limit: make them equal, or tell the"
            " names apart"
        )
    return first


def _badge(cell: str) -> str:
    if ROUNDED_NUMBER.fullmatch(cell):
        raise InputError(
            "the spreadsheet has turned the badge into a number: format the column as text, and"
            " enter the badge again"
        )
    if not (badge := plain_badge(cell)):
        raise InputError("the badge is missing: copy it from tangleway site show")
    return badge
