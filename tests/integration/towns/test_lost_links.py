"""Customers and operators of a town of real processes, when its connections are lost."""

import asyncio
import re
import signal
import time
import tomllib
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

import tangleway as tw
from tangleway.negotiation.dialogue import WORK_S
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes import forked_process
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port
from tests.support.tunnel import Tunnel

pytestmark = pytest.mark.timeout(900)

EURO = 1_000_000
RECOVERY_S = 120
CAR_PARK = "parking --name square --price 2 --bays 4 --join street/invitation.toml &"


@pytest.fixture
def town(tmp_path, monkeypatch):
    with owners_in(tmp_path, monkeypatch) as owners:
        yield owners


@pytest.fixture
def mill(town, tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        yield owner


@contextmanager
def buying(line, card):
    """Run `tangleway buy` during a block; yield its process, and its log."""
    seller = line.split()[0]
    wait_for(lambda: seller in run_here("buy", "--card", card).stdout, f"the advert of {seller}")
    log = Path(f"{card}.log")
    with log.open("w") as output:
        words = [forked_process.COMMAND, "buy", *line.split(), "--yes", "--card", card]
        process = forked_process.start(words, stdout=output, stderr=output)
    try:
        yield process, log
    finally:
        process.kill()
        process.wait()


def progress_lines(log):
    return len(re.findall(r"^ +\d.* €", log.read_text(), re.MULTILINE))


def press_ctrl_c(process):
    process.send_signal(signal.SIGINT)
    return process.wait(PATIENCE_S)


def balance(town, card):
    return town.facts(f"wallet show --card {card}")["balance"]


def the_node():
    return tomllib.loads(Path("street/agents.toml").read_text())["ledger"]


def node_behind_tunnel(stack):
    """Write the invitation `far.toml`, whose members reach the node only through a tunnel."""
    endpoint = the_node()["endpoint"]
    tunnel = stack.enter_context(Tunnel(endpoint))
    invitation = Path("street/invitation.toml").read_text()
    Path("far.toml").write_text(invitation.replace(endpoint, tunnel.endpoint))
    return tunnel


def behind_tunnel(stack, settings):
    """Let cars reach a stopped seller only through a tunnel."""
    port = free_port()
    tunnel = stack.enter_context(Tunnel(port))
    lines = f'listen = "tcp://127.0.0.1:{port}"\npublic_endpoint = "{tunnel.endpoint}"'
    text, count = re.subn(r'listen = "tcp://127.0.0.1:\*".*', lines, settings.read_text())
    assert count == 1
    settings.write_text(text)
    return tunnel


@pytest.mark.slow
def test_charge_parked_car_toll_gate_and_validator_recover_from_a_forgetful_tunnel(town, mill):
    town.type("ledger key city")
    town.type("ledger new street --currency EUR --validator city/city.pub")
    town.type("ledger run street &")
    with ExitStack() as stack:
        tunnels = [node_behind_tunnel(stack)]
        town.type("validator --name city --join far.toml &")
        town.type("toll --name bridge --price 0.25 --join far.toml &")
        car_park = CAR_PARK.replace("street/invitation", "far")
        town.type(car_park)
        town.stop("square")
        tunnels.append(behind_tunnel(stack, Path("square/parking.toml")))
        town.type(car_park)
        town.type("site join mill far.toml")
        tunnels.append(behind_tunnel(stack, mill.folder / "site.toml"))
        mill.start()
        for name in ("anna", "ben", "cleo"):
            town.type(f"ledger card street 200 -o {name}.toml --name {name}")

        # The parked car comes first: only a buyer whose first voucher has arrived may fall silent.
        parked, park_log = stack.enter_context(buying("square --time 1h", "ben.toml"))
        wait_for(lambda: progress_lines(park_log), "the parked car")
        mill.do("site plug 2")
        charge, log = stack.enter_context(buying("mill --outlet 2 --energy 9kWh", "anna.toml"))
        mill.until_charged("2")
        assert tunnels[0].connections >= 4, "validator and sellers reach the node through it"

        for tunnel in tunnels:
            tunnel.forget()
        forgotten_s = time.monotonic()
        charged = progress_lines(log)
        stayed = progress_lines(park_log)

        credit = town.facts("ledger credit street cleo 1 --no-wait")["id"]
        node = the_node()
        check = ("wallet", "check", credit, "--node", node["endpoint"])
        check += ("--node-key", node["node_key"])
        wait_for(lambda: run_here(*check).returncode == 0, "the validator's signature")
        while run_here("buy", "bridge", "--yes", "--card", "cleo.toml").returncode:
            assert time.monotonic() - forgotten_s < RECOVERY_S
        # A buyer prints a line each minute, but only when it has news from its seller.
        wait_for(lambda: progress_lines(log) > charged, "news of the charge")
        wait_for(lambda: progress_lines(park_log) > stayed, "news of the parked car")
        mill.until_charged("2")
        assert press_ctrl_c(parked) == 0, park_log.read_text()
        assert press_ctrl_c(charge) == 0, log.read_text()
        assert time.monotonic() - forgotten_s < RECOVERY_S

        (sale,) = mill.until_sales(1)
        assert 200 * EURO - balance(town, "anna.toml") == pytest.approx(
            float(sale["EUR"]) * EURO, abs=EURO / 100
        )
        assert balance(town, "cleo.toml") == 200.75 * EURO
        mill.stop()
        town.stop("city", "bridge", "square")


def test_new_password_and_restarts_stop_no_charge_and_lock_no_car_in(town, mill):
    def renew_password():
        town.type("ledger password street")
        wait_for(lambda: "new password" in Path("street.log").read_text(), "the broker's restart")
        town.stop("square")
        town.type(CAR_PARK)
        mill.stop()
        town.type("site join mill street/invitation.toml")
        mill.start()

    async def park_meanwhile():
        async with tw.Vehicle.open(card="ben.toml") as car:
            await car.park("square")
            await asyncio.to_thread(renew_password)
            return await car.leave("square")

    town.found()
    town.type(CAR_PARK)
    town.type("site join mill street/invitation.toml")
    mill.start()
    for name in ("anna", "ben"):
        town.type(f"ledger card street 200 -o {name}.toml")
    mill.do("site plug 2")
    with buying("mill --outlet 2 --energy 9kWh", "anna.toml") as (charge, log):
        mill.until_charged("2")
        assert asyncio.run(park_meanwhile()).paid > 0
        mill.until_charged("2")
        assert press_ctrl_c(charge) == 0, log.read_text()
    assert 200 * EURO - balance(town, "anna.toml") == pytest.approx(
        sum(float(each["EUR"]) for each in mill.sales()) * EURO, abs=EURO / 100
    )


def test_ctrl_c_ends_buy_at_a_silent_seller_and_the_same_command_completes_it(town):
    town.found()
    town.type(CAR_PARK)
    town.type("ledger card street 20 -o ben.toml")
    with buying("square --time 1h", "ben.toml") as (parked, log):
        wait_for(lambda: progress_lines(log), "the parked car")
        town.send_signal("square", signal.SIGSTOP)
        try:
            assert press_ctrl_c(parked) == 3
        finally:
            town.send_signal("square", signal.SIGCONT)
    assert "square does not answer: if the exit is still shut, run this" in log.read_text()

    with buying("square --time 1h", "ben.toml") as (parked, log):
        wait_for(lambda: progress_lines(log), "the parked car")
        assert press_ctrl_c(parked) == 0, log.read_text()
    wait_for(lambda: balance(town, "ben.toml") > 19 * EURO, "the rest of both holds")


def test_ctrl_c_ends_buy_at_a_seller_without_its_node_and_the_money_comes_back(town):
    town.found()
    town.type("ledger card street 20 -o ben.toml")
    with ExitStack() as stack:
        tunnel = node_behind_tunnel(stack)
        town.type(CAR_PARK.replace("street/invitation", "far"))
        wait_for(lambda: "square" in run_here("buy", "--card", "ben.toml").stdout, "its advert")
        tunnel.is_silent = True
        tunnel.forget()
        with buying("square --time 1h", "ben.toml") as (parked, log):
            wait_for(lambda: balance(town, "ben.toml") < 20 * EURO or parked.poll(), "the hold")
            pressed_s = time.monotonic()
            assert press_ctrl_c(parked) == 3, log.read_text()
            assert time.monotonic() - pressed_s < WORK_S, "it does not wait for the seller"
        town.stop("square")
        tunnel.is_silent = False
        town.type(CAR_PARK.replace("street/invitation", "far"))
        with buying("square --time 1h", "ben.toml") as (parked, log):
            wait_for(lambda: progress_lines(log), "the parked car")
            assert press_ctrl_c(parked) == 0, log.read_text()
        wait_for(lambda: balance(town, "ben.toml") > 19 * EURO, "the rest of both holds")
        town.stop("square")
