"""All sales of a site are in one book, whatever happens to the site. Its parts are processes."""

import asyncio
import csv
import datetime as dt
import os
import random
import re
import shutil
import signal
from collections import Counter
from contextlib import suppress
from decimal import Decimal

import pytest

from ledger_core import TOKEN
from tangleway.runtime import SystemClock
from tangleway.runtime.accounts import ReceiptBook
from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.releases import record_file
from tests.released.sites import put_folders_back
from tests.support.kiosk.stripe_checkout import GOOD_CARD, checkout_in_thread
from tests.support.processes.shifted_clock import clock_setter
from tests.support.shares import slow_after

BOOK = "data/kiosk/receipts/issued.db"

MEMBERS = """First name,Last name,Badge,Limit
Eva,Kern,4AABB01,0.80
Eva,Kern,4AABB02,
Eva,Voss,4AABB03,
"""


@pytest.fixture
def owner(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with owner_in(tmp_path) as owner:
        yield owner


@pytest.fixture
def released(owner):
    """Give the owner the site that efeec6e3 has left, at free ports; return what that showed."""
    facts = put_folders_back(
        record_file("site", "efeec6e3"), owner.folder, home=owner.folder.parent
    )
    owner.card = facts["card"]
    return facts


@pytest.fixture
def set_clock(tmp_path, monkeypatch):
    return clock_setter(tmp_path, monkeypatch)


def documents(owner):
    return ReceiptBook((owner.folder / BOOK).parent).with_dates(range(1 << 62))


def until_documents(owner, count):
    wait_for(lambda: len(documents(owner)) >= count, f"document {count}")
    found = documents(owner)
    assert len(found) == count
    return found


def refusal(owner, command, code):
    done = owner.attempt(command)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr


def after_the_recording(released):
    return dt.datetime.fromisoformat(released["sales"][-1]["ended"] + "Z") + dt.timedelta(minutes=9)


@pytest.mark.slow
def test_upgraded_site_keeps_old_receipt_numbers_and_continues_in_one_series(
    owner, released, set_clock
):
    def check_unchanged():
        for receipt, text in released["shown"].items():
            assert owner.do(f"receipt show {receipt}").startswith(text)
        assert owner.do("sessions export --by member") == released["bills"]

    set_clock(after_the_recording(released))
    assert [each["number"] for each in owner.sales()] == ["1", "2", "3", "1", ""]
    check_unchanged()

    owner.start()
    until_documents(owner, 5)
    check_unchanged()
    owner.charge()
    until_documents(owner, 6)
    cars = released["sales"][3]["receipt"]
    owner.do(f"site refund {cars} --reason test")
    until_documents(owner, 7)

    sales = owner.sales()
    assert [each["number"] for each in sales] == ["1", "2", "3", "1", "4", "5", "6"]
    for before, now in zip(released["sales"], sales, strict=False):
        assert before | {key: now[key] for key in ("ended", "began", "number", "payment")} == now
    assert cars in refusal(owner, "receipt show 1", 2)


@pytest.mark.slow
def test_missing_receipt_database_stops_the_start_and_its_rebuild_overwrites_no_backup(
    owner, released, set_clock
):
    set_clock(after_the_recording(released))
    owner.start()
    issued = until_documents(owner, 5)
    owner.do("backup -o ../backup")

    owner.do(f"site refund {issued[-1].content.number} --reason test")
    until_documents(owner, 6)
    owner.stop()
    (owner.folder / BOOK).unlink()
    assert re.search(r"tangleway restore.*touch .*issued.db.gone", refusal(owner, "site run", 2))
    assert BOOK in refusal(owner, "backup -o ../backup", 6)
    assert BOOK in refusal(owner, "sessions export", 2)

    (owner.folder / f"{BOOK}.gone").touch()
    owner.edit('percentage = "19"', 'percentage = "7"')
    owner.start()
    for each in until_documents(owner, 6):
        assert each.series or each in issued
        assert each.tax_rates == issued[0].tax_rates
    owner.stop()
    assert "lacks receipts" in refusal(owner, "backup -o ../backup", 4)

    (owner.folder / BOOK).write_bytes(b"")
    assert "issued.db is missing" in refusal(owner, "site run", 2)
    assert "new series" in owner.do("restore ../backup")
    assert documents(owner) == issued


@pytest.mark.usefixtures("released")
@pytest.mark.parametrize("name", slow_after(1, ["data", "data/kiosk"]))
def test_missing_data_folder_stops_the_start_and_is_restorable_from_the_backup(owner, name):
    sales = owner.sales()
    owner.do("backup -o ../backup")

    shutil.rmtree(owner.folder / name)
    assert re.search(f"tangleway restore.*touch .*{name}.gone", refusal(owner, "site run", 2))
    assert owner.attempt("backup -o ../backup").returncode
    (owner.folder / name).mkdir()
    assert f"{name} is empty" in refusal(owner, "site run", 2)

    owner.do("restore ../backup")
    assert owner.sales() == sales


@pytest.mark.slow
@pytest.mark.usefixtures("released")
def test_deliberately_reset_site_starts_a_new_receipt_series(owner):
    shutil.rmtree(owner.folder / "data")
    (owner.folder / "data.gone").touch()

    owner.start()
    owner.charge()

    assert until_documents(owner, 1)[0].series
    assert not (owner.folder / "data.gone").exists()


class Customers:
    """Each kind of payer, and all documents that they have ever got."""

    def __init__(self, owner):
        self.owner, self.seen, self.members = owner, {}, {}

    def serve(self, action, *, count=1, member=""):
        before = len(documents(self.owner))
        action()
        found = until_documents(self.owner, before + count)
        for each in found:
            assert self.seen.setdefault(each.number, each) == each
        self.members |= {each.sale: member for each in found[before:] if member}
        return found[-1]

    def _charge(self, pay):
        self.owner.until_outlet("1", "free")
        self.owner.do("site plug 1")
        pay()
        self.owner.until_charged("1")
        self.owner.do("site unplug 1")

    def prepaid_card(self):
        return self.serve(lambda: self._charge(lambda: self.owner.pay("mill/1")))

    def bank_card(self):
        async def visit(phone):
            await phone.load("/at/mill/1")
            await phone.until('name="bank"')
            form = {"seal": re.search('name="seal" value="([^"]+)"', phone.text)[1], "bank": ""}
            origin = self.owner.page
            answer = await phone.session.post(
                f"{origin}/at/mill/1", data=form, headers={"Origin": origin}
            )
            page = answer.headers["Refresh"].partition("url=")[2]
            await (await phone.session.post(page, data={"number": GOOD_CARD})).read()

        return self.serve(lambda: self._charge(lambda: self.owner.on_phone(visit)))

    def member(self):
        def tap():
            self.owner.do("site tap 1 04AABB03")

        return self.serve(lambda: self._charge(tap), member="Eva Voss")

    def member_with_two_cars(self):
        def charge_up_to_the_limit():
            for outlet in "12":
                self.owner.until_outlet(outlet, "free")
                self.owner.do(f"site plug {outlet}")
                self.owner.do(f"site tap {outlet} 04AABB0{outlet}")
                self.owner.until_outlet(outlet, "charging")

        self.serve(charge_up_to_the_limit, count=2, member="Eva Kern")
        for outlet in "12":
            self.owner.do(f"site unplug {outlet}")

    def car(self):
        owner = self.owner
        owner.until_outlet("1", "free")
        owner.do("site plug 1")
        command = "buy mill --outlet 1 --energy '10 Wh' --yes --card ../car.toml"
        receipt = self.serve(lambda: owner.do(command))
        owner.do("site unplug 1")

        (proof,) = (owner.folder.parent / "state").rglob(f"{receipt.sale}.json")
        (mailed := owner.folder.parent / "office/inbox/mail").mkdir(parents=True, exist_ok=True)
        own = owner.ask(f"receipt show {shutil.copy(proof, mailed)}")["receipt"]
        assert own == owner.ask(f"receipt show {receipt.number}")["receipt"]
        owner.do(f"receipt verify {proof} --policy data/policy.toml")
        return receipt

    def stay(self):
        async def park(phone):
            await phone.load("/at/mill-parking")
            await phone.until('name="code"')
            await phone.tap(code=self.owner.card)
            await phone.until('value="stop"')
            await asyncio.to_thread(
                wait_for, lambda: self.owner.ask("gate show")["inside"], "entry"
            )
            await SystemClock().sleep(2)  # It must cost a cent.
            await phone.tap(do="stop")
            await phone.until("Receipt")

        self.serve(lambda: self.owner.on_phone(park))

    def refund(self, receipt, amount):
        command = f"site refund {receipt.content.number} {amount} --reason test"
        assert self.serve(lambda: self.owner.do(command)).tax_rates == receipt.tax_rates

    def check_accounts(self):
        rows = {each["number"]: each for each in self.owner.sales() if each["kind"] != "difference"}
        bills = Counter()
        for each in documents(self.owner):
            row, (tax,) = rows.pop(str(each.number)), each.content.taxes
            assert (Decimal(row["EUR"]) - Decimal(row["given back"])) * TOKEN == each.content.total
            assert Decimal(row[f"VAT {tax.percentage} %"]) * TOKEN == tax.amount
            assert each.refunded or tax.percentage == (19 if each.dated.month == 12 else 7)
            if each.sale in self.members:
                bills[self.members[each.sale], f"{each.dated:%Y-%m}"] += each.content.total
        assert not rows

        table = csv.DictReader(self.owner.do("sessions export --by member").splitlines())
        assert {(r["member"], r["month"]): Decimal(r["to bill"]) * TOKEN for r in table} == bills
        assert [due for (name, _), due in bills.items() if name == "Eva Kern"] == [800_000]


def kill_all(owner):
    owner.process.kill()
    for process in dict(re.findall(r"(\w+) runs \(process (\d+)\)", owner.said)).values():
        with suppress(ProcessLookupError):
            os.kill(int(process), signal.SIGKILL)
    owner.stop()


@pytest.mark.timeout(900)
def test_receipts_and_bills_agree_after_refunds_a_crash_a_vat_change_and_a_restore(
    owner, set_clock
):
    chance, customers = random.Random(1), Customers(owner)
    new_year = dt.datetime(dt.datetime.now(dt.UTC).year + 2, 1, 1, tzinfo=dt.UTC)
    set_clock(new_year - dt.timedelta(minutes=7))
    with checkout_in_thread() as stripe:
        owner.create()
        keys = "".join(
            f'\n{key} = "{value}"' for key, value in stripe.settings(owner.folder).items()
        )
        owner.edit(r"^\[kiosk].*", f"[kiosk]{keys}")
        owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
        owner.edit('price = "2.00"', 'price = "30"')
        (owner.folder / "members.csv").write_text(MEMBERS)
        owner.start()
        owner.card = owner.ask("kiosk card 500")["code"]
        owner.do("ledger card data 50 -o ../car.toml")

        kinds = ["prepaid_card", "bank_card", "member", "member_with_two_cars", "car", "stay"]
        sold = [getattr(customers, kind)() for kind in chance.sample(kinds, len(kinds))]
        first, *others = chance.sample([each for each in sold if each], 4)

        # The crash comes during a charge, and before a refund has its credit note.
        owner.do("site plug 2")
        owner.do("site tap 2 04AABB03")
        owner.until_charged("2")

        def crash():
            owner.do(f"site refund {first.content.number} 0.01 --reason test")
            kill_all(owner)
            owner.edit('percentage = "19"', 'percentage = "7"')
            set_clock(new_year)
            (owner.folder / "data/ledger/clock").unlink()  # So the node takes it for a reboot.
            owner.start()

        customers.serve(crash)
        owner.until_charged("2")
        customers.serve(lambda: owner.do("site unplug 2"), member="Eva Voss")
        for each in others:
            customers.refund(each, chance.choice(["", "0.02"]))
        customers.car()
        owner.do("backup -o ../backup")
        customers.member()
        customers.check_accounts()
        assert list(customers.seen) == [*range(1, 15)]

        owner.stop()
        shutil.rmtree(owner.folder / "data")
        announced = re.search(r"new series with no\. (\S+):", owner.do("restore ../backup"))[1]
        owner.start()
        assert customers.member().number == announced
        customers.car()
        customers.check_accounts()
