"""A treasurer's slips, and names whose keys are replaced while the node prunes."""

import csv
import io
import re
import shlex
import signal
import sqlite3
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import openpyxl
import pytest

from ledger_core import KeyPair
from tangleway.operations.networks.account_names import AccountNames
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.running_command import run_here

EURO = 1_000_000


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        owners.found()
        yield owners


def attempt(line):
    return run_here(*shlex.split(line))


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_large_top_ups_need_confirmation_and_each_top_up_is_listed(town, monkeypatch):
    town.type("ledger card street 20 -o ben.toml --name Ben")
    refused = attempt("ledger credit street Ben all")
    assert (refused.returncode, "whole treasury" in refused.stderr) == (2, True)
    for words, typed, code, is_asked in (
        ("15000", "\n", 4, True),
        ("15000", "", 4, True),
        ("1000", "", 0, False),
        ("1000.01", "y\n", 0, True),
        ("2000 --yes", "", 0, False),
    ):
        with monkeypatch.context() as patch:
            patch.setattr("tangleway.cli.ledger.credit.sys", SimpleNamespace(stdin=Terminal(typed)))
            done = attempt(f"ledger credit street Ben {words}")
        assert (done.returncode, "[y/N]" in done.stderr) == (code, is_asked)
    reference = town.facts("ledger credit street Ben 3000")["id"][:12]

    table = town.type("ledger statement street --top-ups --format csv")
    amounts = [each["amount"] for each in csv.DictReader(table.splitlines())]
    assert amounts == ["20.00", "1000.00", "1000.01", "2000.00", "3000.00"]
    assert re.search(f"Ben .* {reference}", town.type("ledger statement street --top-ups"))


def test_top_up_by_account_name_never_goes_to_a_replaced_key(town):
    def address(gate):
        return town.facts(f"wallet address --key-file {gate}/toll.key --network street")["address"]

    town.stop("street")
    for file in Path("street").rglob("*.toml"):
        file.write_text(re.sub(r"snapshot_every = \d+", "snapshot_every = 4", file.read_text()))
    town.type("ledger run street &")
    town.type("ledger card street 20 -o anna.toml --name Anna")
    town.type("ledger card street 20 -o cleo.toml --name Cleo")
    town.type("ledger cash-out cleo.toml all")
    town.type("toll --name early --price 1 --join street/invitation.toml &")
    town.stop("early")
    town.type(f"ledger name street {address('early')} early")
    town.type("ledger credit street early 5")
    town.type("key site early/toll.toml")
    with closing(sqlite3.connect("street/names.db")) as names:  # as version 0.4.0 wrote it
        names.execute("DROP TABLE key_check")
    town.type("ledger credit street Anna 1")
    town.type("ledger cash-out anna.toml 1")
    town.type("ledger card street 20 -o ben.toml --name Ben")
    town.type("ledger cash-out ben.toml all")
    for gate in ("seen", "unseen"):
        town.type("ledger statement street")
        town.type(f"toll --name {gate} --price 1 --join street/invitation.toml &")
        town.stop(gate)
        town.type(f"ledger name street {address(gate)} {gate}")
        old = town.facts(f"ledger credit street {gate} 5")["to"]
        town.type(f"key site {gate}/toll.toml")
    town.type("ledger cash-out unseen 1")
    for _ in range(8):
        town.type(f"ledger credit street {old} 1")
    town.stop("street")
    town.type("ledger prune street/node/data")
    town.type("ledger run street &")

    for gate in ("early", "seen"):
        assert town.facts(f"ledger credit street {gate} 7")["to"] == address(gate)
    for card in ("Anna", "Ben", "Cleo"):
        assert town.facts(f"ledger credit street {card} 7")["amount"] == 7 * EURO
    refused = attempt("ledger credit street unseen 7")
    assert (refused.returncode, refused.stdout) == (4, "")
    for command in re.search("run (.*) and (.*), then", refused.stderr).groups():
        town.type(command.replace("ADDRESS", address("unseen")))
    assert town.facts("ledger credit street unseen 7")["to"] == address("unseen")


def test_top_up_takes_a_sellers_name_from_the_statement_unless_two_have_it(town, monkeypatch):
    town.type("ledger card street 20 -o anna.toml --name Anna")
    town.type("toll --name bridge --price 1 --join street/invitation.toml &")
    town.type("buy bridge --yes --card anna.toml")
    assert "bridge" in town.type("ledger statement street")

    done = attempt("ledger credit street Bridge 2")
    assert (done.returncode, "has chosen in its advert" in done.stderr) == (0, True)
    with monkeypatch.context() as patch:
        patch.setattr("tangleway.cli.ledger.credit.sys", SimpleNamespace(stdin=Terminal("n\n")))
        assert attempt("ledger credit street bridge 2").returncode == 4
    AccountNames(Path("street")).add_advertised({KeyPair.generate().public_key: "bridge"})
    done = attempt("ledger credit street bridge 2")
    assert (done.returncode, "2 sellers have advertised" in done.stderr) == (2, True)

    rows = town.facts("ledger statement street")["accounts"]
    assert sum(each["credit"] for each in rows if each["name"] == "bridge") == 2 * EURO


