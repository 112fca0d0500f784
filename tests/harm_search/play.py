"""Plays a scene once, with the product's real agents and node, in virtual time."""

import asyncio
import pkgutil
from contextlib import ExitStack
from unittest import mock

from ledger_core import KeyPair
from scenarios.schema.programs import CHARGER
from scenarios.simulation.loop import VirtualLoop
from scenarios.simulation.world import World
from tests.adversaries.world import sign_quickly
from tests.harm_search.buyer import DishonestBuyer
from tests.harm_search.cables import CableHandling
from tests.harm_search.dishonesty import Dishonesty
from tests.harm_search.extras import Extras
from tests.harm_search.faults import Faults
from tests.harm_search.measures import Measures
from tests.harm_search.outcome import Outcome
from tests.harm_search.plan import Plan
from tests.harm_search.scenes import Scene
from tests.harm_search.shortcuts import shortcuts
from tests.harm_search.street import Street
from tests.harm_search.wiretap import MESSAGES_MAX, EndlessDialogueError, Wiretap

SETTLING_S = 20.0
"""How long barriers and devices may still work after the last car has gone. [s]"""


def play(scene: Scene, plan: Plan) -> Outcome:
    """Play a scene with the choices of a plan, and return what came of it."""
    loop = VirtualLoop()
    asyncio.set_event_loop(loop)
    with ExitStack() as stack:
        stack.callback(asyncio.set_event_loop, None)
        stack.enter_context(shortcuts())
        stack.callback(loop.end)
        world = World(scene.scenario, loop=loop)  # Its first record needs a real signature.
        stack.enter_context(mock.patch.object(KeyPair, "sign", sign_quickly))

        stage = _Stage(world, scene, plan)
        stage.install(stack)
        try:
            return loop.run_until_complete(stage.play())
        except RuntimeError as error:
            if stage.wiretap.is_endless:
                raise EndlessDialogueError(
                    f"{MESSAGES_MAX} messages came within seconds"
                ) from error
            raise loop.failure or error from None


class _Stage:
    """All parts of one play."""

    def __init__(self, world: World, scene: Scene, plan: Plan) -> None:
        self._world, self._scene, self._plan = world, scene, plan
        self._street = street = Street()
        self._names = names = {each.key_pair.public_key: each.name for each in world.processes}
        self._extras: Extras = pkgutil.resolve_name(scene.extras)(world, plan, street)

        honest = [each for each in world.processes if each.name not in scene.dishonest]
        self._measures = Measures(world, honest, street, replaced=self._extras.replaces)
        unlucky = [each.name for each in honest if each.name not in scene.bystanders]
        self._faults = Faults(plan, unlucky, self._extras.strike)

        self._dishonesty = Dishonesty(plan, names, scene.dishonest, world.network)
        cables = None if self._extras.handles_cables else CableHandling(plan, names, street)
        self.wiretap = Wiretap(self._dishonesty, self._faults, cables)

    def install(self, stack: ExitStack) -> None:
        """Replace programs, and patch the places that all messages pass."""
        self._extras.install(stack)
        self._dishonesty.install(stack)
        self.wiretap.install(stack)
        stack.enter_context(self._measures.counting_writes())

        for process in self._world.processes:
            if self._scene.needs is not None and process.name in self._scene.dishonest:
                process.agent_type = lambda _, runtime: DishonestBuyer(
                    runtime, self._plan, self._scene, self._names
                )
            if process.agent.kind == CHARGER and ("site", "odd") not in self._street.outlets:
                self._street.choose_devices(process.name, self._plan)

    async def play(self) -> Outcome:
        """Run the scenario to its end, and return what came of it."""
        world = self._world
        await world.begin()
        self._faults.schedule(self._scene.faults_from_s)
        watching = asyncio.create_task(self._measures.watch())

        await self._extras.act()
        await world.until_done(world.scenario.time_limit_s)
        await self._faults.wait()
        watching.cancel()
        await self._extras.clock.sleep(SETTLING_S)
        if not self._scene.ends_early:
            self._measures.record_late_cars()
        await world.end()

        outcome = await self._measures.finish(is_cut_short=self._scene.ends_early)
        await self._extras.measure(outcome)
        outcome.faults_s = self._faults.total_s
        outcome.received, outcome.steps = self.wiretap.received, frozenset(self.wiretap.steps)
        return outcome
