"""The members' file: people whose badges charge on account. It is read again when it changes.

Each row has a name, a badge, a price group and a monthly limit; the last two may be empty. Rows
with the same name are one member with several badges. The file is read as spreadsheets save it:
with any usual separator and encoding, and with its columns in any order if it has a heading.

With a heading, a row may also have a charge request and an own outlet. If one of these cannot be
used, the member still charges: at once, or with a tap. A row that is blocked or has expired counts
like a deleted one, but the member's other rows keep its group and limit.
"""

import datetime as dt
import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from structlog.typing import FilteringBoundLogger

from ledger_core import Currency, InputError
from tangleway.basics.user_files import LIST_BYTES_MAX, read_file
from tangleway.kiosk.members.badges import badges_in, listed_badge, other_notations, plain_badge
from tangleway.kiosk.members.charge_requests import read_charge_request
from tangleway.kiosk.members.headings import (
    ENERGY_WORDS,
    REQUEST_FIELDS,
    UNRELATED,
    USUAL_ORDER,
    WORDS,
    column_places,
)
from tangleway.kiosk.members.member_rows import MemberRows, member_rows
from tangleway.kiosk.members.validity import SideColumn, validity_columns
from tangleway.kiosk.payments import ChargeRequest
from tangleway.settings.prices_in_cents import CENTS_PER_UNIT
from tangleway.table_readers import table_text, words_of
from tangleway.table_readers.units import is_same_currency, money_unit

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

USUAL_UNIT = re.compile(r"mon|mois|mes|maand|m[åa]n|mies|optional|brutto|netto|gross|net|vat|\d{4}")
"""Matches what may stand in brackets after `limit`, apart from money."""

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
    """A members' file, which need not exist.

    Args:
        today: Returns the date at the site, for the file's end dates.
    """

    def __init__(
        self,
        path: Path,
        *,
        currency: Currency,
        log: FilteringBoundLogger,
        today: Callable[[], dt.date] = dt.date.today,
    ) -> None:
        self._today = today
        self.path = path
        self._currency = currency
        self._log = log
        self._version: tuple[int, int, int, dt.date] | None = None
        self._content = MemberList({}, {})

    def content(self) -> MemberList:
        """Return the members. If the file cannot be read, those from before stay."""
        before = self._content
        try:
            status = self.path.stat()
            today = self._today()
            version = (status.st_ino, status.st_mtime_ns, status.st_size, today)
            if version != self._version:
                text = table_text(read_file(self.path, LIST_BYTES_MAX), name=self.path.name)
                self._content = read_members(text, self._currency, today)
                self._version = version
        except FileNotFoundError:
            self._content = MemberList({}, {})
            self._version = None
        except (OSError, InputError) as error:
            why = error.strerror if isinstance(error, OSError) else error
            problems = (f"the file cannot be read, so the earlier members stay: {why}",)
            if before.problems != problems:
                self._content = before._replace(problems=problems)
                self._version = None

        if self._content.problems != before.problems:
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


@lru_cache(maxsize=1 << 16)
def name_key(name: str) -> str:
    """Return a name without what differs between its spellings: letter case and spaces."""
    return "".join(unicodedata.normalize("NFKC", name).replace("\u200b", "").casefold().split())


def read_members(text: str, currency: Currency, today: dt.date | None = None) -> MemberList:
    """Return the members in a table who may charge on a day, by default the machine's."""
    reader = _MemberReader(member_rows(text), currency, today or dt.date.today())  # noqa: DTZ011
    return reader.read()


