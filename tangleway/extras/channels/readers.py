"""The permitted subscribers of a channel, from a file that its owner writes.

```toml
[[reader]]
name = "city"
key = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29"
purpose = "map of the air in town"
until = 2027-06-30
```

The file is read again after each change. So a subscriber that is removed can read the current
segment to its end, but gets no further key. `access.jsonl` records who got keys.

A mistake in the file may be a failed revocation, so it *suspends* the subscribers that it concerns:
they get no keys. Those that the repaired file lists may then ask for the segments in between.
"""

import datetime as dt
import re
from bisect import bisect_right
from collections.abc import Callable, Collection
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Annotated, Any, NamedTuple

import msgspec

from ledger_core import is_account_key
from ledger_core.units import US_PER_S
from tangleway.extras.channels.private_log import append_line, end_last_line
from tangleway.settings import SettingsError, from_table, load, read_table
from tangleway.settings.loading import read_text

EVERYBODY = -1
"""Takes the place of a line of the access log for the slices of a public channel."""

READERS_MAX = 1_000
"""Maximum number of subscribers. Every key is sent in one copy of 144 bytes for each of them, so
with more subscribers the keys would be larger than the messages."""


class Reader(msgspec.Struct, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """A permitted subscriber."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    """The subscriber's name."""
    key: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{64}\Z")]
    """The subscriber's public key, 64 hexadecimal digits."""
    purpose: str = ""
    """The purpose for which the subscriber gets the data."""
    until: dt.date | None = None
    """The last day on which the subscriber gets keys (UTC); None if there is no limit."""

    def __post_init__(self) -> None:
        """Refuse a key that cannot be used for encryption."""
        if not is_account_key(bytes.fromhex(self.key)):
            raise ValueError(f"key of {self.name} is not a public key")


class _Readers(msgspec.Struct, kw_only=True, frozen=True, forbid_unknown_fields=True):
    reader: Annotated[tuple[Reader, ...], msgspec.Meta(max_length=READERS_MAX)] = ()


class ReaderFile:
    """The file with the permitted subscribers; it is read again after each change.

    Args:
        told: Is called with a sentence when a change has a mistake, and when that is repaired.

    Raises:
        SettingsError: The file cannot be read or is invalid.
    """

    def __init__(self, path: Path, *, told: Callable[[str], None] = lambda _sentence: None) -> None:
        self._path = path
        self._on_problem = told
        self._file_state = self._read_file_state()
        self._readers = load(path, _Readers, environment={}).reader
        self.complaint = ""
        """The fault of the file's latest version; empty if it is valid."""
        self.suspended: frozenset[str] = frozenset()
        """The keys and names of the subscribers that this fault concerns."""

    def at(self, now_us: int) -> tuple[Reader, ...]:
        """Return the permitted subscribers at a given time, without the suspended ones."""
        self.refresh()
        today = dt.datetime.fromtimestamp(now_us / US_PER_S, dt.UTC).date()
        return tuple(
            reader for reader in self._readers if reader.until is None or today <= reader.until
        )

    def refresh(self) -> bool:
        """Read the file again if it has changed; return whether it has."""
        state = self._read_file_state()
        if state == self._file_state:
            return False
        self._file_state = state
        before = self.complaint
        try:
            self._readers = load(self._path, _Readers, environment={}).reader
            self.complaint = ""
            self.suspended = frozenset()
        except SettingsError as error:
            self.complaint = f"{error}; until it is repaired, {self._suspend()} suspended"
        if self.complaint != before:
            self._on_problem(self.complaint or f"{self._path} is valid again")
        return True

    def _suspend(self) -> str:
        """Keep only the valid entries of an invalid file; return words for the other ones."""
        valid: list[Reader] = []
        invalid = []
        for entry in self._entries():
            try:
                valid += from_table(
                    {"reader": [entry]}, _Readers, path=self._path, environment={}
                ).reader
            except SettingsError:
                invalid.append(entry)

        if invalid:
            words = (entry.get(field) for entry in invalid for field in ("name", "key"))
            self.suspended = frozenset(word for word in words if isinstance(word, str))
            self._readers = tuple(reader for reader in valid if reader.key not in self.suspended)
            names = ", ".join(str(entry.get("name", "a reader without name")) for entry in invalid)
            return f"{names} {'is' if len(invalid) == 1 else 'are'}"

        self.suspended |= {reader.key for reader in self._readers}
        with suppress(SettingsError):  # The mistake may have come with a new subscriber.
            self.suspended |= set(re.findall("[0-9a-f]{64}", read_text(self._path)))
        self._readers = ()
        return "all readers are"

    def _entries(self) -> list[dict[str, Any]]:
        """Return the file's entries; none if the file has a fault outside of them."""
        with suppress(SettingsError):
            table = read_table(self._path)
            entries = table.pop("reader", None)
            if not table and isinstance(entries, list) and len(entries) <= READERS_MAX:
                return entries if all(isinstance(entry, dict) for entry in entries) else []
        return []

    def _read_file_state(self) -> tuple[int, ...] | None:
        """Return the file's inode, times and size, to detect a change; None if it is missing."""
        try:
            status = self._path.stat()
        except OSError:
            return None
        return status.st_ino, status.st_mtime_ns, status.st_ctime_ns, status.st_size


class _Line(msgspec.Struct, frozen=True, omit_defaults=True):
    """A line of the access log."""

    from_slice: int
    at: str
    readers: tuple[Reader, ...] | None
    suspended: tuple[str, ...] = ()


class _Period(NamedTuple):
    """The slices for which a line of the access log holds."""

    from_slice: int
    names: dict[str, str] | None
    """The subscribers' names by key; None: everybody."""
    suspended: frozenset[str]

    @classmethod
    def of(cls, line: _Line) -> "_Period":
        names = None if line.readers is None else {each.key: each.name for each in line.readers}
        return cls(line.from_slice, names, frozenset(line.suspended))


class AccessLog:
    """Records which subscribers got keys: for the owner of the data, and for resending segments.

    Each change is one JSON object.

    Args:
        path: The file, which only its owner can read; None records nothing.
        suspended: Returns the keys and names of the suspended subscribers.
    """

    def __init__(
        self, path: Path | None, *, suspended: Callable[[], Collection[str]] = tuple
    ) -> None:
        self._path = path
        self._suspended = suspended
        self._logged: _Line | None = None
        self._periods: list[_Period] | None = None
        """The file's content, once a subscriber has asked for earlier segments."""

    @property
    def from_slice(self) -> int | None:
        """The first segment of the latest line; None if nothing was recorded."""
        return None if self._logged is None else self._logged.from_slice

    def note(self, slice_number: int, readers: tuple[Reader, ...] | None, *, at_us: int) -> None:
        """Record who gets the key of a segment, if the list has changed.

        Args:
            slice_number: Number of the segment.
            readers: The subscribers; None: everybody.
            at_us: The time. [µs since 1970]

        Raises:
            ChannelError: The list cannot be saved, so no key may be given.
        """
        logged = self._logged
        suspended = tuple(sorted(self._suspended()))
        is_same = logged is not None and (logged.readers, logged.suspended) == (readers, suspended)
        if self._path is None or is_same:
            return
        if logged is None:
            with suppress(OSError):
                end_last_line(self._path)
        at = dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).isoformat(timespec="seconds")
        line = _Line(slice_number, at, readers, suspended)
        append_line(self._path, msgspec.json.encode(line) + b"\n")
        self._logged = line
        if self._periods is not None:
            self._periods.append(_Period.of(line))

    def allows(self, key: str, number: int, *, logged_as: int | None) -> bool:
        """Return whether a subscriber may have an earlier segment.

        Args:
            key: The subscriber's public key, in hexadecimal digits.
            number: Number of the segment.
            logged_as: The `from_slice` that was stored with the segment. If the log lacks that
                line, it was lost or replaced by an old copy, and nobody gets the segment.
        """
        if logged_as == EVERYBODY:
            return True
        periods = self._read_periods()
        index = self._index_of(number)
        if index < 0:  # A file from before the log began is resent only on a public channel.
            return logged_as is None and bool(periods) and periods[-1].names is None
        return logged_as in (None, periods[index].from_slice) and self._is_listed(key, index)

    def next_allowed(self, key: str, number: int) -> int | None:
        """Return the first segment after `number` at which a subscriber's access begins again."""
        periods = self._read_periods()
        later = range(self._index_of(number) + 1, len(periods))
        starts = (periods[index].from_slice for index in later if self._is_listed(key, index))
        return next((start for start in starts if start > number), None)

    def _index_of(self, number: int) -> int:
        return bisect_right(self._read_periods(), number, key=lambda each: each.from_slice) - 1

    def _is_listed(self, key: str, index: int) -> bool:
        """Return whether a subscriber is listed in a period, or was suspended until it was."""
        suspensions: list[frozenset[str]] = []
        for period in islice(self._read_periods(), index, None):
            if period.names is None:
                return not suspensions
            if key in period.names:
                return all(key in each or period.names[key] in each for each in suspensions)
            if not period.suspended:
                return False
            suspensions.append(period.suspended)
        return False

    def _read_periods(self) -> list[_Period]:
        if self._periods is None:
            self._periods = []
            if self._path is not None:
                with suppress(OSError), self._path.open("rb") as file:
                    for line in file:
                        with suppress(msgspec.MsgspecError, ValueError):
                            self._periods.append(_Period.of(msgspec.json.decode(line, type=_Line)))
        return self._periods
