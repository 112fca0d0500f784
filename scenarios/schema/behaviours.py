"""The behaviours of agents in a scenario: honest, or one of the ways to cheat.

Each way to cheat has a module in `scenarios.adversaries`, or in the folder `scenario` of the extra
that it attacks. It changes an honest agent in one point. The product does not use these modules. In
a scenario, the key `behaviour` selects one.
"""

from dataclasses import dataclass
from typing import Annotated

import msgspec

from tangleway.basics.add_ons import ADD_ONS
from tangleway.runtime import AgentSettings

HONEST = "honest"
"""The default behaviour."""

VEHICLE_KIND = "vehicle"
CHARGER_KIND = "charger"
TOLL_KIND = "toll"
STRANGER_KIND = "stranger"
PUBLISHER_KIND = "publisher"
READER_KIND = "reader"
"""Name of the kind of agents that buy data; they only exist in scenarios."""

MEDDLES = "meddles"
"""Name of the behaviour of agents that only attack others."""


class StrangerSettings(AgentSettings, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of an attacker: how long and how often it attacks."""

    lasts_s: Annotated[float, msgspec.Meta(gt=0, le=86_400)] = 30.0
    """How long the attacks last. [real s]"""
    rate_hz: Annotated[float, msgspec.Meta(gt=0, le=10_000)] = 20.0
    """Number of attacks in a second. [1/s]"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Behaviour:
    """A way to cheat."""

    name: str
    """The behaviour's name in a scenario, which is also the name of its module."""
    kind: str
    """The kind of agent that can cheat in this way."""
    about: str
    """A description of what the agent does."""
    costs: str
    """The most that an honest partner can lose because of this behaviour, as text."""
    add_on: str = ""
    """The add-on that has its module; empty for the core."""

    @property
    def module(self) -> str:
        """The module that implements the behaviour."""
        if self.add_on:
            return ADD_ONS[self.add_on][self.name]
        return f"scenarios.adversaries.{self.name}"


NOTHING = "nothing"
SLICE = "one slice"
TOLL = "one toll"
SESSION = "what one session's vouchers promise; nothing if only the payee may submit a SETTLE"

BEHAVIOURS = {
    each.name: each
    for each in (
        Behaviour(
            name="double_spends",
            kind=VEHICLE_KIND,
            about="a car that spends its money twice",
            costs=NOTHING,
        ),
        Behaviour(
            name="stops_paying",
            kind=VEHICLE_KIND,
            about="a car that signs two vouchers and continues charging",
            costs=SLICE,
        ),
        Behaviour(
            name="replays_vouchers",
            kind=VEHICLE_KIND,
            about="a car that repeats its first voucher",
            costs=SLICE,
        ),
        Behaviour(
            name="settles_first",
            kind=VEHICLE_KIND,
            about="a car that closes its own hold with its first voucher",
            costs=SESSION,
        ),
        Behaviour(
            name="floods_calls",
            kind=VEHICLE_KIND,
            about="a car that sends hundreds of requests to every seller, under many keys",
            costs=NOTHING,
        ),
        Behaviour(
            name="robs_till",
            add_on="till",
            kind=VEHICLE_KIND,
            about="a car that returns its trip tokens twice, for many accounts",
            costs=NOTHING,
        ),
        Behaviour(
            name="charges_on_many_keys",
            kind=VEHICLE_KIND,
            about="a car that charges under many keys and hardly pays",
            costs="one slice for each key",
        ),
        Behaviour(
            name="over_reads",
            kind=CHARGER_KIND,
            about="a charger whose meter shows three times the delivered energy",
            costs=SLICE,
        ),
        Behaviour(
            name="forges_bills",
            kind=CHARGER_KIND,
            about="a charger that bills twice the agreed price",
            costs=NOTHING,
        ),
        Behaviour(
            name="keeps_holds",
            kind=CHARGER_KIND,
            about="a charger that never closes its holds",
            costs=NOTHING,
        ),
        Behaviour(
            name="denies_payment",
            kind=TOLL_KIND,
            about="a gate that takes the toll and stays shut",
            costs=TOLL,
        ),
        Behaviour(
            name="gives_wrong_keys",
            add_on="channels",
            kind=PUBLISHER_KIND,
            about="a sensor that sells keys which decrypt no message",
            costs=SLICE,
        ),
        Behaviour(
            name="reads_unpaid",
            add_on="channels",
            kind=READER_KIND,
            about="a reader of data that signs two vouchers and continues reading",
            costs=SLICE,
        ),
        Behaviour(
            name="reads_on_many_keys",
            add_on="channels",
            kind=READER_KIND,
            about="a reader of data that buys under many keys and hardly pays",
            costs="one slice for each key that has paid for one",
        ),
        Behaviour(
            name=MEDDLES,
            kind=STRANGER_KIND,
            about="an attacker that injects, replays and changes frames on every socket and topic",
            costs=NOTHING,
        ),
    )
}
"""All ways to cheat, by name."""


def behaviours_of(kind: str) -> tuple[str, ...]:
    """Return the possible behaviours of a kind of agent."""
    honest = () if kind == STRANGER_KIND else (HONEST,)
    return (
        *honest,
        *(behaviour.name for behaviour in BEHAVIOURS.values() if behaviour.kind == kind),
    )
