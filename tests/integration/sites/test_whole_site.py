"""A site of `tangleway site run`, with real processes: its first hour, growth, crashes, moves."""

import asyncio
import json
import os
import re
import shlex
import signal
import subprocess
import tempfile
from decimal import Decimal
from pathlib import Path

import pytest

from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.runtime import SystemClock
from tests.integration.support.whole_site import owner_in, page_commands, released_sources, wait_for
from tests.support.manual_pages import ROOT
from tests.support.processes.owners_business import START_KIOSK, START_SITE, new_shop
from tests.support.processes.running_command import COMMAND, RUN_S, all_gone, run_here
from tests.support.processes.servers import four_ports

STAY_S = 3
"""How long a car parks; a stay of no time costs nothing. [s]"""


@pytest.fixture
def owner(tmp_path):
    with owner_in(tmp_path) as owner:
        yield owner


def typed(line, folder):
    """Give a command to a shell, and return what it prints."""
    done = subprocess.run(
        ["bash", "-c", line],
        cwd=folder,
        env=os.environ | {"PATH": f"{Path(COMMAND).parent}{os.pathsep}{os.environ['PATH']}"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=RUN_S,
        check=False,
    )
    assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout


def process_ids(owner):
    """Return the latest process of each part."""
    found = re.findall(r"(\w+) runs(?: again)? \(process (\d+)\)", owner.said)
    return {name: int(number) for name, number in found}


def test_following_the_first_site_tutorial_produces_a_receipt_with_vat(owner, tmp_path):
    """The page's commands run exactly as written."""

    def follow(heading):
        return [typed(each, owner.folder) for each in page_commands("start/first-site.md", heading)]

    new, run = page_commands("start/first-site.md", "Start it")
    typed(new, tmp_path)
    owner.folder = tmp_path
    owner.start(shlex.split(run)[1:])

    enter, plug, show, unplug = page_commands("start/first-site.md", "Charge and pay")
    owner.folder /= enter.removeprefix("cd ")
    typed(plug, owner.folder)
    owner.pay("mill/1")
    owner.until_charged("1")
    assert "charging" in typed(show, owner.folder)
    typed(unplug, owner.folder)
    wait_for(lambda: not owner.attempt("receipt show 1").returncode, "the receipt")

    receipt, month = follow("The receipt")
    assert "Example Road" in receipt
    assert "includes 19 % VAT" in receipt
    assert "VAT 19 %" in month

    follow("Try a badge")
    owner.until_outlet("2", "charging.*Test badge")
    stickers, card, backup = follow("Before visitors come")
    assert f"{owner.page}/at/mill/2" in stickers
    assert "holds 20.00 €" in card
    assert "data/kiosk/kiosk.key" in backup
    real_site = " && ".join(page_commands("start/first-site.md", "Real stations"))
    assert "site run harbour" in typed(real_site, owner.folder)


def test_reconfigured_site_keeps_its_sales_and_a_running_charge_keeps_its_price(owner):
    owner.create()
    owner.start()
    owner.begin_long_charge("1")

    owner.edit("^]$", '{ name = "3", driver = "ocpp16", options = { station = "CP2" } },\n]')
    owner.restart()
    owner.charge("3")

    owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
    owner.edit('price = "2.00"', 'price = "600"')
    owner.edit('price = "9"', 'price = "12"')
    owner.restart()

    async def park(phone):
        await phone.load("/at/mill-parking")
        await phone.until('name="code"')
        await phone.tap(code=owner.card)
        await phone.until('value="stop"')
        await asyncio.to_thread(wait_for, lambda: owner.ask("gate show")["inside"], "the entry")
        await SystemClock().sleep(STAY_S)
        await phone.tap(do="stop")
        await phone.until("Receipt")

    owner.on_phone(park)
    owner.charge("2")
    owner.until_charged("1")
    owner.do("site unplug 1")

    sales = owner.until_sales(4)
    prices = {each["place"]: each["price"] for each in sales if each["service"] == "charge"}
    assert prices == {"1": "9.00", "2": "12.00", "3": "9.00"}
    assert {each["site"] for each in sales} == {"mill", "mill-parking"}
    assert all(each["VAT 19 %"] for each in sales)
    owner.until_books_agree()

    assert "0.01 € of" in owner.do("gate refund 1 0.01 --reason sorry")  # A charge.
    assert "0.01 € of" in owner.do("gate refund 2 --amount 0.01 --reason sorry")
    owner.until_sales(6)

    owner.edit(r"^(\[car_park]|bays|pricing\.)", r"# \1")
    assert len(owner.sales()) == 6


def test_the_site_sells_again_after_each_part_was_killed(owner):
    owner.create()
    owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
    owner.start()
    owner.begin_long_charge("2")

    for part in ("node", "charger", "kiosk", "car_park"):
        os.kill(process_ids(owner)[part], signal.SIGKILL)
        owner.until_said(rf"{part} has died[\s\S]*{part} runs again")
        owner.charge("1")

    with all_gone(list(process_ids(owner).values())):
        owner.process.kill()
    owner.stop()
    owner.start()
    owner.charge("1")
    owner.do("site unplug 2")
    wait_for(lambda: "2" in {each["place"] for each in owner.sales()}, "the end of the long charge")
    owner.until_books_agree()


def test_a_backup_brings_back_the_whole_site(owner, tmp_path):
    owner.create()
    owner.start()
    owner.charge()
    wait_for(lambda: owner.sales()[0]["number"], "the receipt")
    sales = owner.sales()
    assert "is running already" in owner.attempt("site run").stderr
    assert "not included" not in owner.do("backup -o ../backup")
    owner.stop()

    assert "tangleway site run" in owner.do("restore ../backup --to ../again")
    owner.folder, card = tmp_path / "again", owner.card
    owner.do("key site .")
    owner.start()
    assert (owner.sales(), owner.card) == (sales, card)
    owner.charge()
    assert "no receipt has the number 99" in owner.attempt("site refund 99 --reason typo").stderr
    assert sales[0]["receipt"] in owner.do("site refund 1 --reason sorry")
    wait_for(lambda: owner.ask("kiosk cards")["refunded"], "the refund")
    wait_for(lambda: "Credit note" in owner.do("receipt show 1"), "the credit note")
    assert "to bill" in owner.do("sessions export --by member")


@pytest.mark.slow
def test_site_keeps_its_sales_and_prepaid_cards_after_joining_a_network(owner, tmp_path):
    owner.create()
    owner.start()
    owner.charge()
    owner.until_books_agree()

    street = tmp_path / "street"
    options = [
        "--folder",
        street,
        "--currency",
        "EUR",
        "--host",
        "127.0.0.1",
        "--port",
        four_ports(),
    ]
    assert run_here("ledger", "new", "street", *options).returncode == 0
    supply = json.loads(run_here("ledger", "supply", owner.folder, "--json").stdout)
    assert supply["circulating"] == 0 < supply["own_kiosk"]
    owner.stop()

    command, environment = [COMMAND, "ledger", "run", street], {"TANGLEWAY_ENGINE": "sodium"}
    with subprocess.Popen(command, env=os.environ | environment, stdout=subprocess.PIPE) as node:
        try:
            assert b"node runs" in node.stdout.readline()
            *steps, run = page_commands("operating/network.md", "A site joins a network")
            for step in steps:
                typed(step, owner.folder)
            owner.start(shlex.split(run)[1:])

            assert [each["network"] for each in owner.charge()] == ["pilot", "pilot"]
            owner.until_books_agree()
            shown = run_here("wallet", "show", "--key-file", owner.folder / "data/charger.key")
            assert "street1" in shown.stdout, shown.stderr
            owner.stop()
        finally:
            node.terminate()


@pytest.mark.slow
def test_site_of_an_earlier_release_works_before_and_after_migrating_to_site_run(owner, tmp_path):
    """Its kiosk is not in `customers.txt`, as after an upgrade from an early release."""
    start = "tangleway charger charger.toml --with-ledger --data store"
    with new_shop(owner.folder) as shop:
        owner.edit("ledger = {", 'ledger = { currency = "EUR",')
        owner.edit(
            "published = true,", r'\g<0> groups = [{ name = "club", discount_percent = 50 }],'
        )
        (owner.folder / "site.toml").rename(owner.folder / "charger.toml")
        records = 'operator = "Mill"\naddress = "Weir 1"\ntaxes = [{ percentage = "19" }]\n'
        (owner.folder / "records.toml").write_text(records)
        shop.sources = released_sources("a1c7b6cc", tmp_path / "sources")
        shop.start(start)
        shop.do("tangleway ledger card store 100 -o kiosk-money.toml")
        page = f"127.0.0.1:{shop.ports['page']}"
        (owner.folder / "kiosk.toml").write_text(
            f'card = "kiosk-money.toml"\nsellers = ["mill"]\naddress = "http://{page}"\n'
            f'listen = "{page}"\nrecords = "records.toml"\n'
        )
        shop.start(START_KIOSK)
        owner.card = shop.new_card(20)
        asyncio.run(shop.charge(owner.card))
        shop.stop()

        shop.sources = None
        shop.start(start)
        shop.start(START_KIOSK)
        asyncio.run(
            shop.charge(shop.ask("tangleway kiosk card kiosk.toml 20 --group club")["code"])
        )
        export = "tangleway sessions export --data charger.toml"
        wait_for(lambda: shop.do(export).rstrip().endswith(",2,prepaid card"), "the second receipt")
        before = shop.do(export)
        book = shop.ask("tangleway kiosk cards kiosk.toml")
    assert "VAT 19 %" in before

    *steps, run = page_commands("reference/separate-programs.md", "Move an existing site")
    for step in steps:
        typed(step, owner.folder)
    owner.start(shlex.split(run)[1:])
    assert owner.do("sessions export") == before
    assert owner.ask("kiosk cards")["cards"] == book["cards"]
    assert [Decimal(each["price"]) for each in owner.sales()] == [4, 2]

    owner.pay("mill/1")
    owner.until_charged("1")
    owner.do("site stop 1 --reason done")
    owner.until_sales(3)
    owner.until_books_agree()
    assert not (owner.folder / "data").exists()


def test_command_line_of_the_shipped_systemd_unit_starts_a_site():
    """As root, the test runs as the user nobody, who cannot read pytest's own folders."""
    unit = (ROOT / "deployment" / "tangleway-site@.service").read_text()
    user = {"user": "nobody", "group": "nogroup", "extra_groups": []} if not os.geteuid() else {}
    try:
        subprocess.run([COMMAND, "--help"], capture_output=True, check=True, **user)
    except (OSError, KeyError, subprocess.CalledProcessError):
        user = {}  # Python or the checkout lies in root's home.

    with tempfile.TemporaryDirectory() as folder, owner_in(Path(folder)) as owner:
        owner.create()
        if user:
            subprocess.run(["chown", "-R", "nobody:", folder], check=True)
        unit = unit.replace("%i", "mill").replace("/var/lib/tangleway", folder)
        unit = unit.replace("/var/cache/tangleway", folder)
        _, *words = re.findall("^ExecStart=(.*)", unit, re.MULTILINE)[0].split()
        variables = re.findall("^Environment=(.*)", unit, re.MULTILINE)[0].split()
        environment = {"PATH": os.defpath, **dict(each.split("=") for each in variables)}

        owner.start(words, env=environment, **user)
        owner.until_outlet("1", "free")
        assert owner.stop() == 0


@pytest.mark.slow
def test_site_keeps_its_journal_when_it_stops_using_the_with_ledger_option(owner):
    with new_shop(owner.folder) as shop:
        shop.start(START_SITE)
        shop.stop()
        refusal = shop.attempt("tangleway charger site.toml")
        assert (refusal.returncode, "add --with-ledger" in refusal.stderr) == (2, True)

        owner.edit("site.key", "data/charger.key")
        owner.edit("0{64}", shop.key("data/node.key").hex())
        shop.start("tangleway node data/node.toml")
        shop.start("tangleway charger site.toml")
        assert is_journal_in_use(owner.folder / "data" / "journal.db")
        assert not (owner.folder / "journal.db").exists()
