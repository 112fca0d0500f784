"""Finds out whether a row of a members' file applies on a day, by its states and dates."""

import datetime as dt
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache

from ledger_core import InputError
from ledger_core.units import S_PER_DAY
from tangleway.table_readers import DateOrder, TimeColumn, is_time, words_of

_ON = (
    r"activ\w*|aktiv\w*|actie[fv]e?|actif|attiv[oa]|aktywn\w+|enabled|valide?|gue?ltig|geldig"
    r"|accepted|allowed|authori[sz]ed|approved|freigabe|freigegeben|freigeschaltet|berechtigt"
    r"|erlaubt|ok|current|(can|may) charge|darf laden"
    r"|granted|ativ[oa]|unblocked|unlocked|entsperrt"
)
_OFF = (
    r"(in|de|des|dis|nie|non)(activ|aktiv|actie|actif|attiv|aktywn)\w*|blocked|block|locked|disabled"
    r"|suspend\w+|banned|barred|revoked|expired|invalid|deleted|removed|cancell?ed|terminated"
    r"|resigned|left|former|lost|stolen|(ge)?sperr\w*|ungue?ltig|abgelaufen|ausgetreten|gekue?ndigt"
    r"|gelo(e)?scht|verloren|ehemalig\w*|bloquee?|expiree?|resiliee?|bloquead[oa]|baja|caducad[oa]"
    r"|bloccat[oa]|sospes[oa]|scadut[oa]|geblokkeerd|verlopen|opgezegd|sparrad|sperret|blockerad"
    r"|paused|pausiert|ruhend|archived|frozen|on hold|zablokowan\w+"
    r"|blacklist\w*|denied|withdrawn|\w+sperre|stillgelegt|inativ[oa]|blokovan\w*|estetty"
)
_NOT = r"(not?|nicht|niet|non|pas|nie|ikke|inte|ej) ((longer|yet|currently|been|mehr|meer) )?"
_YES = r"yes|y|true|1|x|on|ja|j|wahr|oui|vrai|si|sim|verdadero|vero|waar|tak|prawda|sant|[✓✔☑]"
_NO = r"no|n|false|0|off|nein|falsch|non|faux|falso|nee|onwaar|nie|falsz|nej|nei|nao|falskt|[✗✘☐]"

_STATE_TITLE = re.compile(
    r"status\b|\b(state|statut|etat|estado|stato|stan|zustand)\b|^(stav|tila)$"
)
_PERMISSION_TITLE = re.compile(r"access|zugang|zutritt|acces|toegang|berechtigung|permission")
_VAGUE_WORDS = re.compile(r"\b(block|former|ehemalig\w*|current|activit\w+|aktivit\w+)\b")
"""Matches what names a state only above states: a `Block` may be a house."""
_VALID_TITLE = re.compile(r"\b(valide?|gue?ltig|geldig)\b")

_END_TITLE = re.compile(
    r"expir|\b(valid(ity)?|active|member(ship)?) (to|thru|through|end)|ablauf|austritt|kue?ndigung"
    r"|\b(until|till|bis|tot|hasta|jusqu|end|ends|ende|enddatum|fin|fine|exit|leaving|departure)\b"
    r"|^(to|left|left on|last day|letzter tag|validity|gue?ltigkeit)$"
    r"|(vertrags|mitgliedschafts)ende|auszug|einddatum"
    r"|verval|verloop|echeance|caduc|vencim|scadenza|slutdat|sluttdato|utlop|wazn\w+ do|terminat"
    r"|enddate|leave date|befrist|laufzeit|validite|validade|platnost|giltig t|gyldig til"
)
_START_TITLE = re.compile(
    r"\b(valid|active|gue?ltig|geldig|valable) (from|ab|von|vanaf|du)\b|^(start( date)?|from)$"
)

_PAYMENT_TITLE = re.compile(r"payment|zahl")
_OTHER_END_TITLE = re.compile(
    r"paid|payment|zahl|betaald|\bpaye|\b(fees?|dues|rent|rental|tuv)\b|beitrag|\bleas(e|ing)|miet"
    r"|insur|versicher|licen[cs]e|fue?hrerschein|warranty|garantie|probation|probezeit|discount"
)
"""Matches what may end while the membership continues."""
_BLOCKED = re.compile(
    r"\b((un)?b?locked|suspend\w+|banned|barred|(ge|ent)?sperr\w*|bloq\w+|geblokkeerd|blocc\w+)\b"
)
"""Matches the states that are about the member even under `Payment`, unlike `cancelled`."""

