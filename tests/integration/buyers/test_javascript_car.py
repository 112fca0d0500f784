"""The example `javascript_car`: a second implementation of the manual agrees with ours."""

import itertools
import json
import random
import re
import signal
import subprocess
from contextlib import contextmanager

import pytest
from msgspec.structs import replace

from ledger_core import CheckFailedError, Policy, id_of_record
from tangleway.negotiation import (
    Bill,
    Element,
    ElementKind,
    Propose,
    Reading,
    ReceiptMessage,
    Schedule,
    SessionReceipt,
    Tariff,
    verify_session_receipt,
)
from tangleway.negotiation.bill import next_chunk
from tangleway.negotiation.packed_bill import pack_bill
from tangleway.negotiation.session_receipts import USUAL_WORDS
from tangleway.node import write_policy
from tests.integration.support.whole_site import wait_for
from tests.support.dialogues import finished_sessions as sessions
from tests.support.dialogues.cast import NOW_US, SELLER, TERMS
from tests.support.ledger.operators import POLICY
from tests.support.processes import forked_process
from tests.support.processes.foreign_station import foreign_package
from tests.support.processes.running_command import COMMAND, run_here
from tests.support.processes.servers import free_port
from tests.support.project import ROOT

MINUTE_US = 60_000_000


@pytest.fixture
def car(tmp_path, monkeypatch):
    """Work in a copy of the example, with the packages of `tests/foreign`."""
    _, package = foreign_package("zeromq")
    folder = tmp_path / "car"
    assert run_here("example", "javascript_car", "--to", folder).returncode == 0
    (folder / "node_modules").symlink_to(package.parent)
    monkeypatch.chdir(folder)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return folder


def node(*words):
    return subprocess.run(["node", *words], capture_output=True, text=True, check=False)


# --- paying at real processes


@contextmanager
def selling(car, verb, settings):
    """Run a seller with its own ledger, and write a card for that."""
    settings = re.sub(r"127.0.0.1:\d+", lambda _: f"127.0.0.1:{free_port()}", settings)
    (car / "seller.toml").write_text(settings)
    command = [COMMAND, verb, "seller.toml", "--with-ledger", "--data", "data"]
    with forked_process.start(command, stdout=subprocess.PIPE, text=True) as seller:
        try:
            assert any('"ready"' in line for line in seller.stdout)
            assert run_here("ledger", "card", "data", "100", "-o", "card.toml").returncode == 0
            yield
        finally:
            seller.terminate()


def check_each_others_receipts(car, said):
    """Python accepts the car's receipt, and the car finds the same payment in the seller's."""
    saved = re.search(r"saved (\S+)", said)[1]
    assert run_here("receipt", "verify", saved, "--policy", "data/policy.toml").returncode == 0

    count = len([*car.glob("receipt-*.json")])
    wait_for(lambda: len([*car.glob("data/receipts/*.json")]) == count, "the seller's receipt")
    verified = node("verify.mjs", "card.toml", *car.glob("data/receipts/*.json"))
    assert verified.returncode == 0, verified.stdout
    assert re.search(r"paid .*", said)[0] in verified.stdout


def test_javascript_client_pays_a_toll(car):
    settings = (ROOT / "examples/gates/toll.toml").read_text().partition("[gate]")[0]
    with selling(car, "toll", settings):
        assert "raise --up-to" in node("buy.mjs", "card.toml", "bridge", "--up-to", "0.2").stderr
        done = node("buy.mjs", "card.toml", "bridge")
        assert "paid 0.25 tokens for toll" in done.stdout, done.stderr
        check_each_others_receipts(car, done.stdout)


def test_javascript_client_pays_a_charge(car):
    with selling(car, "charger", (car / "charger.toml").read_text()):
        done = node("buy.mjs", "card.toml", "site", "--wh", "10")
        assert "paid 0.03 tokens for 10 Wh" in done.stdout, done.stderr
        check_each_others_receipts(car, done.stdout)


