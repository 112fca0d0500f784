"""The names of card holders and sellers. They stay in the treasurer's folder, off the ledger."""

import difflib
import unicodedata
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from enum import StrEnum
from pathlib import Path

from sqlalchemy import URL, MetaData, NullPool, create_engine, inspect
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import registry
from sqlmodel import Field, Session, SQLModel, select

from ledger_core import InputError
from tangleway.basics.private_files import private_files
from tangleway.operations.folders.network_folder import NAMES
from tangleway.wallet import address_prefix

NAME_LENGTH_MAX = 80
"""Enough for a person or a company with a customer number. [characters]"""

ADDRESS_LENGTH_MIN = 40
"""From this length on, a single word is taken for an address. [characters]"""


class AccountKind(StrEnum):
    """What an account's owner does in the town."""

    SELLER = "seller"
    HOLDER = "holder"


class _Row(SQLModel, registry=registry()):
    """The base class of the treasurer's tables."""


class NamedAccount(_Row, table=True):
    """An account and its owner."""

    __tablename__ = "account"

    key: bytes = Field(primary_key=True)
    name: str
    kind: str
    """An `AccountKind`."""
    search_name: str | None = Field(default=None, unique=True)
    """The name in lower case, if the treasurer has given it. None for a name from an advert: any
    member can advertise any name, so it need not be unique, and a given name comes first."""


class KeyCheck(_Row, table=True):
    """What the treasurer knows about a key's replacement, which a pruning node forgets."""

    __tablename__ = "key_check"

    key: bytes = Field(primary_key=True)
    successor: bytes | None = None
    is_card: bool | None = None
    """Whether `ledger card` made the key; None if a release before 0.5.0 has named it."""
    confirmed_us: int = 0
    """When the treasurer last typed its address to name it. [µs since 1970]"""
    genesis_id: bytes = b""
    """The ledger to which `checked_sequence` applies."""
    checked_sequence: int = 0
    """No transaction of the key with a lower number announces a successor."""


def is_address(text: str, *, network: str) -> bool:
    """Return whether a text is meant as an address, even a mistyped one, and not as a name."""
    is_word = text.isascii() and " " not in text and "@" not in text
    is_long = len(text) >= ADDRESS_LENGTH_MIN
    return is_word and (is_long or text.lower().startswith(f"{address_prefix(network)}1"))


def checked_name(typed: str, *, network: str) -> str:
    """Return a name as it is saved, with single spaces.

    Raises:
        InputError: It is empty, too long, or looks like an address.
    """
    name = _normal(typed)
    if not 0 < len(name) <= NAME_LENGTH_MAX or not name.isprintable():
        raise InputError(f"a name needs 1 to {NAME_LENGTH_MAX} visible characters: write another")
    if is_address(name, network=network):
        raise InputError(f"the name {name} looks like an address: write another")
    return name


class AccountNames:
    """The names in a network's or a treasurer's folder. Its methods raise `InputError`."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / NAMES

    def all(self) -> dict[bytes, NamedAccount]:
        if not self._file.exists():
            return {}
        with self._session(writes=False) as session:
            has_table = inspect(session.connection()).has_table("account")
            rows = session.exec(select(NamedAccount)) if has_table else ()
            return {each.key: each for each in rows}

    def key_checks(self) -> dict[bytes, KeyCheck]:
        if not self._file.exists():
            return {}
        with self._session(writes=False) as session:
            has_table = inspect(session.connection()).has_table("key_check")
            rows = session.exec(select(KeyCheck)) if has_table else ()
            return {each.key: each for each in rows}

    def save_check(self, check: KeyCheck) -> None:
        with self._session() as session:
            session.merge(check)

    def key_of(self, name: str) -> bytes:
        """Return the account with a given or else an advertised name, in any case of letters."""
        accounts = self.all()
        wanted = _normal(name).casefold()
        if given := [key for key, each in accounts.items() if each.search_name == wanted]:
            return given[0]

        keys = {key for key, each in accounts.items() if each.name.casefold() == wanted}
        keys -= {key for key, check in self.key_checks().items() if check.successor in keys}
        if len(keys) > 1:
            raise InputError(
                f"{len(keys)} sellers have advertised as {name!r}: ask yours for its address, and"
                " give that"
            )
        if keys:
            return keys.pop()

        known = {each.name.casefold(): each.name for each in accounts.values()}
        similar = self.given_like(name) or _most_similar(wanted, known)
        hint = f"did you mean {similar!r}?" if similar else "give the address"
        raise InputError(f"{self._file.parent} knows no account with the name {name!r}: {hint}")

    def given_like(self, name: str) -> str:
        """Return a given name that a shortened or mistyped one may mean; empty if none."""
        given = {each.search_name: each.name for each in self.all().values() if each.search_name}
        return _most_similar(_normal(name).casefold(), given)

    def give(self, key: bytes, name: str, kind: AccountKind | None = None) -> None:
        """Give an account a `checked_name` that no other has. Without `kind`, it keeps its kind."""
        with self._session() as session:
            same = select(NamedAccount).where(NamedAccount.search_name == name.casefold())
            if (other := session.exec(same).first()) and other.key != key:
                raise InputError(
                    f"another account has the name {other.name!r}: top that one up with"
                    f" `ledger credit`, or choose a name like {name + ' 2'!r}; if its card is lost,"
                    " first rename it with `ledger name`"
                )
            earlier = session.get(NamedAccount, key)
            chosen = kind or (earlier.kind if earlier else AccountKind.HOLDER)
            session.merge(
                NamedAccount(key=key, name=name, kind=chosen, search_name=name.casefold())
            )

    def add_advertised(self, sellers: Mapping[bytes, str]) -> None:
        """Save the names of new sellers, so that they stay known while those are offline."""
        if new := sellers.keys() - self.all().keys():
            with self._session() as session:
                for key in new:
                    session.merge(NamedAccount(key=key, name=sellers[key], kind=AccountKind.SELLER))

    def forget(self, key: bytes) -> None:
        with self._session() as session:
            if account := session.get(NamedAccount, key):
                session.delete(account)

    def _session(self, *, writes: bool = True) -> AbstractContextManager[Session]:
        return treasurers_session(self._file, _Row.metadata if writes else None)


@contextmanager
def treasurers_session(file: Path, tables: MetaData | None) -> Iterator[Session]:
    """Use the treasurer's database in one transaction; a writer names the tables that it needs."""
    engine = create_engine(URL.create("sqlite", database=str(file)), poolclass=NullPool)
    try:
        with private_files(), Session(engine, expire_on_commit=False) as session:
            session.connection().exec_driver_sql("PRAGMA secure_delete = ON")
            if tables is not None:
                tables.create_all(session.connection())
            yield session
            session.commit()
    except DBAPIError as error:
        raise InputError(
            f"cannot use {file} ({error.orig}): check its permissions, or restore it"
        ) from error


def _most_similar(wanted: str, names: Mapping[str, str]) -> str:
    similar = [each for each in names if wanted in each] or difflib.get_close_matches(wanted, names)
    return names[similar[0]] if similar else ""


def _normal(name: str) -> str:
    return " ".join(unicodedata.normalize("NFC", name).split())
