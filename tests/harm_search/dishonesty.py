"""Dishonest agents: the product's own programs, which differ from honest ones where a plan says so.

They change messages, signed payments, offers and meter readings at the few places that all services
share. So each service has dishonest buyers and sellers without code of its own, and a new message
or field is tried at once.
"""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any
from unittest import mock

from msgspec import inspect
from msgspec.structs import replace

from ledger_core import Kind, UnavailableError
from scenarios.simulation import client
from scenarios.simulation.client import SimulatedClient
from scenarios.simulation.network import SimulatedNetwork
from tangleway.negotiation import Body, BuyerDialogue, Reading, SellerDialogue, Tariff, Terms
from tangleway.negotiation.dialogue import Dialogue
from tangleway.negotiation.messages import unseal_own
from tangleway.negotiation.states import EventKind
from tangleway.node.errors import RequestRefusedError
from tangleway.runtime import Wallet
from tests.documentation.state_tables import TABLES
from tests.harm_search.fields import INVALID_MESSAGE, other_arguments, simplest, with_planned_fields
from tests.harm_search.plan import Plan

BODIES = {each.__struct_config__.tag: inspect.type_info(each) for each in Body.__args__}
"""All types of messages, by their performative."""

SILENCES_S = {"for 25 s": 25, "for 5 min": 300, "forever": 10**9}
"""How long a dishonest agent sends nothing to its partner. [s]"""

METER_LIES: dict[str, Callable[[Reading], dict[str, int]]] = {
    "three times the energy": lambda true: {"energy_wh": 3 * true.energy_wh},
    "three times the time": lambda true: {"time_s": 3 * true.time_s},
    "all time as idle time": lambda true: {"idle_s": true.time_s},
    "a long reservation": lambda true: {"reserved_s": true.reserved_s + 100 * true.time_s},
}
"""False registers. Unlike a changed field, they lead to bills that add up."""


def wrap(owner: type, method: str, wrapper: Any) -> AbstractContextManager[object]:
    """Let a method call a wrapper, which gets the original method as its first argument."""
    call = partial(wrapper, getattr(owner, method))
    return mock.patch.object(owner, method, lambda *given, **named: call(*given, **named))


def scaled(tariff: Tariff, factor: float) -> Tariff:
    """Return a tariff with a multiple of each price, rounded down."""
    elements = [replace(each, price=int(each.price * factor)) for each in tariff.elements]
    return Tariff(elements=tuple(elements))


