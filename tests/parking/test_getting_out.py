"""Who has paid gets out, whatever is away; who has not keeps its bay, and can buy its way out."""

import pytest

from parking_agent.operator_console import ParkingByHand
from tangleway.runtime import Wallet
from tangleway.runtime.sessions.sale import SellerSession
from tests.parking.bench import HOUR, Relay, car, play

SOON_S = 4.0
"""How long a car may wait that owes nothing. [virtual s]"""

BY_THE_HOUR = [
    {"kind": "time", "price": HOUR, "step": 3_600},
    {"kind": "parking_time", "price": HOUR, "step": 3_600},
]


def about(seconds):
    """What so much booked time costs, as exactly as messages take. [base units]"""
    return pytest.approx(HOUR * seconds / 3_600, abs=HOUR * SOON_S / 3_600)


def test_in_and_out():
    """One car in, one out, and it has paid for its time once."""
    bench = play(car("anna", 60))
    bench.check()
    assert (len(bench.entries), len(bench.exits), bench.taken) == (1, 1, [])
    assert bench.exits[0] - bench.entries[0] == pytest.approx(60, abs=SOON_S)
    assert bench.bills == [about(60)]


@pytest.mark.parametrize("offline_s", [40, 150])
def test_the_node_is_away_when_a_car_wants_out(offline_s):
    """It has signed for all: the way out opens at once, the money follows with the node."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(20)
        await bench.world.ledger.crash()
        await bench.sleep(offline_s)
        assert len(bench.exits) == 1
        assert bench.taken == []
        await bench.world.ledger.start()

    bench = play(car("anna", 30), script=scenario)
    bench.check()
    assert bench.exits[0] - bench.entries[0] == pytest.approx(30, abs=SOON_S)
    assert len(bench.exits) == 1
    assert bench.bills == [about(30)]


@pytest.mark.parametrize(
    ("parked_s", "off_s", "out_by_s"),
    [(2, 1, 90), (25, 1, 70), (25, 200, 270)],
    ids=["before a voucher", "after a voucher", "after its agreement"],
)
def test_a_car_that_restarts_while_the_node_is_offline_gets_out(parked_s, off_s, out_by_s):
    """It signs with the parents of its last record, or else promises to pay."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(parked_s)
        await bench.world.ledger.crash()
        await bench.lose_agent("anna", after_s=1, for_s=off_s)
        bench.world.process("anna").start()
        await bench.until(lambda: bench.exits, within_s=90)
        await bench.world.ledger.start()

    bench = play(car("anna", 60), script=scenario)
    bench.check()
    assert (len(bench.exits), bench.taken) == (1, [])
    assert bench.exits[0] - bench.entries[0] < out_by_s


@pytest.mark.parametrize("is_node_online", [True, False])
def test_a_car_whose_last_voucher_comes_too_late_gets_out(monkeypatch, is_node_online):
    """It pays the rest anew; only without the node does the car park lose its last slice."""
    receive, delayed = SellerSession.receive_from_peer, []

    async def delay_last_voucher(sale, envelope, frame, *, peer):
        if sale.memory.final and not sale.memory.call.stay:
            delayed.append((sale, envelope, frame, peer))
        else:
            await receive(sale, envelope, frame, peer=peer)

    async def scenario(bench):
        await bench.until(lambda: delayed)
        if not is_node_online:
            await bench.world.ledger.crash()
        sale, envelope, frame, peer = delayed[-1]
        await bench.until(lambda: sale.memory.awaits_ledger or sale.memory.ended)
        await receive(sale, envelope, frame, peer=peer)
        await bench.until(lambda: bench.exits, within_s=SOON_S)
        if not is_node_online:
            await bench.world.ledger.start()

    monkeypatch.setattr(SellerSession, "receive_from_peer", delay_last_voucher)
    monkeypatch.setattr(
        "vehicle_agent.simulated.steps.stays.CLOSE_S", 90
    )  # It waits at the closed exit.
    bench = play(car("anna", 35), script=scenario)
    bench.check()
    assert (len(bench.exits), bench.taken) == (1, [])
    assert sum(bench.bills) >= HOUR * (34 if is_node_online else 15) / 3_600