SHOWN_LENGTH_MAX = 40
"""How much of a cell a sentence quotes. [characters]"""


@lru_cache(maxsize=1_024)
def _plain(text: str) -> str:
    return " ".join(words_of(text)) or text


@lru_cache(maxsize=1_024)
def _is_on(text: str) -> bool | None:
    """Return what a word such as `active` or `not blocked` says; None for any other text."""
    plain = _plain(text)
    # A negation applies only to the next word: `blocked, not paid` is blocked.
    found = re.finditer(rf"\b(?P<not>{_NOT})?((?P<off>{_OFF})|{_ON})\b", plain)
    return min((bool(each["not"]) == bool(each["off"]) for each in found), default=None)


def _is_yes(text: str) -> bool | None:
    plain = _plain(text).removesuffix(" 0")  # A spreadsheet's `1.0`.
    if re.fullmatch(_YES, plain):
        return True
    return False if re.fullmatch(_NO, plain) else None


class StateColumn:
    """A column such as `status`, `active` or `blocked`."""

    def __init__(self, title: str, cells: set[str]) -> None:
        self._title = title
        self._yes_is_on = _is_on(title)
        self._is_named = self._yes_is_on is not None or _is_state_title(_plain(title), cells)
        self._has_only_marks = cells <= {"x", "X", "✓", "✔", ""}

    def applies(self, cell: str, _today: dt.date, doubts: list[str]) -> bool:
        if not self._is_named:  # Such as a column of notes.
            return not _is_only_off(cell)
        if not cell.strip("-"):
            if self._yes_is_on and not self._has_only_marks:
                doubts.append(f"{self._title!r} is empty, so the badge works: write yes or no")
            return not (self._yes_is_on and self._has_only_marks)
        if (is_yes := _is_yes(cell)) is not None:
            return is_yes == (self._yes_is_on is not False)
        if (is_on := _is_on(cell)) is not None:
            return is_on

        works = self._yes_is_on is not False  # Under `blocked`, it is a reason or a date.
        doubts.append(
            f"{cell[:SHOWN_LENGTH_MAX]!r} in {self._title!r} is not understood, so the badge"
            f" {'works' if works else 'is blocked'}: write active or blocked"
        )
        return works


class DateColumn:
    """A column with the first or the last day on which a row applies."""

    def __init__(self, title: str, cells: set[str], *, is_end: bool) -> None:
        self._title = title
        self._is_end = is_end
        orders = (DateOrder.DAY_FIRST, DateOrder.MONTH_FIRST)
        self._formats = [TimeColumn(title, sorted(cells), order=each) for each in orders]

    def applies(self, cell: str, today: dt.date, doubts: list[str]) -> bool:
        """Return whether a day lies on the right side of a cell's date.

        Raises:
            InputError: The cell has digits, but no date.
        """
        if not re.search("[1-9]", cell):  # Such as `never`, `expired` or `0000-00-00`.
            return _is_on(cell) is not False
        shown = f"{cell[:SHOWN_LENGTH_MAX]!r} in {self._title!r}"
        days = {
            (at_s + each.ahead_s(cell)) // S_PER_DAY
            for each in self._formats
            if (at_s := each.read(cell)) is not None
        }
        if not days:
            raise InputError(f"{shown} is no date: write it like 2027-12-31")
        if max(days) <= 0:  # Databases write 1900 or 1970 for no date.
            return True
        now = (today - dt.date(1970, 1, 1)).days
        verdicts = {now <= day if self._is_end else day <= now for day in days}
        if len(verdicts) > 1:
            doubts.append(
                f"{shown} can mean two days, so the badge works: write it like 2027-12-31"
            )
        return any(verdicts)


class PaymentStateColumn:
    """A column such as `Payment status`, in which `open` or `no` blocks nobody."""

    def __init__(self, title: str) -> None:
        self._title = title

    def applies(self, cell: str, _today: dt.date, doubts: list[str]) -> bool:
        if _is_on(cell) is not False:
            return True
        if _BLOCKED.search(_plain(cell)):
            return False
        doubts.append(
            f"{cell[:SHOWN_LENGTH_MAX]!r} in {self._title!r} may be only about a payment, so the"
            " badge works: write blocked to block it, or else empty the cell"
        )
        return True


