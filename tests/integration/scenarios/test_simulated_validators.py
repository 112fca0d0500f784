"""Validators in simulated worlds: they crash at any instant, and never sign two trees."""

import sys
from collections import Counter
from contextlib import nullcontext
from itertools import cycle
from subprocess import run
from unittest.mock import AsyncMock

import msgspec
import numpy as np
import numpy.typing as npt
import pytest

from ledger_core import Bytes, EngineError
from ledger_core.engines.compiled_code import find_folder, name_to_numba
from ledger_core.engines.lanes import open_lanes
from ledger_core.signatures import VERIFYING, Verify, verify_by_sodium
from scenarios import find_scenario, load_scenario
from scenarios.schema.document import Must, Scenario, TroubleTable
from scenarios.simulation import simulate
from scenarios.simulation.client import NODE
from scenarios.simulation.injected_bugs import Plant
from scenarios.simulation.trouble import Trouble
from scenarios.simulation.world import World
from tangleway.runtime.journal.receipt_notes import RECEIPT_NOTE, ReceiptNote, ReceiptState
from tangleway.runtime.sessions.settlement.ledger_receipts import LONGEST_PAUSE_S
from tangleway.runtime.sessions.settlement.payment_collector import PaymentCollector
from tests.integration.scenarios.simulated_failures import failures
from tests.integration.scenarios.town_without_till import town_without_till
from tests.support.shares import slow_after

TROUBLE = TroubleTable(
    over_s=1_200,
    validator_crashes=12,
    validator_cuts=4,
    node_crashes=1,
    storms=3,
)
"""Much trouble for three operators, most of it while they are at work."""

YESTERDAY = TroubleTable(over_s=1_200, clock_steps=2, old_copies=3)
"""What machines bring along that were off, or restored."""

HOLDS_END_S = 200.0
"""By then every hold of the town has ended. [virtual s]"""


@pytest.fixture(scope="module")
def town() -> Scenario:
    """Give the demo's town, with the operators of the mixed city."""
    city = load_scenario(find_scenario("mixed_faults"))
    return msgspec.structs.replace(
        town_without_till(),
        validator=city.validator,
        policy=city.policy,
        trouble=TROUBLE,
        time_limit_s=900.0,
        must=Must(),
    )


def test_four_validator_scenario_survives_a_killed_and_a_lying_validator() -> None:
    """The simulation gets the same result as the live run."""
    outcome = simulate(load_scenario(find_scenario("four_operators")), 21)
    assert not failures(outcome), "\n".join(outcome.told)
    details = {each.name: each.detail for each in outcome.findings}
    assert "charge-point-operator restarted and caught up" in details["validators_caught_up"]
    assert "false signatures by toll-operator refused" in details["lies_are_refused"]
    assert "not tested" not in details["finality_went_on"] + details["lies_are_refused"]


