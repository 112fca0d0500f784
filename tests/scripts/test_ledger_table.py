"""`run.ledger` lists a run's transactions, and explains all balances."""

import re
import runpy
from collections import Counter

import pytest

import tangleway as tw
from ledger_core import TOKEN
from scenarios import reporting
from scenarios.simulation import play
from tests.support.depot import depot, van
from tests.support.included import simulated_scenarios
from tests.support.project import ROOT


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("name", list(simulated_scenarios({"one_charge", "earning", "no_show"})))
def test_ledger_table_rows_add_up_to_each_final_balance(name, monkeypatch):
    balances = Counter()

    def read_balances(world, *rest):
        for account in world.evidence.accounts:
            balances[account.agent] += account.balance
        balances["all"] = world.evidence.told.balances
        return reporting.picture_of_world(world, *rest)

    monkeypatch.setattr(play, "picture_of_world", read_balances)
    run = tw.simulate(name)

    explained, earlier = Counter(), set()
    for row in run.ledger:
        explained[row["payee"]] += round(row["amount"] * TOKEN)
        explained[row["payer"]] -= round(row["amount"] * TOKEN) + round(row["held"] * TOKEN)
        assert earlier.issuperset(row["parents"])
        earlier.add(row["id"])
    del explained[""]
    assert explained.total() == balances.pop("all")
    assert {agent: explained[agent] for agent in balances} == balances


def test_charge_appears_in_the_ledger_table_as_a_hold_and_its_settlement():
    scenario = depot(van("van", step={"energy_wh": "2 kWh", "leaves_s": "09:00"}))
    run = tw.simulate(scenario)
    assert "ledger" not in vars(run)

    genesis, *_, hold, settle = run.ledger

    assert (genesis["payer"], genesis["payee"], genesis["parents"]) == ("", "treasury", ())
    assert [(row["kind"], row["payer"], row["payee"], row["amount"]) for row in (hold, settle)] == [
        ("hold", "van", "depot", 0),
        ("settle", "van", "depot", 0.8),
    ]
    assert hold["held"] == -settle["held"] > 0.8
    assert hold["hold"] == settle["hold"] == hold["id"]
    assert settle["hour"] == pytest.approx(run.sales[0]["end_h"], abs=0.01)
    assert tw.simulate(scenario).ledger == run.ledger


@pytest.mark.heavy
def test_example_draws_the_tangle_and_its_tip_counts_match_the_whitepaper(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    names = runpy.run_path(str(ROOT / "examples/scenarios/tangle_graph.py"))

    ledger, weights = names["run"].ledger, names["weights"]
    assert weights[ledger[0]["id"]] == len(ledger)
    assert {each for each in weights if weights[each] == 1} == names["tips"]
    tips = re.findall(r"model: ([\d.]+) tips", capsys.readouterr().out)
    assert list(map(float, tips)) == pytest.approx([20, 100], rel=0.06)
    assert (tmp_path / "tangle_graph.png").exists()