class _MemberReader:
    """Collects the members of a table, and a sentence for everything that it cannot use."""

    def __init__(self, table: MemberRows, currency: Currency, today: dt.date) -> None:
        self._table = table
        self._currency = currency
        self._today = today
        rows = list(table.rows.values())
        self._places = column_places(table.heading, rows)
        used = {place for each in self._places.values() for place in each}
        self._validity = dict(validity_columns(table.heading, rows, used=used))
        used |= self._validity.keys()
        self._problems = list(_unread_columns(table, self._places, used=used, currency=currency))
        limit_title = _joined(table.heading, self._places.get("limit", []))
        self._has_cents = (
            money_unit(words_of(f"{limit_title} /kWh"), currency.code or "").factor < 1
        )
        self._usual_width = min(map(len, rows), default=0)
        self._by_badge = dict[str, ListedMember]()
        self._blocked = set[tuple[str, ListedMember]]()
        self._first_rows = dict[str, tuple[int, ListedMember | None]]()
        """By `name_key`. None stands for a member whose limit cannot be read."""

    def read(self) -> MemberList:
        usable: dict[str, dict[str, str]] = {}
        for number, cells in _entries(self._table.rows, self._places):
            doubts = list[str]()
            try:
                member = self._member(number, cells)
                usable[f"row {number} ({member.name})"] = cells | {"name": member.name}
                self._add_badge(number, member, cells["badge"], doubts=doubts)
            except InputError as error:
                doubts = [str(error)]
            name = f" ({cells['name'][:NAME_LENGTH_MAX]})" if cells["name"] else ""
            self._problems += (f"row {number}{name}: {each}" for each in doubts)
        self._problems += (
            f"row {number} ({row[0][:NAME_LENGTH_MAX]}): it looks like a comment, so its badge"
            " does not work: remove the first sign, or delete the row"
            for number, row in self._table.comments.items()
        )

        by_badge = dict(each for each in self._by_badge.items() if each not in self._blocked)
        rows = {each: self._first_rows[name_key(each.name)][0] for each in by_badge.values()}
        names = {each.name for each in rows}
        usable = {row: cells for row, cells in usable.items() if cells["name"] in names}
        charge_requests = _charge_requests(usable, self._problems)
        own_outlets = _own_outlets(usable, self._problems)
        problems = tuple(dict.fromkeys(self._problems))
        return MemberList(by_badge, rows, problems, charge_requests, own_outlets)

    def _member(self, number: int, cells: Mapping[str, str]) -> ListedMember:
        """Return a row's member. A later row with the same name may omit cells."""
        name = cells["name"]
        limit = cells["limit"]
        if not 0 < len(name) <= NAME_LENGTH_MAX:
            raise InputError(f"write a name of at most {NAME_LENGTH_MAX} characters")
        first_row, first = self._first_rows.setdefault(name_key(name), (number, None))
        try:
            amount = _limit(limit, self._currency)
        except InputError as error:
            raise InputError(
                f"the monthly limit {limit!r} is no amount: write it like 50"
            ) from error
        if amount and self._has_cents and not money_unit(words_of(limit)).currency:
            amount //= CENTS_PER_UNIT

        member = ListedMember(name, cells["group"], amount)
        if first is not None:
            return _same_member(first, member, row=first_row)
        if first_row != number and amount is None:
            raise InputError(f"this member's limit in row {first_row} is no amount: correct it")
        self._first_rows[name_key(name)] = (number, member)
        return member

    def _add_badge(
        self, number: int, member: ListedMember, cell: str, *, doubts: list[str]
    ) -> None:
        row = self._table.rows[number]
        if not self._applies(row, doubts):
            self._blocked.add((plain_badge(cell), member))
            return
        badge = listed_badge(cell, doubts)
        if (other := self._by_badge.setdefault(badge, member)) != member:
            raise InputError(f"{other.name} has the same badge: give each their own")

        if self._table.heading and any(row[max(len(self._table.heading), self._usual_width) :]):
            doubts.append("it has more cells than the heading: put quotes around those with commas")
        first_row, _ = self._first_rows[name_key(member.name)]
        own = [at for at, each in self._validity.items() if not isinstance(each, SideColumn)]
        is_unstated = not _joined(row, own)
        if is_unstated and first_row != number and self._has_ended(first_row):
            doubts.append(
                f"this badge works, although row {first_row} is blocked or has ended: fill in its"
                " own state or date"
            )

    def _applies(self, row: Sequence[str], doubts: list[str]) -> bool:
        for at, column in self._validity.items():
            own = list[str]()
            if not column.applies(_joined(row, [at]), self._today, own):
                doubts[:] = own  # The other columns' doubts say that the badge works.
                return False
            doubts += own
        return True

    def _has_ended(self, number: int) -> bool:
        """Return whether a row's state or date may be meant for the member, not for one badge."""
        with suppress(InputError):
            return not self._applies(self._table.rows[number], [])
        return True