@dataclass
class Dishonesty:
    """Decides what dishonest agents send and sign.

    Args:
        plan: What they decide.
        names: All agents by public key.
        dishonest: Names of the dishonest agents.
        network: Carries the messages of all agents.
    """

    plan: Plan
    names: Mapping[bytes, str]
    dishonest: frozenset[str]
    network: SimulatedNetwork

    def install(self, stack: ExitStack) -> None:
        """Patch offers, readings, payments and requests to the node until the stack is closed."""
        for owner, method, wrapper in (
            (SellerDialogue, "quoted", self._offer),
            (SellerDialogue, "metered", self._meter),
            (BuyerDialogue, "call", self._call),
            (Wallet, "sign_hold", partial(self._sign, "hold")),
            (Wallet, "sign_transfer", partial(self._sign, "transfer")),
            (Wallet, "voucher", partial(self._sign, "voucher")),
            (SimulatedClient, "submit", self._submit),
            (client._Link, "ask", self._ask_node),
        ):
            stack.enter_context(wrap(owner, method, wrapper))

    def name_of(self, dialogue: Dialogue) -> str:
        """Return the name of the agent that a dialogue belongs to."""
        return self.names.get(dialogue._key_pair.public_key, "")

    def changed(self, dialogue: Dialogue, body: Body) -> tuple[Any, list[str]]:
        """Return what a dishonest agent sends in place of a message, and its changed values."""
        name, when = self.name_of(dialogue), f"instead of {body.performative}"
        if silence_s := self.plan.pick_once(f"{name} decides.{when}, is silent", SILENCES_S):
            pair = name, self.names[dialogue.memory.partner]
            self.network.part(*pair)
            asyncio.get_running_loop().call_later(silence_s, self.network.join, *pair)

        body = self.unasked(dialogue, f"{when}, sends") or body
        return with_planned_fields(body, f"{name} sends.{body.performative}", self.plan)

    def unasked(self, dialogue: Dialogue, when: str) -> Any:
        """Return a further message that a dishonest agent sends, or None."""
        moves = TABLES[dialogue.role].get(dialogue.state, {})
        allowed = {str(what): what for way, what in moves if way is EventKind.SENDS}
        chosen = self.plan.pick(f"{self.name_of(dialogue)} decides.{when}", None, allowed)
        with contextlib.suppress(*INVALID_MESSAGE):
            return None if chosen is None else simplest(BODIES[chosen])
        return None

    def _pick(self, name: str, what: str, others: Mapping[str, Any]) -> Any:
        """Return a dishonest agent's choice; None if it acts honestly, or is honest."""
        return self.plan.pick(f"{name} {what}", None, others) if name in self.dishonest else None

    def _offer(
        self, original: Any, dialogue: SellerDialogue, terms: Terms, *more: Any, **named: Any
    ) -> Any:
        name = self.name_of(dialogue)
        if factor := self._pick(name, "decides.asks prices", {"ten times as high": 10}):
            terms = replace(
                terms,
                tariff=scaled(terms.tariff, factor),
                limits=replace(terms.limits, amount_max=factor * terms.limits.amount_max),
                slice_amount=factor * terms.slice_amount,
            )
        if share := self._pick(name, "decides.asks in advance for", {"half": 0.5, "all": 1}):
            minimum = int(share * terms.limits.amount_max)
            terms = replace(terms, tariff=replace(terms.tariff, minimum=minimum))

        commands = original(dialogue, terms, *more, **named)
        if name in self.dishonest:
            dialogue.memory.terms = getattr(_last_body(dialogue), "terms", dialogue.memory.terms)
        return commands

    def _meter(
        self, original: Any, dialogue: SellerDialogue, reading: Reading, *more: Any, **named: Any
    ) -> Any:
        lie = self._pick(self.name_of(dialogue), "decides.counts", METER_LIES)
        if lie is None:
            return original(dialogue, reading, *more, **named)
        with mock.patch.dict(original.__globals__, check_step=lambda *_, **__: None):
            return original(dialogue, replace(reading, **lie(reading)), *more, **named)

    def _call(self, original: Any, dialogue: BuyerDialogue, *more: Any, **named: Any) -> Any:
        commands = original(dialogue, *more, **named)
        if self.name_of(dialogue) in self.dishonest:
            dialogue.memory.call = _last_body(dialogue)
        return commands

    async def _sign(self, record: str, original: Any, wallet: Wallet, **honest: Any) -> Any:
        name, planned = self.names.get(wallet.public_key, ""), {}
        for argument, value in honest.items() if name in self.dishonest else ():
            others = other_arguments(argument, value, own_key=wallet.public_key)
            planned[argument] = self.plan.pick(f"{name} signs.{record}.{argument}", value, others)
        return await original(wallet, **honest | planned)

    async def _submit(
        self, original: Any, link: SimulatedClient, records: Any, *more: Any, **named: Any
    ) -> Any:
        is_release = records["kind"][0] == Kind.RELEASE
        if is_release and self._pick(link.owner, "decides.gives holds back", {"never": True}):
            raise UnavailableError("a dishonest seller keeps the hold")
        return await original(link, records, *more, **named)

    async def _ask_node(self, original: Any, link: Any, *more: Any, **named: Any) -> Any:
        owner = link._client.owner
        question = f"{owner} fault.node refuses a question"
        is_honest = owner in self.names.values() and owner not in self.dishonest
        if is_honest and self.plan.pick_once(question, {"once": True}):
            raise RequestRefusedError("TOO_MANY_QUESTIONS", "the node is busy")
        return await original(link, *more, **named)


def _last_body(dialogue: Dialogue) -> Any:
    return unseal_own(dialogue.memory.last_frame).body
