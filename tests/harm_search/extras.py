"""What a scene has besides the agents of its scenario: people, other programs, or real drivers."""

from contextlib import ExitStack
from typing import ClassVar

from scenarios.simulation.trouble import Trouble, strike
from scenarios.simulation.world import World
from tests.harm_search.outcome import Outcome
from tests.harm_search.plan import Plan
from tests.harm_search.street import Street


class Extras:
    """The extras of one play. This class adds nothing; scenes name a subclass.

    Args:
        world: The agents of the scenario, before they start.
        plan: The choices of the play.
        street: Cables and barriers.
    """

    replaces: ClassVar[frozenset[str]] = frozenset()
    """Names of the scenario's cars that run another program, and whose harm `measure` records."""

    handles_cables: ClassVar[bool] = False
    """Whether cars are plugged in by `act`, not whenever their agents start a charge."""

    def __init__(self, world: World, plan: Plan, street: Street) -> None:
        self.world, self.plan, self.street = world, plan, street
        self.clock = world.new_clock()

    def install(self, stack: ExitStack) -> None:
        """Replace programs and connections until the stack is closed."""

    async def act(self) -> None:
        """Do what people do after the agents have started. The play lasts at least this long."""

    async def strike(self, trouble: Trouble) -> None:
        """Carry out a fault."""
        await strike(self.world, trouble)

    async def measure(self, outcome: Outcome) -> None:
        """Add harm to the outcome, after the agents have ended."""