def test_javascript_client_stops_a_time_of_use_charge_on_ctrl_c_with_a_valid_receipt(car):
    hours = ", ".join(
        f"{{ from_hour = {at}, until_hour = {at + 1}, percent = 50 }}" for at in range(0, 24, 2)
    )
    settings = (car / "charger.toml").read_text() + f"follows_clock = true\nhours = [{hours}]\n"
    with selling(car, "charger", settings):
        command = ["node", "buy.mjs", "card.toml", "site", "--wh", "25000", "--up-to", "100"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as buyer:
            assert "Ctrl+C" in buyer.stdout.readline()
            buyer.send_signal(signal.SIGINT)
            said = buyer.stdout.read()
        assert int(re.search(r"for (\d+) Wh", said)[1]) < 100
        assert "session-receipt/3" in next(car.glob("receipt-*.json")).read_text()
        check_each_others_receipts(car, said)


# --- verifying receipts


def random_terms(chance, *, has_schedule):
    def element(kind, **fields):
        return Element(kind=ElementKind(kind), price=chance.randrange(1, 500_000), **fields)

    starts_us = tuple(NOW_US + each * MINUTE_US for each in range(2, 30, 3))
    levels = (700, *(chance.randrange(1_000) for _ in starts_us[1:]))
    pricing = {"schedule": Schedule(starts_us=starts_us, levels=levels)}
    others = [
        element("flat"),
        element("flat", until_s=300),
        element("flat", from_s=300, until_s=900),
        element("time", step=60, from_s=120, until_s=600),
        element("time", whole_stay=True),
        element("parking_time", step=7),
    ]
    energy = element("energy", **(pricing if has_schedule else {"step": chance.choice([1, 100])}))
    tariff = Tariff(
        elements=(energy, *chance.sample(others, 3)),
        minimum=chance.randrange(500_000),
        maximum=chance.choice([None, None, 900_000]),
    )
    return replace(TERMS, tariff=tariff)


def random_bill(chance, terms):
    """Return a bill with pauses, and with readings at the same time and at changes of price."""
    readings = [Reading(at_us=NOW_US, energy_wh=chance.randrange(10**7))]
    for _ in range(30):
        last, seconds = readings[-1], chance.choice([0, 30, 61, 90])
        readings.append(
            Reading(
                at_us=last.at_us + chance.randrange(3) * MINUTE_US,
                energy_wh=last.energy_wh + chance.randint(2 * seconds, 3 * seconds),
                time_s=last.time_s + seconds,
                idle_s=last.idle_s + chance.randrange(20),
            )
        )
    bill = Bill()
    for start, end in itertools.pairwise(readings):
        bill = bill.plus(next_chunk(terms, bill, start=start, end=end))
    return bill


def receipt_of(terms, bill, *, is_packed, overpaid=0):
    """Return a receipt in which every signature is genuine, whatever the bill says."""
    hold = sessions.hold_record(terms)
    amount, last = bill.total + overpaid, len(bill.chunks) - 1
    settle = sessions.settle_record(hold, amount=amount, number=last, over=bill)
    frames = sessions.conversation(terms, sessions.pieces(bill))
    receipt = SessionReceipt.of(frames, terms=terms, ledger=sessions.ledger_receipt(settle, hold))
    paid = ReceiptMessage(transaction=id_of_record(settle.tobytes()), position=1, amount=amount)
    return receipt.packed([sessions.Conversation().says(SELLER, paid)]) if is_packed else receipt


def verdicts(car, contents, policy=POLICY):
    """Return what the car says about each file."""
    write_policy(car / "policy.toml", policy)
    names = [f"{number}.json" for number in range(len(contents))]
    for name, content in zip(names, contents, strict=True):
        (car / name).write_bytes(content)
    done = node("verify.mjs", "policy.toml", *names)
    assert done.returncode == ("invalid" in done.stdout), done.stderr
    return [line.partition(": ")[2] for line in done.stdout.splitlines()]


@pytest.mark.parametrize("number", [1, 2, 3])
def test_javascript_verifier_calculates_the_same_bills_as_python(car, number):
    chance, contents, expected = random.Random(number), [], []
    for _ in range(12):
        terms = random_terms(chance, has_schedule=number == 3)
        bill = random_bill(chance, terms)
        file = json.loads(receipt_of(terms, bill, is_packed=number > 1).encode())
        assert file["format"] == f"tangleway.session-receipt/{number}"
        contents.append(json.dumps(file, indent=1, sort_keys=True).encode("utf-8-sig"))
        expected.append((bill.total, bill.usage.energy_wh))
    said = re.findall(r"valid: paid (\S+) tokens for (\d+) Wh", "\n".join(verdicts(car, contents)))
    assert [(round(float(paid) * 1e6), int(wh)) for paid, wh in said] == expected


@pytest.mark.parametrize("number", [1, 2, 3])
def test_javascript_verifier_rejects_altered_terms_bills_and_payments(car, number):
    chance = random.Random(number)
    terms = random_terms(chance, has_schedule=number == 3)
    bill, other_bill = random_bill(chance, terms), random_bill(chance, terms)
    good, other = (receipt_of(terms, each, is_packed=number > 1) for each in (bill, other_bill))
    *chunks, last = bill.chunks
    more_expensive = Bill(chunks=(*chunks, replace(last, cost=last.cost + 1)))
    elsewhere = sessions.Conversation().says(SELLER, Propose(terms=replace(terms, place="2")))
    altered = {
        "message is forged": replace(good, propose=good.propose.replace(b"outlet 1", b"outlet 2")),
        "accepted other terms": replace(good, propose=elsewhere),
        "another bill": replace(good, meters=other.meters),
        "wrong cost": receipt_of(terms, more_expensive, is_packed=False),
        "not the total": receipt_of(terms, bill, is_packed=False, overpaid=1),
        "was changed": replace(good, ledger=good.ledger.replace("index 1", "index 0")),
        "payment is for other terms": replace(good, ledger=sessions.SETTLED.ledger),
    }
    if number > 1:
        altered["buyer has signed another"] = replace(
            good, meters=other.meters, readings=pack_bill(other_bill)
        )
        altered["not acknowledged"] = replace(good, acknowledgement=other.acknowledgement)
    files = {words: replace(each, format=good.format).encode() for words, each in altered.items()}
    files["key twice"] = good.encode().replace(b"{", b'{"ledger":"",')

    for words, verdict in zip(files, verdicts(car, [*files.values()]), strict=True):
        assert re.match(f"invalid: .*{words}", verdict)
        with pytest.raises(CheckFailedError):
            verify_session_receipt(files[words], POLICY)


@pytest.mark.parametrize(("quorum", "words"), [(3, "valid: paid"), (4, "invalid: too few")])
def test_javascript_verifier_accepts_each_receipt_kind_only_with_a_quorum(car, quorum, words):
    ends = (sessions.SETTLED, sessions.RELEASED, sessions.RECLAIMED, sessions.PASSED)
    policy = Policy(POLICY.log, POLICY.validators, quorum=quorum)
    said = verdicts(car, [each.encode() for each in ends], policy)
    assert [each[: len(words)] for each in said] == [words] * len(ends)


def test_receipt_format_page_contains_the_compression_dictionary():
    page = (ROOT / "docs/formats/receipt-format.md").read_text("utf-8")
    assert f"``` {USUAL_WORDS} ```" in " ".join(page.split())


def test_tests_use_the_same_npm_package_versions_as_the_example():
    example, tested = (
        json.loads((ROOT / folder / "package.json").read_text())["dependencies"]
        for folder in ("examples/javascript_car", "tests/foreign")
    )
    assert example.items() <= tested.items()
