"""Verbs of `wallet` that ask a node: what they do there, and what they print."""

import asyncio
import json
import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import NoReturn, Self
from unittest.mock import patch

import pytest

from ledger_core import KeyPair, hold, record_ids, release
from tangleway.cli.command import run_command
from tangleway.cli.wallet import commands as wallet, node as wallet_node, secrets as wallet_secrets
from tangleway.cli.wallet.report import AccountMoney, entry_lines
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.networks.addresses import node_address
from tangleway.runtime import HeldMoney
from tangleway.settings import write_key
from tangleway.wallet import (
    AccountGroup,
    Seed,
    Teller,
    create_keystore,
    encode_address,
    write_secret,
)
from tangleway.wallet.sealing import Cost
from tests.support.patience import PATIENCE_S
from tests.support.wallet.published import WORDS
from tests.support.wallet.wallet_ledger import NETWORK, TREASURY, MemoryLedger

ACCOUNT_GROUP = AccountGroup(Seed.from_words(WORDS))
STRANGER = KeyPair.from_seed(bytes(32))
NODE = ("--node", "tcp://127.0.0.1:9", "--node-key", STRANGER.public_key.hex())

Output = pytest.CaptureFixture[str]


class MemoryClient(MemoryLedger):
    """The ledger in memory in place of the client that a verb opens. It has no validators."""

    policy = None

    def prove(self, key_pair):
        """This ledger is public."""

    async def checkpoint(self):
        return SimpleNamespace(quorum=0)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        return


