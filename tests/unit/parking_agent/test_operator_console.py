"""What an operator orders at a site: barriers, what is sold, and the notes that stay."""

import asyncio
import json
import random

import pytest
import structlog

from ledger_core import UnavailableError
from parking_agent import DevicePorts, Position
from parking_agent.errors import SiteClosedError
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.operator_commands import ALL_BARRIERS, OperatorCommand, SiteStanding, Verb
from parking_agent.operator_console import ORDER_NOTE, OperatorConsole
from tangleway.negotiation import Needs, Service, Terms
from tangleway.runtime import DriverSilentError, MemoryJournal
from tangleway.runtime.clock import ManualClock, pass_turns
from tests.support.dialogues.memories import call_of, memory_of
from tests.support.town.shops import gate

NOBODY = 1_000
"""Number of some account on this machine."""


class Site:
    """A toll gate with its operator, who may start it anew on the same journal."""

    def __init__(self, journal: MemoryJournal | None = None) -> None:
        self.clock = ManualClock()
        self.journal = journal or MemoryJournal()
        ports = DevicePorts(clock=self.clock, random=random.Random(1))
        self.backend = TollGateSeller(gate(), ports, account=bytes(32))
        self.hand = OperatorConsole(
            self.backend,
            name="bridge",
            clock=self.clock,
            journal=self.journal,
            log=structlog.get_logger(),
        )

    async def order(self, verb: Verb, barrier: str = "", **fields: str) -> str:
        """Give an order, and return what came of it."""
        order = OperatorCommand(verb=verb, barrier=barrier, by="eva", **fields)
        doing = asyncio.create_task(self.hand.carry_out(order, user=NOBODY))
        await pass_turns()
        while not doing.done():
            await self.clock.advance(0.5)
        return doing.result().text

    async def position(self) -> Position:
        """Return where the barrier is."""
        return await self.backend._driver.position()

    def offers(self) -> bool:
        """Say whether a car is offered a crossing."""
        memory = memory_of(Service.TOLL, Needs())
        return isinstance(self.backend.offer_or_refuse(memory, call_of(memory), None), Terms)


@pytest.fixture
async def site() -> Site:
    """Return an open toll gate."""
    site = Site()
    await site.backend.open()
    return site


async def test_open_command_lets_one_car_through_and_is_logged_with_user_and_reason(
    site: Site,
) -> None:
    before_us = site.clock.now_us()
    assert "crossing is free in an emergency" in await site.order(
        Verb.OPEN, "gate", reason="no battery"
    )
    assert await site.position() is Position.OPEN
    assert site.backend.status == {"by_hand": 1}
    await site.clock.advance(10)
    assert await site.position() is Position.CLOSED
    ((name, value),) = (await site.journal.notes("order/")).items()
    noted = json.loads(value)
    assert name == f"order/{before_us:020d}"
    assert noted["order"] == {
        "verb": "open",
        "barrier": "gate",
        "who": "",
        "amount": None,
        "by": "eva",
        "reason": "no battery",
    }
    assert (noted["user"], noted["at_us"]) == (NOBODY, before_us)
    assert noted["outcome"].startswith("gate opens for one car")


async def test_emergency_opening_holds_all_barriers_open_and_stops_sales_until_resume(
    site: Site,
) -> None:
    assert "all barriers are open" in await site.order(Verb.OPEN, ALL_BARRIERS)
    for _ in range(200):
        await site.clock.advance(30)
        assert await site.position() is Position.OPEN
    assert not site.offers()
    with pytest.raises(SiteClosedError, match="in an emergency"):
        await site.backend.arrived(memory_of(Service.TOLL, Needs()))
    await site.order(Verb.RESUME, reason="all clear")
    assert site.offers()
    await site.clock.advance(70)
    assert await site.position() is Position.CLOSED


async def test_close_command_is_refused_during_an_emergency_opening(site: Site) -> None:
    """No barrier may close in front of people who flee."""
    await site.order(Verb.OPEN, ALL_BARRIERS)
    assert "gate resume --seller bridge" in await site.order(Verb.CLOSE, reason="fire")
    await site.clock.advance(70)
    assert await site.position() is Position.OPEN
    assert site.hand.standing is SiteStanding.ALL_OPEN
    assert not site.offers()


