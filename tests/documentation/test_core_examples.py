"""The examples of the core do what their pages say."""

import re
import runpy

from ledger_core.validator import JUDGING
from tests.support.project import ROOT

ONE_CHARGE = ROOT / "examples/one_charge/one_charge.py"


def test_architecture_page_shows_the_actual_output_of_the_one_charge_example(capsys):
    script = runpy.run_path(str(ONE_CHARGE))
    page = (ROOT / "docs/concepts/architecture.md").read_text("utf-8")
    assert f"one_charge.py\n{capsys.readouterr().out}```" in page
    assert script["car"].ended
    assert script["charger"].ended


def test_documented_steps_to_add_a_counter_offer_to_the_example_work(capsys):
    source = ONE_CHARGE.read_text("utf-8")
    for usual, further in (
        ("car.accept(now())", 'if car.memory.counters else car.counter(per_kwh("0.35"), now())'),
        ("per_kwh(LIST_PRICE)", "if command.counter is None else command.counter.tariff"),
    ):
        source = source.replace(usual, f"{usual} {further}")
    exec(source, {})
    assert capsys.readouterr().out.endswith("600 Wh cost 0.21 tokens\n")


def test_ledger_example_prints_payments_rejections_and_an_inclusion_proof(capsys, monkeypatch):
    monkeypatch.setattr(JUDGING, "is_automatic", False)  # Other tests share this process.
    runpy.run_path(str(ROOT / "examples/ledger/payments.py"))
    printed = " ".join(capsys.readouterr().out.split())
    assert "double spend SEQUENCE_USED Alice 40, Bob 60, Carol 0" in printed
    assert "earlier voucher HOLD_CLOSED Alice 36.5, Bob 60, Carol 3.5" in printed
    assert printed.endswith("15 hashes prove that the transfer is among 30,004 transactions")


def test_the_code_of_the_ledger_guide_runs():
    page = (ROOT / "docs/concepts/ledger-core.md").read_text("utf-8")
    names = {}
    exec("".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL)), names)
    assert names["ledger"].size == 4