class OtherEndColumn:
    """A column such as `Paid until` or `Lease end`, which need not end the membership."""

    def __init__(self, title: str, cells: set[str]) -> None:
        self._title = title
        self._dates = DateColumn(title, cells, is_end=True)

    def applies(self, cell: str, today: dt.date, doubts: list[str]) -> bool:
        with suppress(InputError):
            if not self._dates.applies(cell, today, []):
                doubts.append(
                    f"{cell[:SHOWN_LENGTH_MAX]!r} in {self._title!r} has passed, but may not end"
                    ' the membership, so the badge works: name the column "valid until" if it does,'
                    " or else update or delete the date"
                )
        return True


SideColumn = PaymentStateColumn | OtherEndColumn
"""A column that is mainly about something else than the badge."""

ValidityColumn = StateColumn | DateColumn | SideColumn


def validity_columns(
    heading: Sequence[str], rows: Sequence[Sequence[str]], *, used: set[int]
) -> Iterator[tuple[int, ValidityColumn]]:
    """Yield the columns with states and dates among those that are not used otherwise."""
    for place in sorted(set(range(max(map(len, rows), default=0))) - used):
        title = "".join(heading[place : place + 1]) or f"column {place + 1}"
        plain = _plain(title)
        cells = {row[place] for row in rows if place < len(row)} - {""}
        has_dates = any(map(is_time, cells)) and not _is_switch(plain, cells)
        clear_title = plain if all(map(_is_state, cells)) else _VAGUE_WORDS.sub("", plain)
        says_on = _is_on(clear_title)
        is_state = says_on is not None
        # `Valid` with dates is the last day, and `Expired` with yes and no is a state.
        is_end = _END_TITLE.search(plain) or (
            has_dates and (says_on is False or _VALID_TITLE.search(plain))
        )
        is_history = says_on and has_dates and not (is_end or _is_start(plain))  # As `Activated`.
        is_unrelated = re.search(r"mail|news|marital|famil(?!y member)", plain)
        if not cells or is_history or is_unrelated:
            continue
        is_other_end = not is_state and _OTHER_END_TITLE.search(plain) and not _is_start(plain)
        may_have_dates = has_dates or any(map(_may_be_date, cells))
        if is_other_end and may_have_dates and (is_end or plain.endswith("ende")):
            yield place, OtherEndColumn(title, cells)
        elif _PAYMENT_TITLE.search(plain):
            if any(_is_on(each) is False for each in cells):
                yield place, PaymentStateColumn(title)
        elif has_dates and _is_start(plain):
            if _is_on(title) is False:  # As in `blocked from`.
                yield place, DateColumn(title, cells, is_end=True)
            elif _START_TITLE.search(plain):
                yield place, DateColumn(title, cells, is_end=False)
        elif is_end and (has_dates or (not is_state and any(map(_may_be_date, cells)))):
            is_pause = _is_on(title) is False and re.search(r"\b(until|till|bis)\b", plain)
            yield place, DateColumn(title, cells, is_end=not is_pause)
        elif is_state or _is_state_title(plain, cells) or any(map(_is_only_off, cells)):
            yield place, StateColumn(title, cells)


def _is_switch(plain: str, cells: set[str]) -> bool:
    """A stray date does not change what `yes` means under `Blocked`."""
    is_one_state = re.fullmatch(rf"(is )?({_ON}|{_OFF})", plain)
    return bool(is_one_state) and any(_is_yes(each) is not None for each in cells)


def _is_start(plain: str) -> bool:
    return bool(re.search(r"\b(from|since|seit|ab|von|vanaf|start|du)\b", plain))


def _may_be_date(cell: str) -> bool:
    return bool(re.search(r"(19|20)\d\d|\d[./-]\d", cell))


def _is_state_title(plain: str, cells: set[str]) -> bool:
    """A `State` may be a part of the address, and `Access` may name doors."""
    if plain in {"state", "estado"} or _PERMISSION_TITLE.fullmatch(plain):
        return any(map(_is_state, cells))
    return bool(_STATE_TITLE.search(plain))


def _is_state(cell: str) -> bool:
    return _is_on(cell) is not None or _is_yes(cell) is not None


def _is_only_off(cell: str) -> bool:
    return bool(re.fullmatch(_OFF, _plain(cell))) and _plain(cell) not in {"left", "block"}
