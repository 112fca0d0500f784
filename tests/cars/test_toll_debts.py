"""A gate's debts after restarts and restores, also at a node that prunes."""

from unittest.mock import patch

import pytest

from ledger_core import TOKEN, TanglewayError
from parking_agent.gates.toll_seller import TollGateSeller
from parking_agent.gates.uncollected_tolls import UncollectedTolls
from tangleway.runtime import DriverFaultedError, Wallet
from tests.cars.road import TOLL, trip
from tests.cars.toll_road import OFFLINE, TollSeller, backup_of, outage, restore
from tests.support.node.pruned_history import pruning_node
from tests.support.town.memory_ledger import NETWORK
from tests.support.town.town import key_of
from tests.visits.virtual_time import MINUTE, wait

pytestmark = pytest.mark.heavy

KEPT_S = 5 * MINUTE
"""How long the node keeps its records."""


async def transfer(road, payee, amount, *, digest=0):
    """Pay from the car's second device."""
    wallet = Wallet(key_of("anna"), road.town.ledger, clock=road.clock, network_number=NETWORK)
    until_us = road.clock.now_us() + 10**7
    await wallet.pay(
        key_of(payee).public_key,
        round(amount * TOKEN),
        digest=digest.to_bytes(32),
        deadline_us=until_us,
    )


async def listed(road):
    tolls = (await UncollectedTolls.load(road.town.journals["bridge"])).for_staff()
    return [(each["state"], each["amount"] / TOKEN) for each in tolls]


async def debtor(road, debts):
    """Return a gate, a car that owes it some tolls, and a backup from when they were trusted."""
    gate = await TollSeller(road, "bridge", offline=OFFLINE, listen="tcp://bridge:7410").start()
    car = await road.car(plate="")
    for _ in range(debts):
        await car.agent.toll("bridge")
    for _ in range(debts):  # These use the sequence numbers with which the car signs next.
        await transfer(road, "shop", 1)
    async with outage(road.town):
        for _ in range(debts):
            await car.agent.toll("bridge")
        backup = backup_of(road, "bridge")
    await wait(45)
    assert await listed(road) == [("owed", TOLL)] * debts
    return gate, car, backup


async def restart(gate):
    await gate.stop()
    await gate.start()
    await wait(5)


async def next_toll(car):
    return (await car.agent.toll("bridge")).paid


@trip
@pytest.mark.parametrize(("digest", "after_s", "left"), [(0, 0, 4), (1, 20, 4), (1, 0, 3)])
async def test_transfer_clears_debts_only_up_to_its_amount_and_only_once(
    road, digest, after_s, left
):
    """Only just before a restart, and with a digest, does it look like a toll that was lost."""
    gate, _, _ = await debtor(road, 4)
    await transfer(road, "bridge", TOLL + 0.01, digest=digest)
    await wait(after_s)
    with patch(
        "parking_agent.gates.debt_check.DebtCheck._save_checkpoint"
    ):  # as in repeated crashes
        for _ in range(2):
            await restart(gate)
            assert await listed(road) == [("owed", TOLL)] * left


@trip
@pytest.mark.parametrize("is_refunded", [False, True])
async def test_gate_restored_from_a_backup_recognises_later_debt_repayments_unless_refunded(
    road, is_refunded
):
    gate, car, _ = await debtor(road, 2)
    backup = backup_of(road, "bridge")
    if is_refunded:
        jammed = patch.object(
            TollGateSeller, "deliver", side_effect=DriverFaultedError("it is stuck")
        )
        with jammed, pytest.raises(TanglewayError, match="did not open"):
            await car.agent.toll("bridge")
        await wait(5)
    else:
        assert await next_toll(car) == 3 * TOLL
    await restore(gate, backup)
    assert await listed(road) == [("owed", TOLL)] * 2 * is_refunded


@trip
@pytest.mark.parametrize("copied", ["trusted", "owed"])
@pytest.mark.parametrize(("age_s", "on_list"), [(0, []), (2 * KEPT_S, [("unclear", TOLL)])])
async def test_restored_gate_does_not_claim_a_debt_whose_repayment_the_ledger_may_have_pruned(
    road, copied, age_s, on_list
):
    async with pruning_node(road.town, road.folder / "node") as prune:
        gate, car, backup = await debtor(road, 1)
        backup = backup if copied == "trusted" else backup_of(road, "bridge")
        await wait(2 * KEPT_S)
        assert await next_toll(car) == 2 * TOLL
        await wait(age_s)
        assert await prune(age_s=KEPT_S)

        await restore(gate, backup)
        await wait(5)
        assert (await next_toll(car), await listed(road)) == (TOLL, on_list)
        await restart(gate)
        assert (await next_toll(car), await listed(road)) == (TOLL, on_list)


@trip
@pytest.mark.parametrize("pays_while", ["running", "stopped"])
async def test_restarted_gate_still_collects_a_debt_older_than_the_pruned_ledgers_history(
    road, pays_while
):
    async with pruning_node(road.town, road.folder / "node") as prune:
        gate, car, _ = await debtor(road, 1)
        other = await road.car("ben", plate="")
        if pays_while == "stopped":
            await gate.stop()
        await transfer(road, "shop", 1)
        await wait(2 * KEPT_S)
        assert await prune(age_s=KEPT_S) == len(road.town.ledger.records)
        if pays_while == "running":
            await next_toll(other)

        await restart(gate)
        assert (await next_toll(car), await listed(road)) == (2 * TOLL, [])
