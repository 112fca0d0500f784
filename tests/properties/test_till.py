"""Whatever a till is asked, in whatever order, it pays out no more than it was paid.

A world is drawn from a seed: an honest car that buys and spends tokens, a thief who speaks to the
till itself, and what happens to them: crashes, outages, a ledger that forgets, a journal from a
backup, and the end of an epoch. When all is well again, the honest car has every base unit that it
has not given away, and the thief has no more than before.
"""

import functools
from collections.abc import Awaitable, Callable
from contextlib import suppress
from random import Random

import msgspec
import pytest

from ledger_core import RefusedError, UnavailableError
from tangleway.extras.till.key_epochs import issue_at
from tangleway.extras.till.messages import Purchase, Redemption, Signed, Token
from tangleway.extras.till.till import TillAgent
from tangleway.runtime import MemoryJournal
from tests.support.town.till import (
    CrashError,
    ask,
    bare_token,
    be_near_next_epoch,
    copy_of,
    die_at,
    live_again,
    open_till,
    payment_for,
    token_store,
    trip,
)
from tests.support.town.town import GRANT, Town

STEPS = 12
"""What happens in one world."""

EVES_TRIP = 1_000
"""Accounts of the thief's trips begin with this number."""


class World:
    """A till, a car and a thief.

    Args:
        seed: Decides what happens.
    """

    def __init__(self, seed: int) -> None:
        self.chance = Random(seed)
        self.town = Town()
        self.questions: list[Purchase | Redemption] = []
        self.tokens: list[Token] = []
        self.trips = 0
        self.backup: MemoryJournal | None = None

    async def run(self) -> None:
        """Let things happen, then let all be well again, and cash in."""
        for name in ("anna", "eve"):
            await self.town.grant(name)
        self.town.journals |= {"anna": MemoryJournal(), "till": MemoryJournal()}
        acts = (self.drive, self.drive, self.steal, self.steal, self.steal, self.crash, self.cut)
        for _ in range(STEPS):
            await self.chance.choice((*acts, self.forget, self.restore, self.restore, self.wait))()
        live_again(self.town, "till")
        live_again(self.town, "anna")
        self.town.ledger.offline = self.town.ledger.lost_answers = 0
        await self.play(self.cash_in)

    async def play(self, act: Callable[[TillAgent], Awaitable[None]]) -> None:
        """Let something happen while the till is open."""

        async def scenario() -> None:
            async with open_till(self.town) as till:
                await self.town.clock.sleep(1)  # It has opened its journal.
                await act(till)

        await self.town.play(scenario())

    async def drive(self) -> None:
        """Buy tokens, and pay a trip's account with some; whatever fails is finished later."""

        async def act(_: TillAgent) -> None:
            async with token_store(self.town) as (tokens, anna):
                await tokens.buy(anna.wallet, self.chance.randint(1, 4))
                self.trips += 1
                await tokens.redeem(trip(self.trips), self.chance.randint(1, 3))

        with suppress(UnavailableError, RefusedError, CrashError):
            await self.play(act)

    async def steal(self) -> None:
        """Ask some of all that was ever asked, or something that resembles it."""

        async def act(till: TillAgent) -> None:
            for _ in range(4):
                question = await self.question()
                if question is None:
                    continue
                self.questions.append(question)
                with suppress(UnavailableError, CrashError):
                    await self.ask(till, question)

        await self.play(act)

    async def ask(self, till: TillAgent, question: Purchase | Redemption) -> None:
        """Ask as the thief does, who keeps each token that it gets."""
        answer = await ask(till, question)
        if isinstance(answer, Signed) and isinstance(question, Purchase):
            message, signature = self.messages[question.blinded[0]], answer.signatures[0]
            self.tokens.append(Token(message, signature, question.issue))

    @functools.cached_property
    def messages(self) -> dict[bytes, bytes]:
        """The thief's messages, by the number that is signed."""
        return {}

    async def question(self) -> Purchase | Redemption | None:
        """Return what the thief asks next."""
        now = issue_at(self.town.clock.now_us())
        match self.chance.randrange(5):
            case 0:  # An honest purchase, so far.
                message, number = bare_token()
                self.messages[number] = message
                with suppress(UnavailableError):
                    payment = await payment_for(self.town, number)
                    return Purchase(payment.tobytes(), (number,), now)
            case 1 if self.questions:
                return self.chance.choice(self.questions)
            case 2:  # The same payment for another epoch.
                bought = [each for each in self.questions if isinstance(each, Purchase)]
                if bought:
                    epoch = self.chance.choice((0, now - 1, now, now + 1))
                    return msgspec.structs.replace(self.chance.choice(bought), issue=epoch)
            case _ if self.tokens:
                some = self.chance.choices(self.tokens, k=self.chance.randint(1, 3))
                spelled = (
                    msgspec.structs.replace(each, issue=self.chance.choice((each.issue, 0)))
                    for each in some
                )
                account = trip(EVES_TRIP + self.chance.randrange(3))
                return Redemption(tuple(dict.fromkeys(spelled)), account)
        return None

    async def crash(self) -> None:
        """Let till or car die at one of its next notes."""
        name = self.chance.choice(("till", "anna"))
        live_again(self.town, name)
        die_at(self.town, name, self.chance.randint(1, 6), after=self.chance.random() < 0.5)
        await self.drive()
        live_again(self.town, name)

    async def cut(self) -> None:
        """Let the node be away for a while, and some of its answers be lost."""
        ledger = self.town.ledger
        ledger.offline = self.chance.choice((0, 3, 200))
        ledger.lost_answers = self.chance.choice((0, 1, 1))
        await self.drive()
        ledger.offline = ledger.lost_answers = 0

    async def forget(self) -> None:
        """Let the ledger forget what has happened until now.

        It keeps records for days, in which a till has run and ended what a crash interrupted.
        """

        async def act(_: TillAgent) -> None:
            await self.town.clock.sleep(10)

        await self.play(act)
        await self.town.clock.advance(400)
        self.town.ledger.pruned |= set(self.town.ledger.records)

    async def restore(self) -> None:
        """Take a backup of the till's journal; the next time, the till starts with it.

        Where it notices, its owner finds the latest journal.
        """
        if self.backup is None:
            self.backup = await copy_of(self.town.journals.setdefault("till", MemoryJournal()))
            return
        latest, self.town.journals["till"] = self.town.journals["till"], self.backup
        self.backup = None
        noticed: list[bool] = []

        async def act(till: TillAgent) -> None:
            await self.town.clock.sleep(10)
            noticed.append(bool(till.is_old_copy))
            if not noticed[0]:  # Only sales are missing: cars ask again before the ledger forgets.
                async with token_store(self.town) as (tokens, _):
                    await tokens.finish()

        await self.play(act)
        if noticed == [True]:
            self.town.journals["till"] = latest

    async def wait(self) -> None:
        """Let the next epoch come near, or pass some time."""
        if self.chance.random() < 0.5:
            await be_near_next_epoch(self.town)
        else:
            await self.town.clock.advance(120)

    async def cash_in(self, till: TillAgent) -> None:
        """Turn all tokens into money, the thief first."""
        for question in self.questions:  # It has lost no answer, so all its gain is seen.
            await self.ask(till, question)
        for number, token in enumerate(self.tokens):
            await ask(till, Redemption((token,), trip(EVES_TRIP + number)))
        async with token_store(self.town) as (tokens, anna):
            await tokens.redeem_all(anna.wallet.public_key)
            assert not await anna.journal.notes("tokens/asked/")


@pytest.mark.seeds(0, 1, 2, 46)
async def test_ecash_issuer_never_pays_out_more_than_was_bought_despite_thieves_and_crashes(
    seed: int,
) -> None:
    """No thief gains, and no honest car loses a purchase."""
    world = World(seed)
    await world.run()
    town = world.town
    annas = town.balance("anna") + sum(
        town.balance(f"trip {number}") for number in range(1, world.trips + 1)
    )
    eves = town.balance("eve") + sum(
        town.balance(f"trip {EVES_TRIP + number}") for number in range(len(world.tokens) + 3)
    )
    assert annas == GRANT
    assert eves == GRANT
