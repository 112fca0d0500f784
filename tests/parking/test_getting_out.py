"""Who has paid gets out, whatever is away; who has not keeps its bay, and can buy its way out."""

import pytest

from parking_agent.parking_by_hand import ParkingByHand
from tangleway.runtime import Wallet
from tangleway.runtime.sessions.seller.sale import SellerSession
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


def test_car_enters_leaves_and_pays_once_for_its_time():
    bench = play(car("anna", 60))
    bench.check()
    assert (len(bench.entries), len(bench.exits), bench.taken) == (1, 1, [])
    assert bench.exits[0] - bench.entries[0] == pytest.approx(60, abs=SOON_S)
    assert bench.bills == [about(60)]


@pytest.mark.parametrize("offline_s", [40, 150])
def test_car_leaves_at_once_while_the_node_is_offline_and_is_billed_later(offline_s):
    """Its vouchers cover the whole bill."""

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
def test_car_gets_out_although_its_last_payment_reaches_the_car_park_too_late(
    monkeypatch, is_node_online
):
    """It pays the rest separately. The car park loses a slice only if the node is offline."""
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
def test_exit_opens_for_a_last_voucher_that_the_car_park_cannot_verify_offline(
    monkeypatch, parked_s
):
    """The voucher names parents that only the car has seen. It is settled later."""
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


def test_invalid_last_voucher_costs_the_car_park_at_most_one_billing_interval(monkeypatch):
    """The ledger refuses it once it is reachable, and the previous voucher is settled."""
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
def test_car_whose_agent_has_crashed_keeps_its_bay(tariff):
    """The exit stays closed. The restarted agent continues the session and pays once."""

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


def test_agent_that_restarts_after_its_booked_time_pays_the_overstay_and_leaves():

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=15, for_s=180)
        assert bench.exits == []
        bench.world.process("anna").start()

    bench = play(car("anna", 100), script=scenario)
    bench.check()
    stood_s = bench.exits[0] - bench.entries[0]
    assert stood_s < 15 + 180 + 30
    assert sum(bench.bills) == about(100 + 2 * (stood_s - 100))


def test_car_that_overstays_beyond_its_hold_pays_the_rest_and_leaves():
    """The hold covers a minute of overstay. The rest needs a new agreement for the same bay."""
    bench = play(car("anna", 30, overstay_s=200))
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (1, 1)
    assert bench.exits[0] - bench.entries[0] == pytest.approx(230, abs=SOON_S)
    assert len(bench.bills) > 1
    assert about(230).expected < sum(bench.bills) <= about(30 + 2 * 205).expected


@pytest.mark.parametrize("tariff", [None, BY_THE_HOUR])
@pytest.mark.parametrize("offline_s", [3, 60])
def test_parking_sessions_continue_after_the_car_park_restarts(tariff, offline_s):
    """No barrier moves, no hour is billed twice, and no time is free."""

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


def test_car_leaves_and_pays_although_car_park_restarts_while_the_node_is_offline():
    """The car park knows from its journal which vouchers are valid."""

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


def test_car_waiting_for_an_offline_car_park_leaves_later_and_pays_only_its_booking():

    async def scenario(bench):
        await bench.lose_agent("square", after_s=15, for_s=75)
        bench.site.start()
        await bench.until(lambda: bench.exits, within_s=10)

    bench = play(car("anna", 20), script=scenario)
    bench.check()
    assert bench.bills == [about(20)]


@pytest.mark.parametrize("restarts", [0, 1, 2])
def test_exit_opens_for_a_paid_car_when_its_relay_is_back_online(restarts):
    """This also holds if the car park restarts in the meantime."""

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


def test_cars_can_leave_after_a_restart_while_the_entry_barrier_is_offline():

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


def test_car_can_leave_while_the_mqtt_broker_is_offline():
    """The car and the car park already have a direct connection."""

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(10)
        for process in bench.world.processes:
            process.lose_broker()
        await bench.until(lambda: bench.exits, within_s=25)
        for process in bench.world.processes:
            process.find_broker()

    play(car("anna", 30), script=scenario).check()


def test_car_with_no_recorded_entry_pays_for_the_time_since_the_car_park_started():
    """It books one second in order to leave, and the entry stays closed."""
    bench = play(car("anna", 1, after_s=100))
    bench.check()
    assert (bench.entries, len(bench.exits)) == ([], 1)
    assert sum(bench.bills) == about(bench.exits[0])


def test_car_with_no_recorded_entry_can_pay_and_leave_without_booking_any_time():
    bench = play(car("anna", 0, steps=[{"step": "leave", "budget": 9_000_000}]))
    bench.check()
    assert (bench.entries, len(bench.exits)) == ([], 1)
    assert sum(bench.bills) > 0


def test_car_that_has_just_paid_is_not_billed_again_for_a_second_exit_request():
    park = {"step": "park", "duration_s": 20, "budget": 9_000_000}
    bench = play(car("anna", 0, steps=[park, {"step": "leave", "budget": 9_000_000}]))
    bench.check()
    assert (len(bench.exits), bench.bills) == (1, [about(20)])


def test_bay_of_a_car_whose_agent_has_crashed_is_not_sold_to_another_car():

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=5, for_s=60)
        assert len(bench.entries) == 1
        bench.world.process("anna").start()

    bench = play(car("anna", 20), car("ben", 20, after_s=30), script=scenario, bays=1)
    bench.check()
    assert bench.entries[1] > bench.exits[0]


@pytest.mark.parametrize("passback", ["soft", "hard"])
def test_car_with_a_fresh_account_for_each_purchase_can_leave_despite_anti_passback(passback):
    """The car park recognises it by its session ID."""

    async def scenario(bench):
        await bench.lose_agent("anna", after_s=10, for_s=50)
        bench.world.process("anna").start()

    bench = play(car("anna", 40, fresh_account=True), script=scenario, passback=passback)
    bench.check()
    assert (len(bench.entries), len(bench.exits)) == (1, 1)
    assert set(bench.backend.inside.report.values()) == {0}


def test_free_parking_session_ends_while_the_node_is_offline():
    """Nothing is due, so no hold is needed."""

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
def test_car_that_signs_a_promise_to_pay_leaves_while_the_node_is_offline(restarts):
    """Its agreement has ended, so it has a debt, which it pays when the node is back."""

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


def test_bay_of_a_car_that_left_on_a_promise_to_pay_is_resold_before_it_has_paid():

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


def test_car_let_out_by_staff_pays_only_for_the_time_it_parked():

    async def scenario(bench):
        await bench.until(lambda: bench.entries)
        await bench.sleep(30)
        await ParkingByHand(bench.backend).pass_by_hand("exit", "bay-1")
        assert (len(bench.exits), bench.taken) == (1, [])

    bench = play(car("anna", 90), script=scenario)
    assert bench.cars_done
    assert (len(bench.exits), sum(bench.bills)) == (1, about(30))