@pytest.fixture
def ledger(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> MemoryClient:
    """Return the ledger that the verbs find; the usual wallet has 20 base units on it."""
    cheap = Cost(operations=1, memory_bytes=8192)
    monkeypatch.setattr(wallet, "create_keystore", partial(create_keystore, cost=cheap))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv(wallet_secrets.PASSWORD_VARIABLE, "correct horse battery")
    write_secret(tmp_path / "words", WORDS.encode())
    words = str(tmp_path / "words")
    assert run_command(["wallet", "restore", "--network", NETWORK, "--words-file", words]) == 0
    made = MemoryClient()
    made.pay(TREASURY, ACCOUNT_GROUP.main.public_key, 20)
    monkeypatch.setattr(wallet_node, "LedgerClient", lambda *_, **__: made)
    monkeypatch.setattr(wallet_node, "Teller", partial(Teller, now_us=made.clock.now_us))
    return made


def run(*arguments: str) -> int:
    """Run a verb of `wallet` at the node and return its exit code."""
    return run_command(["wallet", *arguments, *NODE])


def own(index: int) -> str:
    """Return the address of one of the wallet's accounts."""
    return encode_address(ACCOUNT_GROUP.account(index).public_key, network=NETWORK)


def test_send_prints_the_amount_id_and_position_of_the_payment(
    ledger: MemoryClient, capsys: Output
) -> None:
    capsys.readouterr()
    assert run("send", own(1), "0.000005") == 0
    lines = capsys.readouterr().out.splitlines()
    latest = ledger.all[-1]
    assert lines == [
        f"paid      0.000005 tokens to {own(1)}",
        f"id        {latest.id.hex()}",
        f"position  {latest.position}",
    ]
    assert ledger.ledger.balance(ACCOUNT_GROUP.account(1).public_key) == 5


def test_send_all_pays_the_whole_balance_and_then_reports_an_empty_account(
    ledger: MemoryClient, capsys: Output
) -> None:
    capsys.readouterr()
    assert run("send", own(1), "all", "--json") == 0
    facts = json.loads(capsys.readouterr().out)
    assert (facts["amount"], facts["from"], facts["to"]) == (20, own(0), own(1))
    assert run("send", own(1), "all") == 0
    assert capsys.readouterr().out == "the account is empty\n"


def test_show_prints_balances_and_marks_unused_accounts(
    ledger: MemoryClient, capsys: Output
) -> None:
    assert run("show", "--count", "2") == 0
    shown = capsys.readouterr().out
    assert "balance  0.00002 tokens\n" in shown
    assert "balance  0 tokens, not used yet\n" in shown


def test_money_on_hold_is_shown_beside_each_balance_until_it_is_released(ledger, capsys):
    held = ledger.sign(hold, ACCOUNT_GROUP.main, target=STRANGER.public_key, amount=20)
    ledger.apply(held.reshape(1))
    words = "0.00002 tokens on hold until 2027-01-15 08:01 UTC"
    for verb in (["show"], ["history"], ["send", own(1), "all"]):
        assert run(*verb) == 0
        assert words in capsys.readouterr().out
    assert run("send", own(1), "0.000001") == 4
    assert words in capsys.readouterr().err
    assert run("show", "--json") == 0
    [row] = json.loads(capsys.readouterr().out)["accounts"]
    assert (row["balance"], row["held"], row["held_until_us"]) == (0, 20, 1_800_000_060 * 10**6)

    released = ledger.sign(release, STRANGER, hold_id=record_ids(held).tobytes())
    ledger.apply(released.reshape(1))
    assert run("show") == 0
    assert "balance  0.00002 tokens\n" in capsys.readouterr().out


def test_history_lists_payments_in_tokens_as_text_and_in_base_units_as_json(
    ledger: MemoryClient, capsys: Output
) -> None:
    assert run("send", own(1), "0.000005") == 0
    capsys.readouterr()
    assert run("history") == 0
    head, first, second, _, last = capsys.readouterr().out.splitlines()
    assert head.split() == ["time", "(UTC)", "position", "tokens", "what", "id", "with"]
    assert first.split()[:5] == ["2027-01-15", "08:00:00", "1", "+0.00002", "received"]
    assert second.split()[2:] == ["2", "-0.000005", "paid", ledger.all[2].id.hex()[:16], own(1)]
    assert last == "balance: 0.000015 tokens"
    assert run("history", "--latest", "1", "--json") == 0
    facts = json.loads(capsys.readouterr().out)
    [entry] = facts["entries"]
    assert (entry["change"], entry["partner"], facts["balance"]) == (-5, own(1), 15)


def test_history_works_with_a_key_file_instead_of_a_wallet(
    ledger: MemoryClient, tmp_path: Path, capsys: Output
) -> None:
    key_file = tmp_path / "car.key"
    write_key(key_file, ACCOUNT_GROUP.main)
    capsys.readouterr()
    assert run("history", "--key-file", str(key_file), "--network", NETWORK, "--json") == 0
    facts = json.loads(capsys.readouterr().out)
    assert (facts["address"], facts["balance"]) == (own(0), 20)


async def test_empty_history_prints_no_payments_yet_instead_of_a_table() -> None:
    state = await MemoryLedger().account(STRANGER.public_key)
    lines = entry_lines([], AccountMoney(state, HeldMoney()), network=NETWORK)
    assert lines == ["No payments yet.", "", "balance: 0 tokens"]


@pytest.mark.parametrize("verb", [["send", own(1), "1"], ["show"], ["history"]])
def test_commands_fail_if_the_node_serves_another_network(
    ledger: MemoryClient, capsys: Output, verb: list[str]
) -> None:
    ledger.network = "city"
    capsys.readouterr()
    assert run(*verb) == 2
    out, err = capsys.readouterr()
    assert out == ""
    assert "the ledger of network city, not of commute" in err


def test_slow_node_causes_a_waiting_message(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(wallet_node, "SILENCE_S", 0)
    monkeypatch.setattr(wallet_node, "LedgerClient", lambda *_, **__: MemoryClient())
    said: list[str] = []
    is_reported = asyncio.Event()

    def remark(sentence: str) -> None:
        said.append(sentence)
        is_reported.set()

    async def wait(*_: object) -> None:
        await asyncio.wait_for(is_reported.wait(), PATIENCE_S)

    monkeypatch.setattr(wallet_node, "remark", remark)
    monkeypatch.setattr(wallet_node.Teller, "network_number", wait)  # the first question
    wallet_node.run_with_node(node_address(NODE[1], NODE[3]), NETWORK, wait)
    assert said == ["tangleway: waiting for the node at tcp://127.0.0.1:9 …"]


def test_interrupted_payment_says_that_it_can_be_repeated(
    ledger: MemoryClient, monkeypatch: pytest.MonkeyPatch, capsys: Output
) -> None:

    async def interrupted(*_: object) -> NoReturn:
        raise asyncio.CancelledError

    monkeypatch.setattr(ledger, "submit", interrupted)
    with pytest.raises(asyncio.CancelledError):
        run("send", own(1), "0.000005")
    assert "repeat this command, which pays nothing twice" in capsys.readouterr().err


def interrupt(ledger: MemoryClient, amount: str, *, is_accepted: bool) -> None:
    """Interrupt a payment after or before the node has got it."""
    submit = ledger.submit

    async def interrupted(records) -> NoReturn:
        if is_accepted:
            await submit(records)
        raise asyncio.CancelledError

    with patch.object(ledger, "submit", interrupted), pytest.raises(asyncio.CancelledError):
        run("send", own(1), amount)


def received(ledger: MemoryClient) -> int:
    return ledger.ledger.balance(ACCOUNT_GROUP.account(1).public_key)


@pytest.mark.parametrize("later_s", [0, 3_600])
@pytest.mark.parametrize("is_accepted", [True, False])
async def test_repeated_command_pays_once_and_only_the_next_one_pays_again(
    ledger: MemoryClient, capsys: Output, is_accepted: bool, later_s: int
) -> None:
    await asyncio.to_thread(interrupt, ledger, "0.000005", is_accepted=is_accepted)
    await ledger.clock.sleep(later_s)
    capsys.readouterr()

    assert await asyncio.to_thread(run, "send", own(1), "00.000005") == 0
    said = re.search(r"nothing new was paid.* on \d{4}-.* pays again", capsys.readouterr().err)
    assert (received(ledger), bool(said)) == (5, is_accepted)

    assert await asyncio.to_thread(run, "send", own(1), "0.000005") == 0
    assert (received(ledger), "nothing new" in capsys.readouterr().err) == (10, False)


def test_another_amount_is_no_repetition(ledger: MemoryClient) -> None:
    interrupt(ledger, "0.000005", is_accepted=True)
    assert run("send", own(1), "0.000003") == run("send", own(1), "0.000005") == 0
    assert received(ledger) == 8


def test_repeated_sweep_shows_its_first_payment(ledger: MemoryClient, capsys: Output) -> None:
    interrupt(ledger, "all", is_accepted=True)
    capsys.readouterr()
    assert run("send", own(1), "all", "--json") == 0
    assert json.loads(capsys.readouterr().out)["amount"] == received(ledger) == 20


def test_equal_commands_at_the_same_time_all_pay(ledger: MemoryClient, tmp_path: Path) -> None:
    def send(_: int) -> None:
        network = KnownNetwork(NETWORK, node_address(NODE[1], NODE[3]))
        payee = ACCOUNT_GROUP.account(1).public_key
        wallet.pay_and_report(
            network, ACCOUNT_GROUP.main, payee, amount="0.000005", no_wait=False, json=True
        )

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(send, range(3)))
    assert received(ledger) == 15
    assert not list(tmp_path.rglob("*.payment"))


def test_damaged_saved_payment_pays_nothing(
    ledger: MemoryClient, tmp_path: Path, capsys: Output
) -> None:
    interrupt(ledger, "0.000005", is_accepted=True)
    (file,) = tmp_path.rglob("*.payment")
    file.write_bytes(b"")
    assert (run("send", own(1), "0.000005"), received(ledger)) == (5, 5)
    assert f"{file} is damaged" in capsys.readouterr().err


def test_without_a_state_folder_a_command_pays_and_says_that_it_cannot_be_repeated(
    ledger: MemoryClient, tmp_path: Path, capsys: Output
) -> None:
    (tmp_path / "state").write_text("a file")
    interrupt(ledger, "0.000005", is_accepted=True)
    said = capsys.readouterr().err
    assert "a repetition of this command would pay again" in said
    assert "before you pay again" in said
