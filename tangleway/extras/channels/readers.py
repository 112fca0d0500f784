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
"""

import datetime as dt
from pathlib import Path
from typing import Annotated

import msgspec

from ledger_core import is_account_key
from ledger_core.units import US_PER_S
from tangleway.extras.channels.private_log import append_line
from tangleway.settings import SettingsError, load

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

    Raises:
        SettingsError: The file cannot be read or is invalid.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._readers = load(path, _Readers, environment={}).reader
        self._file_state = self._read_file_state()
        self.complaint = ""
        """The fault of the file's latest version; an earlier version is then still used. Empty if
        the latest version is valid."""

    def at(self, now_us: int) -> tuple[Reader, ...]:
        """Return the permitted subscribers at a given time.

        They are taken from the latest valid version of the file.
        """
        state = self._read_file_state()
        if state != self._file_state:
            self._file_state = state
            try:
                self._readers = load(self._path, _Readers, environment={}).reader
                self.complaint = ""
            except SettingsError as error:
                self.complaint = f"{error} The readers are unchanged."
        today = dt.datetime.fromtimestamp(now_us / US_PER_S, dt.UTC).date()
        return tuple(
            reader for reader in self._readers if reader.until is None or today <= reader.until
        )

    def _read_file_state(self) -> tuple[int, int, int] | None:
        """Return the file's inode, time and size, to detect a change; None if it does not exist."""
        try:
            status = self._path.stat()
        except OSError:
            return None
        return status.st_ino, status.st_mtime_ns, status.st_size


class AccessLog:
    """Records which subscribers got keys, for the owner of the data.

    Each change is one JSON object.

    Args:
        path: The file, which only its owner can read; None records nothing.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._logged: tuple[Reader, ...] | None = None

    def note(self, slice_number: int, readers: tuple[Reader, ...] | None, *, at_us: int) -> None:
        """Record who gets the key of a segment, if the list has changed.

        Args:
            slice_number: Number of the segment.
            readers: The subscribers; None: everybody.
            at_us: The time. [µs since 1970]

        Raises:
            ChannelError: The list cannot be saved, so no key may be given.
        """
        # Segment 0 is always recorded, because at first `_logged` is None, which means everybody.
        if self._path is None or (readers == self._logged and slice_number):
            return
        at = dt.datetime.fromtimestamp(at_us / US_PER_S, dt.UTC).isoformat(timespec="seconds")
        line = {"from_slice": slice_number, "at": at, "readers": readers}
        append_line(self._path, msgspec.json.encode(line) + b"\n")
        self._logged = readers