@pytest.mark.parametrize("parked_s", [26, 30], ids=["alone", "behind another voucher"])
def test_the_car_park_can_not_ask_about_the_last_voucher(monkeypatch, parked_s):
    """It names parents that only the car has seen: it counts all the same, and is paid later."""
    monkeypatch.setattr("tangleway.runtime.ledger.wallet.VOUCHER_PARENTS_S", 0.0)

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(22)
        bench.world.network.part("square", "node")
        await bench.sleep(60)
        assert len(bench.exits) == 1
        bench.world.network.join("square", "node")

    bench = play(car("anna", parked_s), car("ben", 30, after_s=24), script=scenario)
    bench.check()
    assert bench.exits[0] - bench.entries[0] == pytest.approx(parked_s, abs=15)
    assert bench.bills[0] == about(parked_s)
    assert len(bench.bills) == len(bench.entries) == 2, "the next car parks when the node is back"


def test_a_last_voucher_that_is_worth_nothing_costs_a_slice(monkeypatch):
    """The ledger refuses it once it can be asked; the one before is paid."""
    name_parents = Wallet._voucher_parents
    is_false = False

    async def invent(self, hold_id):
        return (b"n" * 32, b"o" * 32) if is_false else await name_parents(self, hold_id)

    monkeypatch.setattr(Wallet, "_voucher_parents", invent)

    async def scenario(bench):
        nonlocal is_false
        await bench.until(lambda: bench.entries)
        await bench.sleep(22)
        bench.world.network.part("square", "node")
        is_false = True
        await bench.sleep(60)
        bench.world.network.join("square", "node")

    bench = play(car("anna", 30), script=scenario)
    assert len(bench.exits) == 1
    (paid,) = bench.bills
    assert 0 < about(30).expected - paid <= about(20).expected


@pytest.mark.parametrize("tariff", [None, BY_THE_HOUR])
def test_a_car_whose_agent_is_dead_keeps_its_bay(tariff):
    """Nothing opens for nobody; the agent that comes back goes on with the stay and pays once."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=90)
        assert (bench.exits, bench.taken) == ([], ["bay-1"])
        assert bench.backend.status["without_agreement"] == 1
        bench.world.process("anna").start()

    bench = play(car("anna", 200, budget=20_000_000), script=scenario, tariff=tariff)
    bench.check()
    assert (len(bench.entries), len(bench.exits), bench.taken) == (1, 1, [])
    assert bench.exits[0] - bench.entries[0] == pytest.approx(200, abs=SOON_S)
    assert sum(bench.bills) == (about(200) if tariff is None else HOUR)


def test_a_restart_of_the_cars_agent_costs_no_second_entry_fee():
    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=20)
        bench.world.process("anna").start()

    by_the_second = {"kind": "time", "price": HOUR, "whole_stay": True}
    tariff = [by_the_second, {"kind": "flat", "price": HOUR // 10}]
    bench = play(car("anna", 100), script=scenario, tariff=tariff)
    bench.check()
    assert sum(bench.bills) - HOUR // 10 == about(100)


def test_an_agent_that_comes_back_late_pays_its_debt():
    """The booked time is over; the rest is overstay, and then the way out opens."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=180)
        assert bench.exits == []
        bench.world.process("anna").start()

    bench = play(car("anna", 100), script=scenario)
    bench.check()
    stood_s = bench.exits[0] - bench.entries[0]
    assert stood_s < 15 + 180 + 30
    assert sum(bench.bills) == about(100 + 2 * (stood_s - 100))


def test_whoever_overstays_beyond_its_hold_gets_out():
    """The hold covers a minute of overstay; what comes after is agreed on anew, on the same bay."""
    bench = play(car("anna", 30, overstay_s=200))
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (1, 1)
    assert bench.exits[0] - bench.entries[0] == pytest.approx(230, abs=SOON_S)
    assert len(bench.bills) > 1
    assert about(230).expected < sum(bench.bills) <= about(30 + 2 * 205).expected