def test_top_up_never_goes_to_an_advert_that_resembles_a_known_name_or_seller(town):
    def refusal(line):
        done = attempt(line)
        assert done.returncode == 2, done.stdout
        return done.stderr

    town.type('ledger card street 20 -o anna.toml --name "Anna Berg"')
    town.type("toll --name bridge --price 1 --join street/invitation.toml &")
    wait_for(lambda: "bridge" in run_here("buy", "--card", "anna.toml").stdout, "its advert")
    # The real gate has sold nothing yet, so a statement has saved only the others' names.
    others = {KeyPair.generate().public_key: name for name in ("anna", "Anna Burg", "bridge")}
    AccountNames(Path("street")).add_advertised(others)

    assert "did you mean 'Anna Berg'?" in refusal("ledger credit street Anna 2 --yes")
    assert "did you mean 'Anna Berg'?" in refusal('ledger credit street "Anna Burg" 2 --yes')
    assert "another seller advertises" in refusal("ledger credit street bridge 2 --yes")
    assert "only from an advert" in refusal("ledger name street bridge Bridge")
    assert town.facts("ledger supply street")["handed_out"] == 20 * EURO


def test_after_ctrl_c_each_payment_is_named_with_a_command_that_looks_it_up(tmp_path, monkeypatch):
    def balance(card):
        return town.facts(f"wallet show --card {card}")["balance"]

    def interrupt(line, is_sent):
        with Path("errors.log").open("w") as errors:
            words = [forked_process.COMMAND, *shlex.split(line)]
            process = forked_process.start(words, stdout=errors, stderr=errors)
        wait_for(is_sent, line)
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE_S) in {130, 3}, "3 if a slow machine has let it time out"
        said = Path("errors.log").read_text()
        assert ("keep ben.toml" in said) == ("ben.toml" in line)
        return re.search(r"ask (tangleway wallet check .*)", said)[1]

    with owners_in(tmp_path, monkeypatch) as town:
        town.found("city")
        town.type("ledger card street 20 -o anna.toml --name Anna")
        town.stop("city")
        checks = [
            interrupt("ledger credit street Anna 7", lambda: balance("anna.toml") == 27 * EURO),
            interrupt("ledger cash-out anna.toml 2", lambda: balance("anna.toml") == 25 * EURO),
            interrupt(
                "ledger card street 5 -o ben.toml",
                lambda: Path("ben.toml").exists() and balance("ben.toml"),
            ),
        ]
        town.type("validator --name city --join street/invitation.toml &")
        answers = [town.type(each) for each in checks]
    assert answers == ["the payment is final\n"] * 3, "only its parties see the sum"


def test_commands_that_have_ended_with_exit_code_3_pay_once_if_repeated(tmp_path, monkeypatch):
    lines = (
        "ledger credit street Ben 15",
        "ledger cash-out anna.toml 12",  # The rest is too little for a second one.
        "ledger card street 5 -o carl.toml --name Carl",
    )
    with owners_in(tmp_path, monkeypatch) as town:
        town.found("city")
        town.type("ledger card street 20 -o anna.toml --name Anna")
        town.type("ledger card street 20 -o ben.toml --name Ben")
        town.stop("city")
        with monkeypatch.context() as patch:
            patch.setattr("tangleway.cli.wallet.finality.FINAL_TIMEOUT_S", 0.1)
            assert [attempt(each).returncode for each in lines * 2] == [3] * 6
        town.type("validator --name city --join street/invitation.toml &")
        for done in map(attempt, lines):
            assert (done.returncode, "nothing new was paid" in done.stderr) == (0, True), done

        def balances():
            cards = ("anna", "ben", "carl")
            return [town.facts(f"wallet show --card {it}.toml")["balance"] // EURO for it in cards]

        assert balances() == [8, 35, 5]
        assert [attempt(each).returncode for each in lines] == [0, 4, 2]
        assert balances() == [8, 50, 5]


def due(town, options=""):
    return {
        it["reference"]: it["amount"]
        for it in town.facts(f"ledger statement street {options}")["due"]
    }


def cash_out(town, amount):
    return town.facts(f"ledger cash-out ben.toml {amount}")["cash_outs"][0]["reference"]


def test_cash_out_is_due_in_every_statement_until_it_is_recorded_as_paid_once(town):
    town.type("ledger card street 20 -o ben.toml --name Ben")
    first, second = cash_out(town, 3), cash_out(town, 4)
    assert due(town) == due(town, "--month 2099-01") == {first: 3 * EURO, second: 4 * EURO}

    said = town.type(f"ledger paid street {first.upper()} --on 2024-03-01 --note 'by SEPA'")
    assert "still due: 4.00 €" in said
    for words, code in (
        (f"{second} {first}", 4),
        (f"{second} 0123456789ab", 2),
        (f"{second} --undo", 4),
        (f"{second} --on 2999-01-01", 2),
        ("", 2),
    ):
        assert attempt(f"ledger paid street {words}").returncode == code, words
    assert due(town) == {second: 4 * EURO}
    listed = rf"Ben .* {first} +2024-03-01 +by SEPA\n\nstill due to.*\nBen .* 4\.00 +{second}\n"
    assert re.search(listed, town.type("ledger statement street"))
    town.type("ledger statement street -o month.xlsx")
    book = openpyxl.load_workbook("month.xlsx")
    assert [row[3] for row in book["still due"].values] == ["reference", second]

    town.type(f"ledger paid street {first} --undo")
    town.type("ledger paid street --until 2024-03-01")
    assert due(town).keys() == {first, second}
    assert "no cash-out is due" in town.type("ledger paid street --until 2999-01-01")