def test_scenario_passes_when_two_signature_verifiers_are_used_alternately(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Node and validators verify by turns in lanes and with libsodium, and sign the same trees."""
    run([sys.executable, "-m", "ledger_core.engines.compiled_code"], check=False)
    try:
        name_to_numba(find_folder())
        lanes = open_lanes(on_disagreement=pytest.fail, recheck_every=8, table_bytes=4 << 20)
    except EngineError as error:
        pytest.skip(str(error))
    engines, verified = cycle([lanes.verify, verify_by_sodium]), Counter[Verify]()

    def verify(*batch: Bytes) -> npt.NDArray[np.bool_]:
        engine = next(engines)
        verified[engine] += len(batch[0])
        return engine(*batch)

    monkeypatch.setattr("scenarios.simulation.play.remembered_signatures", nullcontext)
    monkeypatch.setattr(VERIFYING, "batch", verify)
    outcome = simulate(load_scenario(find_scenario("four_operators")), 21)
    assert not failures(outcome), "\n".join(outcome.told)
    assert min(verified[lanes.verify], verified[verify_by_sodium]) > 50


def test_validators_false_signature_is_refused_even_if_it_comes_after_the_last_sale() -> None:
    """The scenario waits for the lying validator."""
    scenario = load_scenario(find_scenario("one_charge"))
    city = load_scenario(find_scenario("four_operators"))
    late = [
        msgspec.structs.replace(each, lies_from_s=3_000.0) if each.lies else each
        for each in city.validator
    ]
    operated = msgspec.structs.replace(scenario, validator=tuple(late), policy=city.policy)
    outcome = simulate(operated, scenario.seed)
    assert not failures(outcome), "\n".join(outcome.told)
    details = {each.name: each.detail for each in outcome.findings}
    assert "false signatures by toll-operator refused" in details["lies_are_refused"]


@pytest.mark.parametrize("seed", slow_after(1, [1, 2, 3]))
def test_validators_never_sign_conflicting_ledger_histories_despite_crashes(
    town: Scenario, seed: int
) -> None:
    """Whenever they crash: one tree for each size, nothing forgotten, and all is final at last."""
    outcome = simulate(town, seed)
    assert not failures(outcome), "\n".join(outcome.told)
    assert sum(" crash " in line for line in outcome.told) == 13


@pytest.mark.parametrize("seed", slow_after(1, [7, 8, 11]))
def test_clocks_off_by_days_and_rolled_back_disks_violate_no_invariant(
    town: Scenario, seed: int
) -> None:
    """The node's disk is rolled back together with most others."""
    outcome = simulate(msgspec.structs.replace(town, trouble=YESTERDAY), seed)
    assert not failures(outcome), "\n".join(outcome.told)


@pytest.mark.parametrize(
    ("parents", "at_s"), slow_after(1, [("final", 9.0), ("final", 17.0), ("any", 17.0)])
)
def test_losing_transactions_that_no_validator_has_signed_costs_sellers_nothing(
    town: Scenario, monkeypatch: pytest.MonkeyPatch, parents: str, at_s: float
) -> None:
    """All validators are cut off, and 20 s are lost with a disk: cars pay when they start again.

    Only if the node offers any parents and sellers keep no holds, as in earlier releases, must some
    payments be signed again. After the earlier loss, a car park settles before the car has
    submitted its hold again.
    """
    if parents == "any":
        monkeypatch.setattr("tangleway.node.server.node.FinalTips", lambda state, _: state.tips)
        monkeypatch.setattr(PaymentCollector, "_keep_hold_record", AsyncMock())
    cuts = [Trouble(at_s=at_s, kind="cut", whom=each.name, lasts_s=24.0) for each in town.validator]
    lost = Trouble(at_s=at_s + 0.05, kind="old copy", whom=NODE, lasts_s=2.0)
    monkeypatch.setattr("scenarios.simulation.play._all_troubles", lambda _: [*cuts, lost])
    until_done, found = World.until_done, list[ReceiptNote]()

    async def until_paid(world: World, limit_s: float, *_) -> bool:
        assert await until_done(world, limit_s)
        clock = world.new_clock()
        await clock.sleep(HOLDS_END_S)
        for each in world.vehicles:
            each.start()
        await clock.sleep(LONGEST_PAUSE_S)
        for seller in world.sellers:
            notes = (await seller.journal.notes(RECEIPT_NOTE)).values()
            found.extend(msgspec.json.decode(each, type=ReceiptNote) for each in notes)
        return await until_done(world, limit_s)

    monkeypatch.setattr(World, "until_done", until_paid)
    outcome = simulate(msgspec.structs.replace(town, trouble=TroubleTable()), 8)
    assert not failures(outcome), "\n".join(outcome.told)
    states = {each.state for each in found}
    assert states == {ReceiptState.KEPT} | ({ReceiptState.GONE} if parents == "any" else set())
    assert all("so it was repeated" in each.reason for each in found if each.reason)


def test_invariant_checks_detect_a_node_that_trusts_an_outdated_copy(town: Scenario) -> None:
    """A history is lost that its validators have signed, with payments that were final."""
    scenario = msgspec.structs.replace(town, trouble=YESTERDAY)
    outcome = simulate(scenario, 7, plant=Plant(believes_copies=True))
    found = {each.name for each in outcome.findings if not each.ok}
    assert {"final_is_true", "signed_is_true", "no_verdict_missing"} <= found


def test_invariant_checks_detect_a_validator_that_sends_signatures_before_syncing(
    town: Scenario,
) -> None:
    """Its disk reports "synced" too early, so it forgets what it has signed."""
    plant = Plant(signs_before_sync=True)
    found = [failures(simulate(town, seed, plant=plant)) for seed in (1, 2)]
    assert any(line.startswith("signatures_kept") for lines in found for line in lines)


def test_dishonest_node_causes_delays_but_no_loss_of_money() -> None:
    """It is silent, late, out of order, or shows one validator another history."""
    scenario = load_scenario(find_scenario("false_node"))
    outcome = simulate(scenario, scenario.seed)
    assert not failures(outcome), "\n".join(outcome.told)
    details = {each.name: each.detail for each in outcome.findings}
    assert "false signatures by node refused" in details["lies_are_refused"]


def test_invariant_checks_detect_a_validator_that_signs_without_verifying() -> None:
    """It signs the fork that it was shown."""
    scenario = load_scenario(find_scenario("false_node"))
    forks = tuple(fault for fault in scenario.fault if fault.node == "forks")
    short = msgspec.structs.replace(
        scenario, fault=forks, vehicle=scenario.vehicle[:1], must=Must()
    )
    outcome = simulate(short, scenario.seed, plant=Plant(signs_unseen=True))
    found = {each.name for each in outcome.findings if not each.ok}
    assert {"one_tree_signed", "signed_is_true", "lies_are_refused"} <= found