@pytest.mark.parametrize("tariff", [None, BY_THE_HOUR])
@pytest.mark.parametrize("offline_s", [3, 60])
def test_the_car_park_restarts_with_cars_inside(tariff, offline_s):
    """Both stays go on: no barrier moves, no hour is billed twice, no time is free."""

    async def scenario(bench):
        await bench.until(lambda: len(bench.entries) == 2)
        await bench.sleep(20)
        await bench.site.crash()
        await bench.sleep(offline_s)
        bench.site.start()
        await bench.sleep(10)
        assert (len(bench.entries), len(bench.exits)) == (2, 0)
        assert bench.taken == ["bay-1", "bay-2"]

    bench = play(car("anna", 120), car("ben", 125), script=scenario, tariff=tariff)
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (2, 2)
    whole = [HOUR, HOUR] if tariff else [about(120), about(125)]
    assert sorted(bench.bills) == whole


def test_the_car_park_restarts_while_the_node_is_away():
    """It knows which vouchers count without asking: the way out opens, the money follows."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(20)
        await bench.world.ledger.crash()
        await bench.site.crash()
        await bench.sleep(3)
        bench.site.start()
        await bench.until(lambda: bench.exits, within_s=30)
        await bench.sleep(30)
        await bench.world.ledger.start()

    bench = play(car("anna", 30), script=scenario)
    bench.check()
    assert (len(bench.exits), bench.taken) == (1, [])
    assert sum(bench.bills) == about(bench.exits[0] - bench.entries[0])


def test_the_car_park_is_away_when_a_car_wants_out():
    """It is let out as soon as the agent is back, and pays for what it has booked."""

    async def scenario(bench):
        await bench.lose_agent("square", after_s=15, for_s=75)
        bench.site.start()
        await bench.until(lambda: bench.exits, within_s=10)

    bench = play(car("anna", 20), script=scenario)
    bench.check()
    assert bench.bills == [about(20)]


@pytest.mark.parametrize("restarts", [0, 1, 2])
def test_a_relay_that_comes_back_owes_a_pulse(restarts):
    """The car has paid before a barrier without power: it opens when that is back, also later."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        Relay.offline = {"exit"}
        await bench.sleep(40)
        for _ in range(restarts):
            await bench.site.crash()
            await bench.sleep(3)
            bench.site.start()
            await bench.sleep(10)
        assert (bench.exits, bench.taken) == ([], ["bay-1"])
        Relay.offline = set()
        await bench.until(lambda: bench.exits, within_s=SOON_S)

    bench = play(car("anna", 20), script=scenario)
    bench.check()
    assert (len(bench.exits), bench.taken) == (1, [])


def test_a_way_in_without_power_locks_nobody_in():
    """The car park starts again while its entry is away: who is inside pays and leaves."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(10)
        Relay.offline = {"entry"}
        await bench.site.crash()
        bench.site.start()
        await bench.until(lambda: bench.exits, within_s=30)

    bench = play(car("anna", 30), script=scenario)
    bench.check()
    assert bench.bills == [about(30)]


def test_the_broker_is_away_when_a_car_wants_out():
    """Car and car park know each other."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(10)
        for process in bench.world.processes:
            process.lose_broker()
        await bench.until(lambda: bench.exits, within_s=25)
        for process in bench.world.processes:
            process.find_broker()

    play(car("anna", 30), script=scenario).check()


def test_whoever_came_in_without_a_stay_pays_for_its_time():
    """It books a second when it leaves: no way in opens, and it pays since the books begin."""
    bench = play(car("anna", 1, after_s=100))
    bench.check()
    assert (bench.entries, len(bench.exits)) == ([], 1)
    assert sum(bench.bills) == about(bench.exits[0])


def test_a_step_of_its_own_buys_the_way_out():
    """Whoever knows of no stay says that it wants to leave."""
    bench = play(car("anna", 0, steps=[{"step": "leave", "budget": 9_000_000}]))
    bench.check()
    assert (bench.entries, len(bench.exits)) == ([], 1)
    assert sum(bench.bills) > 0


