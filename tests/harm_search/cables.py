"""Drivers who plug their cars in and out when the cars' agents start and end a purchase."""

from collections.abc import Mapping

from tangleway.negotiation import Body, Dialogue, DialogueState, Role, Service, Start, State
from tests.harm_search.plan import Plan
from tests.harm_search.street import UNLIMITED, CableOutlet, Street, Visit

ENDING = frozenset({State.STOPPING, State.CLOSING})
"""States in which a driver may already unplug the car."""


class CableHandling:
    """The drivers of all cars in a play.

    Args:
        plan: How drivers and batteries behave.
        names: All agents by public key.
        street: The outlets.
    """

    def __init__(self, plan: Plan, names: Mapping[bytes, str], street: Street) -> None:
        self._plan, self._names, self._street = plan, names, street
        self._visits: dict[bytes, Visit] = {}

    def message_sent(self, owner: str, dialogue: Dialogue, body: Body) -> None:
        """Plug the car in if its agent asks for the start of a charge."""
        memory = dialogue.memory
        if not isinstance(body, Start) or memory.service is not Service.CHARGE:
            return

        pick = self._plan.pick
        visit = self._visits[memory.dialogue] = Visit(
            plugs_in_after_s=pick(f"{owner} driver.plugs in after", 5, {"70 s": 70}),
            unplugs_after_s=pick(f"{owner} driver.leaves the car there for", 10, {"3 h": 10_800}),
            takes_wh=pick(f"{owner} battery.is full after", UNLIMITED, {"270 Wh": 270}),
            wanted_wh=memory.call.needs.energy_wh if memory.call is not None else 0,
        )
        outlet = self._outlet(memory)
        for other in self._street.outlets.values():
            if other is not outlet and other.owner == owner and not other.power_w:
                other.unplug_now()  # The driver moves the car to the agreed outlet.
        outlet.plug_in(owner, memory.dialogue, visit)

    def message_received(self, dialogue: Dialogue) -> None:
        """Unplug the car if its purchase is over."""
        memory = dialogue.memory
        is_over = memory.ended or memory.state in ENDING
        if is_over and memory.role is Role.BUYER and memory.dialogue in self._visits:
            self._outlet(memory).unplug(memory.dialogue, self._visits[memory.dialogue])

    def _outlet(self, memory: DialogueState) -> CableOutlet:
        assert memory.terms is not None, "a charge has terms"
        return self._street.outlets[self._names[memory.partner], memory.terms.place]
