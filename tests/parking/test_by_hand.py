"""An operator's hand at a car park with cars in it: barriers, books and money after each order."""

from itertools import pairwise

import pytest
import structlog

from ledger_core import RefusedError
from parking_agent.operator_commands import ALL_BARRIERS, OperatorCommand, Verb
from parking_agent.operator_console import OperatorConsole
from parking_agent.parking_by_hand import ParkingByHand
from tangleway.negotiation import DialogueState
from tangleway.runtime import Refunds
from tests.parking.bench import HOUR, Bench, Relay, car, play


@pytest.fixture(autouse=True)
def _known_runtime(monkeypatch):
    """Let a bench remember the ports of its car park, which refunds need."""
    begin = Bench._agent

    def remember(bench, settings, runtime):
        bench.runtime = runtime
        return begin(bench, settings, runtime)

    monkeypatch.setattr(Bench, "_agent", remember)


def hand_of(bench):
    """Return the operator's hand at the car park as it lives now."""
    seller, runtime = bench.backend, bench.runtime
    hand = OperatorConsole(
        ParkingByHand(seller),
        name="square",
        clock=seller._site.clock,
        journal=runtime.journal,
        log=structlog.get_logger(),
    )
    seller.held = hand.held
    return hand


async def order(bench, verb, barrier="", **fields):
    """Give one order and return what came of it."""
    asked = OperatorCommand(verb=verb, barrier=barrier, by="eva", reason="test", **fields)
    return (await hand_of(bench).carry_out(asked, user=0)).text


def inside(bench):
    """Return how many cars a watcher is told of, and the bays that are taken."""
    return bench.backend.status["inside"], bench.taken


async def dead(bench, name, after_s=15):
    """Let a car's agent die some time after all cars are in. [virtual s]"""
    await bench.sleep(after_s)
    await bench.world.process(name).crash()
    await bench.sleep(60)


def test_staff_can_let_out_a_car_whose_agent_has_crashed():
    """The exit opens once, the bay is freed, and the car pays only its signed vouchers."""

    async def scenario(bench):
        await bench.until(lambda: len(bench.entries) == 2)
        await dead(bench, "anna")
        (bay,) = (each.bay for each in bench.backend.without_agreement)
        assert inside(bench) == (2, ["bay-1", "bay-2"])
        text = await order(bench, Verb.OPEN, "exit", who=bay)
        assert text.startswith(f"exit opens for one car: {bay} is free, ")
        assert text.endswith(" tokens were not paid")
        assert len(bench.exits) == 1
        assert inside(bench) == (1, [each for each in ("bay-1", "bay-2") if each != bay])
        assert bench.backend.status["owed"] == 0

    bench = play(car("anna", 300), car("ben", 120), script=scenario)
    assert len(bench.exits) == 2
    assert len(bench.bills) == 2
    assert min(bench.bills) < HOUR * 30 // 3_600


def test_manual_exit_from_an_empty_car_park_raises_no_alert():
    """After a restore, cars that entered since the backup leave like this."""

    async def scenario(bench):
        assert "no cars are listed as inside" in await order(bench, Verb.OPEN, "exit")
        assert bench.backend.status["faults"] == {}

    play(car("anna", 20, after_s=30), script=scenario)


def test_manual_exit_keeps_the_bay_taken_until_staff_name_the_car_that_left():

    async def scenario(bench):
        await bench.until(lambda: len(bench.entries) == 2)
        text = await order(bench, Verb.OPEN, "exit")
        assert "no parking session has ended" in text
        assert (len(bench.exits), inside(bench)) == (1, (2, ["bay-1", "bay-2"]))
        assert [each.session for each in bench.backend.to_check] == [""]
        said = await order(bench, Verb.LEFT, who="bay-7")
        assert said.startswith("0 cars inside match 'bay-7': choose one of bay-")
        assert "bay-1 is free" in await order(bench, Verb.LEFT, who="bay-1")
        assert (inside(bench), bench.backend.status["faults"]) == ((1, ["bay-2"]), {})

    bench = play(car("anna", 60), car("ben", 60), script=scenario)
    bench.check()
    assert len(bench.bills) == 2


def test_staff_can_let_a_car_without_an_agent_in_and_out():
    """The car keeps its bay and owes for its time, also after a restart."""

    async def scenario(bench):
        assert "the car has bay-1" in await order(bench, Verb.OPEN, "entry")
        assert (len(bench.entries), inside(bench)) == (1, (1, ["bay-1"]))
        await bench.until(lambda: len(bench.entries) == 2)
        assert inside(bench) == (2, ["bay-1", "bay-2"])
        before = bench.backend
        await bench.site.crash()
        bench.site.start()
        await bench.until(lambda: bench.backend is not before and len(bench.taken) == 2)
        assert bench.backend.status["owed"] > 0
        assert "bay-1 is free" in await order(bench, Verb.OPEN, "exit", who="bay-1")
        assert inside(bench) == (1, ["bay-2"])

    bench = play(car("anna", 60, after_s=20), script=scenario)
    bench.check()
    assert (len(bench.exits), len(bench.bills)) == (2, 1)