def test_a_car_that_has_just_paid_is_no_stranger():
    """It asks once more to leave while the exit is open: nothing more is due."""
    park = {"step": "park", "duration_s": 20, "budget": 9_000_000}
    bench = play(car("anna", 0, steps=[park, {"step": "leave", "budget": 9_000_000}]))
    bench.check()
    assert (len(bench.exits), bench.bills) == (1, [about(20)])


def test_two_cars_never_have_one_bay():
    """The bay of a car that is dead is sold to nobody, whatever else is taken."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=5, for_s=60)
        assert len(bench.entries) == 1
        bench.world.process("anna").start()

    bench = play(car("anna", 20), car("ben", 20, after_s=30), script=scenario, bays=1)
    bench.check()
    assert bench.entries[1] > bench.exits[0]


@pytest.mark.parametrize("passback", ["soft", "hard"])
def test_a_trip_account_of_its_own_does_not_lock_in(passback):
    """A car that pays from a fresh account each time is known by its stay, whatever the rule."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=10, for_s=50)
        bench.world.process("anna").start()

    bench = play(car("anna", 40, fresh_account=True), script=scenario, passback=passback)
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (1, 1)
    assert set(bench.backend.inside.report.values()) == {0}


def test_a_free_stay_ends_without_a_node():
    """The agent was dead, the node is away: nothing is due, so nothing has to be put on hold."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=60)
        await bench.world.ledger.crash()
        bench.world.process("anna").start()
        await bench.until(lambda: bench.exits, within_s=60)
        await bench.world.ledger.start()

    free = [{"kind": "time", "price": 0}]
    bench = play(car("anna", 20), script=scenario, tariff=free)
    bench.check()
    assert (len(bench.exits), bench.bills) == (1, [])


@pytest.mark.parametrize("restarts", [(), ("square",), ("square", "anna")])
def test_who_signs_for_a_debt_leaves_without_a_node(restarts):
    """Its agreement has ended, so it owes: it promises that in writing, leaves, and pays later."""

    def debt(bench):
        """What it owes: it had paid 14 seconds of twenty, and overstay is twice as dear."""
        overstay_s = bench.exits[0] - bench.entries[0] - 20
        return pytest.approx(HOUR * (6 + 2 * overstay_s) / 3_600, rel=0.05)

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=60)
        await bench.world.ledger.crash()
        bench.world.process("anna").start()
        await bench.until(lambda: bench.exits, within_s=60)
        assert (bench.taken, bench.backend.status["inside"]) == ([], 0)
        owed = bench.backend.status["promised"]
        assert owed == debt(bench)
        for name in restarts:
            await bench.world.process(name).crash()
        await bench.sleep(10)
        for name in restarts:
            bench.world.process(name).start()
        await bench.sleep(10)
        assert bench.backend.status["promised"] == owed
        await bench.world.ledger.start()

    bench = play(car("anna", 20), script=scenario)
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (1, 1)
    assert bench.backend.status["promised"] == 0
    assert bench.bills == [about(14), debt(bench)]


def test_the_bay_of_a_car_that_pays_later_is_free():
    """Another one parks there before the first has kept its promise; nobody has a bay twice."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=60)
        await bench.world.ledger.crash()
        bench.world.process("anna").start()
        await bench.until(lambda: bench.exits, within_s=60)
        await bench.world.process("anna").crash()
        await bench.world.ledger.start()
        await bench.until(lambda: len(bench.entries) == 2)
        await bench.sleep(10)
        assert bench.backend.status["promised"] > 0
        bench.world.process("anna").start()

    bench = play(car("anna", 20), car("ben", 30, after_s=140), script=scenario, bays=1)
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (2, 2)


def test_the_operator_lets_a_car_out():
    """Its agreement ends by itself, and it has paid for what it was."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(30)
        await ParkingByHand(bench.backend).pass_by_hand("exit", "bay-1")
        assert (len(bench.exits), bench.taken) == (1, [])

    bench = play(car("anna", 90), script=scenario)
    assert bench.cars_done
    assert (len(bench.exits), sum(bench.bills)) == (1, about(30))
