"""Strangers who talk to a seller message by message, each key on a connection of its own."""

from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import count

import msgspec

from charger_agent import OutletSettings
from ledger_core import KeyPair
from tangleway.basics import limits
from tangleway.negotiation import (
    Accept,
    Body,
    Cfp,
    Envelope,
    Needs,
    Propose,
    Service,
    State,
    seal,
    unseal,
)
from tangleway.negotiation.messages import attach_ticket, detach_ticket
from tangleway.runtime import Connection
from tests.support.town.shopper import Shopper, shopper
from tests.support.town.shops import Shop, open_shop

ANSWER_S = 1.0
"""How long a stranger waits for an answer. [s]"""

SMALL_CHARGE = Needs(energy_wh=100, power_w_max=22_000)
CALL = Cfp(service=Service.CHARGE, needs=SMALL_CHARGE)

OUTLETS = tuple(OutletSettings(name=name) for name in "abc")


@dataclass
class Talk:
    """One dialogue of a stranger."""

    strangers: "Strangers"
    pair: KeyPair
    connection: Connection
    dialogue: bytes
    number: int = 0
    ticket: bytes = b""
    offer: Propose | None = None

    def copy(self, **changes) -> "Talk":
        return Talk(**vars(self) | changes)

    async def send(self, body: Body) -> None:
        envelope = Envelope(
            dialogue=self.dialogue,
            number=self.number,
            sender=self.pair.public_key,
            reply_by_us=self.strangers.clock.now_us() + 10_000_000,
            body=body,
        )
        self.number += 1
        await self.connection.send(attach_ticket(seal(self.pair, envelope), self.ticket))

    async def ask(self, body: Body) -> Body | None:
        """Send a message, and return the answer; None if there is none."""
        await self.send(body)
        try:
            async with self.strangers.clock.timeout(ANSWER_S):
                while True:
                    frame, ticket = detach_ticket(await self.connection.receive())
                    if (answer := unseal(frame)).dialogue == self.dialogue:
                        break
        except TimeoutError:
            return None
        if isinstance(answer.body, Propose):
            self.offer, self.ticket = answer.body, ticket
        return answer.body

    async def accept(self) -> Body | None:
        return await self.ask(Accept(terms_digest=self.offer.terms.digest()))


class Strangers:
    """Opens dialogues with a shop, through a buyer's transport."""

    def __init__(self, buyer: Shopper, shop: Shop) -> None:
        self.clock = buyer.runtime.clock
        self._transport, self._shop = buyer.runtime.transport, shop
        self._connections: dict[bytes, Connection] = {}
        self._numbers = count(1)

    def talk(self, pair: KeyPair) -> Talk:
        if pair.public_key not in self._connections:
            seller = self._shop.runtime.key_pair.public_key
            connection = self._transport.connect(self._shop.desk.endpoint, seller)
            self._connections[pair.public_key] = connection
        dialogue = next(self._numbers).to_bytes(16)
        return Talk(self, pair, self._connections[pair.public_key], dialogue)

    async def offered(self, pair: KeyPair, call: Cfp, *, is_released: bool = False) -> Talk:
        """Return a dialogue after its call was answered."""
        talk = self.talk(pair)
        await talk.ask(msgspec.structs.replace(call, returns_offer=not is_released))
        return talk

    async def agree(self, pair: KeyPair, call: Cfp) -> Body | None:
        """Accept an offer if there is one; return the answer to that."""
        talk = await self.offered(pair, call)
        return talk.offer and await talk.accept()


def lower(monkeypatch, module, row: str, most: int) -> None:
    """Give a module a row with a lower number."""
    monkeypatch.setattr(module, row, getattr(limits, row)._replace(most=most))


@asynccontextmanager
async def street(town, settings, *, step_s: float = 0.25):
    """Yield a shop, an honest buyer, and strangers."""
    playing = town.playing(limit_s=10**6, step_s=step_s)
    async with playing, open_shop(town, settings) as shop, shopper(town) as anna:
        yield shop, anna, Strangers(anna, shop)


async def charges(anna) -> bool:
    session = await anna.agree(Service.CHARGE, SMALL_CHARGE)
    return await session.begin(22_000) and (await session.result()).state is State.SETTLED
