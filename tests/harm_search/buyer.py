"""A dishonest buyer, which also decides when, how often and for how long it buys."""

import contextlib
from collections.abc import Mapping
from typing import Any

from ledger_core import KeyPair
from ledger_core.units import US_PER_S
from tangleway.negotiation import Needs, Service
from tangleway.runtime import Advert, BuyerSession, BuyerSessions, Runtime
from tests.harm_search.dishonesty import scaled
from tests.harm_search.plan import Plan
from tests.harm_search.scenes import Scene

PURCHASE_MAX_S = 15_000
"""Longest time for one purchase, more than a dishonest buyer waits on purpose. [s]"""

AFFORDABLE_FEE = 10**9
"""A fee that this buyer never refuses. [base units]"""

NEW_KEYS = {"with money": 2_000_000, "without money": 0}
"""What a new account holds. [base units]"""

KINDS = {Service.CHARGE: "charger", Service.PARK: "car_park", Service.TOLL: "toll"}
"""The kind of seller for each service."""


class DishonestBuyer:
    """A buyer that is honest except for the choices of a plan.

    Args:
        runtime: The agent's connections, journal and clock.
        plan: What it decides.
        scene: Says what it buys.
        names: All agents by public key; its new keys are added.
    """

    def __init__(self, runtime: Runtime, plan: Plan, scene: Scene, names: dict[bytes, str]) -> None:
        self._runtime, self._plan = runtime, plan
        self._service, self._needs = scene.service, scene.needs
        self._name, self._names = runtime.settings.name, names

    async def run(self) -> None:
        """Buy once or several times."""
        clock, pick = self._runtime.clock, self._pick
        async with BuyerSessions.open(self._runtime) as desk:
            desk.survives_errors, desk.fee_max = True, AFFORDABLE_FEE
            for _ in range(pick("comes", 1, {"5 times": 5, "40 times": 40})):
                adverts = await self._runtime.discovery.find(KINDS[self._service], within_s=5)
                if (funds := pick("uses a new key", None, NEW_KEYS)) is not None:
                    await self._use_new_key(desk, funds)
                calls = pick("calls at once", 1, {"6 times": 6})

                with contextlib.suppress(TimeoutError):
                    async with clock.timeout(PURCHASE_MAX_S):
                        for session in [self._called(desk, adverts[0]) for _ in range(calls)]:
                            await self._buy(desk, session, adverts[0])

                await clock.sleep(pick("comes again after", 60, {"1 s": 1, "1 h": 3_600}))

    async def _use_new_key(self, desk: BuyerSessions, funds: int) -> None:
        """Pay from a new account that has some money. [base units]"""
        runtime, key_pair = self._runtime, KeyPair.from_seed(self._runtime.secret_bytes(32))
        self._names[key_pair.public_key] = self._name
        if funds:
            deadline_us = runtime.clock.now_us() + 60 * US_PER_S
            await runtime.wallet.pay(
                key_pair.public_key, funds, digest=bytes(32), deadline_us=deadline_us
            )
        desk.pay_from(runtime.wallet.of(key_pair))

    def _pick(self, what: str, honest: Any, others: Mapping[str, Any]) -> Any:
        return self._plan.pick(f"{self._name} decides.{what}", honest, others)

    def _called(
        self, desk: BuyerSessions, seller: Advert, *, stay: bytes | None = None
    ) -> BuyerSession:
        needs = self._needs if stay is None else Needs()
        session = desk.ask(self._service, needs, seller, stay=stay)
        assert session is not None, "the seller's address is valid"
        return session

    async def _buy(self, desk: BuyerSessions, session: BuyerSession, seller: Advert) -> None:
        clock, pick = self._runtime.clock, self._pick
        if not await self._agrees(session):
            return

        pauses_s = {"1 min": 60, "20 min": 1_200, "forever": None}
        pause_s = pick("waits before the start for", 0, pauses_s)
        if pause_s is None:
            return
        await clock.sleep(pause_s)

        if self._service is Service.TOLL:
            await session.pay()
        elif await session.begin(self._needs.power_w_max) and self._service is Service.PARK:
            await clock.sleep_story(self._needs.time_s)
            stays = pick("ends the stay, but its car stays", False, {"yes": True})
            await session.do(lambda now: session._dialogue.stop("enough", now, stays=stays))

        memory = await session.result()
        if self._service is Service.PARK:
            await self._leave_again(desk, seller, stay=memory.dialogue)

    async def _agrees(self, session: BuyerSession) -> bool:
        """Negotiate, and return whether both have agreed."""
        if await session.offer() is None:
            return False
        for _ in range(self._pick("makes counter-offers", 0, {"once": 1, "5 times": 5})):
            if await session.counter(scaled(session.terms.tariff, 0.5)) is None:
                return False
        return self._pick("accepts", True, {"never": False}) and await session.accept()

    async def _leave_again(self, desk: BuyerSessions, seller: Advert, *, stay: bytes) -> None:
        """Ask for the exit once more after a stay, if the plan says so."""
        clock = self._runtime.clock
        pauses_s = {"after 30 s": 30, "after 5 days": 5 * 86_400 / clock.speed}
        pause_s = self._pick("asks for the exit again", None, pauses_s)
        if pause_s is None:
            return

        await clock.sleep(pause_s)
        session = self._called(desk, seller, stay=stay)
        if await session.offer() and await session.accept() and await session.begin(0):
            await session.stop("the car leaves")
        await session.result()