@pytest.mark.parametrize(("verb", "barrier"), [(Verb.OPEN, ALL_BARRIERS), (Verb.CLOSE, "")])
async def test_emergency_opening_and_closure_survive_a_restart(
    site: Site, verb: Verb, barrier: str
) -> None:
    await site.order(verb, barrier, reason="flood")
    await site.hand.close()
    again = Site(site.journal)
    await again.backend.open()
    await again.hand.resume()
    await pass_turns()
    assert again.hand.standing is site.hand.standing is not SiteStanding.OPEN
    assert not again.offers()
    assert (await again.position() is Position.OPEN) == (barrier == ALL_BARRIERS)
    await again.order(Verb.RESUME, reason="dry")
    assert again.offers()


@pytest.mark.alerts("barrier-fault", "barriers-held-open")
async def test_barrier_that_fails_to_open_in_an_emergency_is_reported_and_retried(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Staff learn at once that they must go there."""

    async def silent(seconds: float) -> None:
        raise DriverSilentError("the relay has no power")

    with monkeypatch.context() as broken:
        broken.setattr(site.backend._driver, "pulse_open", silent)
        text = await site.order(Verb.OPEN, ALL_BARRIERS)
        assert text.startswith(
            "NOT ALL BARRIERS ARE OPEN, go there now (gate: the relay has no power): the site"
            " keeps trying"
        )
        assert site.hand.held.faults == {"gate": "the relay has no power"}
    await site.clock.advance(5)
    assert (site.hand.held.faults, await site.position()) == ({}, Position.OPEN)


async def test_command_returns_and_names_the_barrier_if_its_driver_hangs(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:

    async def hangs(seconds: float) -> None:
        await asyncio.get_running_loop().create_future()

    monkeypatch.setattr(site.backend._driver, "pulse_open", hangs)
    assert "gate: its driver does not answer" in await site.order(Verb.OPEN, ALL_BARRIERS)


async def test_open_command_works_although_the_journal_is_full(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:

    async def full(name: str, value: bytes | None) -> None:
        raise UnavailableError("the disk is full")

    monkeypatch.setattr(site.journal, "note", full)
    await site.order(Verb.OPEN, "gate", reason="no battery")
    assert await site.position() is Position.OPEN


async def test_show_command_reports_an_unreadable_journal(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:

    async def broken(beginning: str) -> dict[str, bytes]:
        raise UnavailableError("the disk is gone")

    monkeypatch.setattr(site.journal, "notes", broken)
    reply = json.loads(await site.hand.answer(b'{"verb":"show"}', NOBODY))
    assert (reply["exit_code"], reply["text"]) == (UnavailableError.exit_code, "the disk is gone")


async def test_mistyped_barrier_name_opens_nothing_and_lists_the_valid_names(site: Site) -> None:
    text = await site.order(Verb.OPEN, "exti", reason="no battery")
    assert text == "there is no barrier 'exti': choose gate or all"
    assert await site.position() is Position.CLOSED


@pytest.mark.parametrize("question", [b"", b"{}", b'{"verb":"explode"}', b"\xff", b"[" * 5_000])
async def test_malformed_command_is_refused_and_not_recorded(site: Site, question: bytes) -> None:
    reply = json.loads(await site.hand.answer(question, NOBODY))
    assert (reply["exit_code"], reply["text"][:15]) == (2, "invalid command")
    assert not await site.journal.notes("order/")


async def test_kiosk_of_a_refund_is_not_stored_with_the_command() -> None:
    journal = MemoryJournal()
    await Site(journal).order(Verb.REFUND, who="3f9a12c4", reason="stuck", kiosk="kiosk.sock")
    (stored,) = (await journal.notes(ORDER_NOTE)).values()
    assert json.loads(stored)["order"].keys() == {
        "verb",
        "barrier",
        "who",
        "amount",
        "by",
        "reason",
    }


async def test_refund_is_refused_until_the_node_has_answered(site: Site) -> None:
    text = await site.order(Verb.REFUND, who="3f9a12c4", reason="stuck")
    assert text == "the node has not answered yet: start it, or try again later"