@pytest.mark.alerts("site-closed")
def test_a_closed_site_lets_nobody_in_and_everybody_out():
    """The car inside pays and leaves; one that comes later finds no offer and keeps its money."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await order(bench, Verb.CLOSE)
        await hand_of(bench).resume()  # as after a restart
        alert = "this site is closed by staff (test): to sell again, run tangleway gate resume"
        assert bench.backend.faults["site"] == f"{alert} --seller square"
        await bench.until(lambda: bench.exits)
        await bench.until(lambda: inside(bench) == (0, []), within_s=1)
        await bench.sleep(60)
        assert len(bench.entries) == 1
        await order(bench, Verb.RESUME)

    bench = play(car("anna", 40), car("ben", 20, after_s=60), script=scenario)
    assert len(bench.bills) >= 1
    assert bench.backend.closure is None


def test_emergency_opens_all_barriers_although_the_node_is_offline():
    """Staff can mark all cars as gone afterwards."""

    async def scenario(bench):
        await bench.until(lambda: len(bench.entries) == 2)
        await bench.sleep(10)
        await bench.world.ledger.crash()
        hand = hand_of(bench)
        reply = await hand.carry_out(OperatorCommand(verb=Verb.OPEN, barrier=ALL_BARRIERS), user=0)
        assert reply.text == "all barriers are open and stay open, and nothing is sold"
        began_s = bench.now_s
        await bench.sleep(170)
        for pulses in (bench.entries, bench.exits):
            held = [each for each in pulses if each >= began_s - 1]
            assert max(b - a for a, b in pairwise(held)) < 60
            assert bench.now_s - held[-1] < 60
        assert "in an emergency" in bench.backend.status["faults"]["site"]
        await bench.world.ledger.start()
        text = await hand.carry_out(OperatorCommand(verb=Verb.RESUME, reason="out"), user=0)
        assert text.exit_code == 0
        await hand.carry_out(OperatorCommand(verb=Verb.LEFT, who="all", reason="fire"), user=0)
        assert inside(bench) == (0, [])

    bench = play(car("anna", 30), car("ben", 300), script=scenario)
    assert len(bench.bills) == 2


@pytest.mark.alerts("exit-shut")
def test_exit_without_power_raises_an_alert_until_the_paid_car_has_left():

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        Relay.offline.add("exit")
        await bench.until(lambda: bench.backend.status["faults"])
        assert bench.backend.status["faults"] == {
            "exit": "does not open for cars that may leave (bay-1): go there"
        }
        Relay.offline.clear()
        await bench.until(lambda: bench.exits)
        assert bench.backend.status["faults"] == {}

    bench = play(car("anna", 30), script=scenario)
    bench.check()


def test_staff_can_refund_a_parking_session_only_once():
    """The journal records the credit next to the payment."""

    async def scenario(bench):
        await bench.until(lambda: bench.exits)
        runtime = bench.runtime
        hand = hand_of(bench)
        hand.refunds = Refunds(runtime)
        await bench.until(lambda: not runtime.journal.has_open)
        shown = (await hand.carry_out(OperatorCommand(verb=Verb.SHOW), user=0)).facts
        (sold,) = shown["paid"]
        refund = OperatorCommand(verb=Verb.REFUND, who=sold["session"][:8], reason="stuck")
        reply = await hand.carry_out(refund, user=0)
        assert (reply.exit_code, reply.facts["amount"]) == (0, sold["paid"])
        again = await hand.carry_out(refund, user=0)
        assert again.exit_code == RefusedError.exit_code
        entry = await runtime.journal.session(sold["session"])
        assert DialogueState.decode(entry.snapshot).credited == entry.paid

    play(car("anna", 30), script=scenario)


def test_staff_can_refund_a_receipt_with_two_sessions_only_once():
    async def scenario(bench):
        await bench.until(lambda: len(bench.exits) == 2)
        runtime, hand = bench.runtime, hand_of(bench)
        hand.refunds = Refunds(runtime)
        await bench.until(lambda: not runtime.journal.has_open)
        shown = (await hand.carry_out(OperatorCommand(verb=Verb.SHOW), user=0)).facts
        ids = [each["session"] for each in shown["paid"]]
        amount = sum(each["paid"] for each in shown["paid"]) - 1
        refund = OperatorCommand(verb=Verb.REFUND, who=" ".join(ids), amount=amount, reason="stuck")

        codes = [(await hand.carry_out(refund, user=0)).exit_code for _ in range(2)]

        entries = [await runtime.journal.session(each) for each in ids]
        assert codes == [0, RefusedError.exit_code]
        assert sum(DialogueState.decode(each.snapshot).credited for each in entries) == amount

    play(car("anna", 30), car("ben", 40), script=scenario)


@pytest.mark.parametrize("who", ["bay-9", "zz"])
def test_staff_command_for_an_unknown_car_opens_no_barrier(who):

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        assert "0 cars inside match" in await order(bench, Verb.OPEN, "exit", who=who)
        assert (bench.exits, inside(bench)) == ([], (1, ["bay-1"]))

    play(car("anna", 30), script=scenario).check()
