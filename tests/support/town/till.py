"""A till in a town, a car's tokens, and what thieves try with them."""

import secrets
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

import msgspec

from ledger_core import Records, RefusedError, transfer
from ledger_core.units import US_PER_DAY
from tangleway.extra_settings.till import TillSettings
from tangleway.extras.till.blind_signatures import SALT_SIZE, _encode
from tangleway.extras.till.key_epochs import DAYS, change_for
from tangleway.extras.till.messages import TEXT, Answer, Purchase, Redemption, digest_of
from tangleway.extras.till.till import TILL_ROLE, TillAgent
from tangleway.extras.till.token_store import CHANGE_NOTE, HELD_NOTE, TokenStore
from tangleway.runtime import MemoryJournal, Runtime
from tests.support.patience import beside
from tests.support.town.cars import car
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import GRANT, LEDGER, Town, key_of

VALUE = 1_000
"""What a token is worth here. [base units]"""

TILL = TillSettings(name="till", network="town", key_file="", ledger=LEDGER, value=VALUE, pack=20)

EPOCH_US = DAYS * US_PER_DAY


class CrashError(Exception):
    """The process dies here."""


@asynccontextmanager
async def open_till(town: Town) -> AsyncIterator[TillAgent]:
    """Run the till for the length of a block."""
    async with town.runtime(TILL, TILL_ROLE) as runtime:
        till = TillAgent(TILL, runtime)
        async with beside(till.run()):
            yield till


@asynccontextmanager
async def token_store(town: Town, name: str = "anna") -> AsyncIterator[tuple[TokenStore, Runtime]]:
    """Return a car's tokens, as it has them after a start."""
    async with town.runtime(car(name), "vehicle") as runtime:
        yield TokenStore(runtime, "till"), runtime


def trip(number: int) -> bytes:
    """Return the account of a trip."""
    return key_of(f"trip {number}").public_key


def die_at(town: Town, name: str, count: int, *, after: bool) -> None:
    """Let a process die at its `count`th note, before or after that was made."""
    journal = town.journals.setdefault(name, MemoryJournal())
    note_all, made = journal.note_all, 0

    async def noting(notes: Mapping[str, bytes | None]) -> None:
        nonlocal made
        made += 1
        if made == count and not after:
            raise CrashError
        await note_all(notes)
        if made == count:
            raise CrashError

    journal.note_all = noting


def live_again(town: Town, name: str) -> None:
    """Let a process that died write its journal again."""
    vars(town.journals[name]).pop("note_all", None)


async def check_all_is_there(town: Town, trips: int) -> None:
    """Check that the till's money is what the car's tokens are worth, and that no money is gone."""
    assert town.balance("till") == await worth_of_tokens(town)
    names = ["anna", "till", "shop", *(f"trip {number}" for number in range(1, trips + 1))]
    assert sum(town.balance(name) for name in names) == GRANT


async def worth_of_tokens(town: Town) -> int:
    """Return what the car's tokens and change are worth. [base units]"""
    journal = town.journals["anna"]
    tokens, change = await journal.notes(HELD_NOTE), await journal.notes(CHANGE_NOTE)
    return len(tokens) * VALUE + len(change) * VALUE // change_for(VALUE)


def bare_token() -> tuple[bytes, bytes]:
    """Return a token's message and its number, which is not hidden."""
    message = secrets.token_bytes(32) + TEXT
    number = _encode(message, secrets.token_bytes(SALT_SIZE), bits=2_047)
    return message, number.to_bytes(256, "big")


async def payment_for(town: Town, *numbers: bytes, **fields: int) -> Records:
    """Return a signed payment of eve's for tokens, which nobody has submitted."""
    account = key_of("eve").public_key
    usual = {"sequence": town.ledger.ledger.next_sequence(account), "valid_for": 300}
    return transfer(
        key_of("eve"),
        network=NETWORK,
        parents=await town.ledger.tips(),
        issued_at=town.clock.now_us(),
        target=key_of("till").public_key,
        amount=len(numbers) * VALUE,
        digest=digest_of(numbers),
        **(usual | fields),
    )


async def ask(till: TillAgent, question: Purchase | Redemption) -> Answer | str:
    """Return what a till answers, or why it refuses."""
    try:
        return await till.answer(msgspec.msgpack.encode(question))
    except RefusedError as error:
        return str(error)


async def be_near_next_epoch(town: Town) -> None:
    """Let time pass until a minute before the next epoch: both are sold then."""
    left_us = EPOCH_US - town.clock.now_us() % EPOCH_US
    await town.clock.advance(left_us / 1_000_000 - 60)


async def forget_all(town: Town) -> None:
    """Let the ledger forget what has happened, as one that has pruned it."""
    ledger = town.ledger
    ledger.pruned |= set(ledger.records)
    old = ledger.ledger

    async def pruned(*_: object, **__: object) -> Any:
        raise RefusedError("the node has pruned these transactions")

    ledger.history = ledger.last_history = pruned
    apply = old.apply

    def judge(records: Records, *, at: int) -> Any:
        is_old = at > int(records[0]["issued_at"]) + 300_000_000
        return [5] if is_old else apply(records, at=at)  # Expired.

    old.apply = judge
    await town.clock.advance(400)


async def pay_somebody(town: Town) -> None:
    """Use one of eve's numbers."""
    async with town.runtime(car("eve"), "vehicle") as eve:
        until_us = town.clock.now_us() + 10_000_000
        await eve.wallet.pay(trip(9), 1, digest=bytes(32), deadline_us=until_us)


async def copy_of(journal: MemoryJournal) -> MemoryJournal:
    """Return a backup of a journal."""
    copy = MemoryJournal()
    await copy.note_all(await journal.notes(""))
    return copy