def names_and_badges(file: Path) -> tuple[set[str], set[str]]:
    """Return all names and badges in a members' file as they are written, also in unusable rows.

    Raises:
        OSError: The file cannot be read.
        InputError: It is not a table.
    """
    table = member_rows(table_text(read_file(file, LIST_BYTES_MAX), name=file.name))
    places = column_places(table.heading, list(table.rows.values()))
    rows = [cells for _, cells in _entries(table.rows | table.comments, places)]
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


def _entries(
    table: dict[int, list[str]], places: dict[str, list[int]]
) -> Iterator[tuple[int, dict[str, str]]]:
    """Yield the number and the fields of each row, once for each of its badges."""
    for number, row in table.items():
        cells = {
            field: _joined(row, places.get(field, [])) for field in USUAL_ORDER + REQUEST_FIELDS
        }
        filled = filter(None, (_joined(row, [each]) for each in places["badge"]))
        badges = [badge for cell in filled for badge in badges_in(cell)]
        for badge in badges or [""]:
            yield number, cells | {"badge": badge}


def _joined(row: Sequence[str], places: Sequence[int]) -> str:
    return " ".join(row[each] for each in places if each < len(row)).strip()


def _unread_columns(
    table: MemberRows, places: Mapping[str, list[int]], *, used: set[int], currency: Currency
) -> Iterator[str]:
    """Yield a sentence for each ambiguous column, and each that could hold a missing field."""
    rows = table.rows.values()
    for place in range(max(map(len, rows), default=0)):
        title = _joined(table.heading, [place])[:NAME_LENGTH_MAX]
        if place in places.get("limit", ()) and _has_other_unit(title, currency):
            yield (
                f"column {title!r} is read as {currency.code or 'tokens'} for a month, although its"
                " heading suggests another unit: write that unit into the heading, and check its"
                " amounts"
            )
        is_limit = re.search(WORDS["limit"], title.lower())
        if place in used or (UNRELATED.search(title.lower()) and not is_limit):
            continue
        fields = {_field_like(cell, currency) for cell in {_joined(row, [place]) for row in rows}}
        lacks_energy = "ready by" in places and "kwh" not in places
        if "limit" in fields and (lacks_energy or re.search(ENERGY_WORDS, title.lower())):
            fields = {"kwh"}
        if field := max(fields - places.keys(), default=""):
            yield f"column {title or place + 1!r} is not understood, so {ADVICE[field]}"
        elif is_limit and any(_joined(row, [place]) for row in rows):
            yield (
                f"column {title!r} has no effect, because a member has one limit, in money for a"
                " month: delete the column, or rename it"
            )


def _has_other_unit(title: str, currency: Currency) -> bool:
    """Return whether the heading of limits names energy, another currency or an unknown unit."""
    money = money_unit(words_of(f"{title} /kWh"), currency.code or "")
    if not money.currency:
        unit = re.search(r"[(\[](.+)[)\]]|\bin (.+)", title.lower())
        is_unknown = unit and not USUAL_UNIT.search(unit[0]) and "token" not in unit[0]
        return bool(ENERGY_LIMIT.search(title) or is_unknown)
    # Many currencies have cents or dollars.
    is_vague = (money.factor < 1 and money.currency == "EUR") or "$" in title
    is_own = is_same_currency(money.currency, currency.code or money.currency)
    is_own |= is_vague and not ("$" in title and currency.code == "EUR")
    return not is_own or bool(re.search(r"\b(k€|keur|teur|1[ .,]?000)", title.lower()))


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


def _same_member(first: ListedMember, later: ListedMember, *, row: int) -> ListedMember:
    """Return the member of an earlier row with the same name; a later row may omit cells."""
    is_same_group = later.group.casefold() in {"", first.group.casefold()}
    if not is_same_group or later.monthly_limit not in {None, first.monthly_limit}:
        raise InputError(
            f"row {row} has this name with another group or limit: make them equal, or tell the"
            " names apart"
        )
    return first
