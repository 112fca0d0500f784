"""Declares the kinds of a journal's notes: their names, type, encoding and policy for damage.

Each kind is declared once, as a constant below its type. Journals take only a `NoteName`, which
only a declaration can make, so the type checker finds a note that nobody has declared.
`CONTRIBUTING.md` says how the declarations become the list of stored fields.
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Generic, Literal, NewType, Self, TypeVar

import msgspec
import structlog

from tangleway.runtime.errors import JournalDamagedError

ValueT = TypeVar("ValueT")

NoteName = NewType("NoteName", str)
"""The complete name of a note of a declared kind."""

NoteChanges = Mapping[NoteName, bytes | None]
"""Encoded values to save in one transaction; None deletes a note."""

Encoding = Literal["json", "msgpack", "text", "bytes"]

_kinds: list["NoteKind[Any]"] = []
_prefixes: tuple[str, ...] = ()


def refuse_damaged(error: JournalDamagedError) -> None:
    """Raise the error. This is the policy for entries about money, the fuse or a device."""
    raise error


def forget_damaged(error: JournalDamagedError) -> None:
    """Log the error. This is the policy for entries whose content is learned again."""
    structlog.get_logger().warning("ignoring a damaged journal entry", reason=str(error))


class NoteKind(str, Generic[ValueT]):  # noqa: SLOT000 - a string cannot have named slots
    """A kind of note. As a string it is the prefix of its names, so it can be searched for.

    Args:
        pattern: The beginning of the names; a key may follow. `{}` stands for an owner, such as a
            station, and is filled in by `of`.
        value_type: The type of the values; `str` for `text`, and `bytes` for `bytes`.
        if_damaged: The policy for a value that cannot be read. If it returns, the note counts as
            missing.
        of_driver: Whether the note is in the drivers' storage, which has a prefix of its own.
        follows_station: Whether the notes move to a station's new identity, which is their owner.
    """

    def __new__(cls, pattern: str, *_: object, **__: object) -> Self:
        """Return the part of the pattern that all names begin with."""
        return super().__new__(cls, pattern.partition("{}")[0])

    def __init__(
        self,
        pattern: str,
        value_type: type[ValueT],
        *,
        encoding: Encoding = "json",
        if_damaged: Callable[[JournalDamagedError], None] = refuse_damaged,
        of_driver: bool = False,
        follows_station: bool = False,
    ) -> None:
        global _prefixes
        self.pattern = pattern
        self.value_type = value_type
        self.encoding = encoding
        self.if_damaged = if_damaged
        self.of_driver = of_driver
        self.follows_station = follows_station
        _kinds.append(self)
        if not of_driver:
            _prefixes += (str(self),)

    @property
    def name(self) -> NoteName:
        """The name of the note without a key."""
        return NoteName(str(self))

    def __add__(self, key: str) -> NoteName:
        """Return the name of the note with a key."""
        return NoteName(str(self) + key)

    def of(self, owner: object) -> Self:
        """Return the notes of one owner, who takes the place of `{}` or follows the prefix."""
        before, _, after = self.pattern.partition("{}")
        own = str.__new__(type(self), f"{before}{owner}{after}")
        vars(own).update(vars(self), pattern=str(own))
        return own

    def reporting_to(self, report: Callable[[JournalDamagedError], None]) -> Self:
        """Return the same notes for a reader that reports damage itself, and then goes on."""
        own = copy.copy(self)
        own.if_damaged = report
        return own

    def pack(self, value: ValueT) -> bytes:
        """Return a value as it is stored."""
        if self.encoding == "json":
            return msgspec.json.encode(value)
        if self.encoding == "msgpack":
            return msgspec.msgpack.encode(value)
        return value if isinstance(value, bytes) else str(value).encode()

    def unpack(self, name: str, stored: bytes) -> ValueT | None:
        """Return a stored value; None if it is damaged, and the policy tolerates that.

        Raises:
            JournalDamagedError: The value is damaged.
        """
        try:
            if self.encoding == "json":
                return msgspec.json.decode(stored, type=self.value_type)
            if self.encoding == "msgpack":
                return msgspec.msgpack.decode(stored, type=self.value_type)
            plain = stored.decode() if self.encoding == "text" else stored
            return msgspec.convert(plain, self.value_type)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            sentence = f"the journal's entry {name!r} cannot be read: restore the journal ({error})"
            self.if_damaged(JournalDamagedError(sentence))
            return None

    def among(self, notes: Mapping[str, bytes]) -> dict[str, ValueT]:
        """Return the values of this kind among some notes, by key.

        Raises:
            JournalDamagedError: A value is damaged.
        """
        return {
            name.removeprefix(self): value
            for name, stored in notes.items()
            if name.startswith(self) and (value := self.unpack(name, stored)) is not None
        }

    def change(self, key: str, value: ValueT | None) -> dict[NoteName, bytes | None]:
        """Return the change of a note, to be saved together with others; None deletes it."""
        return {self + key: None if value is None else self.pack(value)}

    def deleting(self, names: Iterable[str]) -> dict[NoteName, bytes | None]:
        """Return the changes that delete some notes of this kind, given their complete names."""
        return dict.fromkeys(self + name.removeprefix(self) for name in names)


def declared_kinds() -> tuple[NoteKind[Any], ...]:
    """Return the kinds that the modules imported so far have declared."""
    return tuple(_kinds)


def check_declared(notes: NoteChanges) -> None:
    """Check notes before they are saved. Any note may be deleted.

    Raises:
        ValueError: A name does not belong to a declared kind.
    """
    for name, value in notes.items():
        if value is not None and not name.startswith(_prefixes):
            raise ValueError(f"the note {name!r} has no kind: declare it with NoteKind")
