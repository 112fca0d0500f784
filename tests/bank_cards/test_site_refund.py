"""An owner refunds a prepaid card, a bank card and an account. Site and kiosk are processes."""

import csv
import re
import signal
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from decimal import Decimal
from pathlib import Path

import pytest

from ledger_core import TOKEN
from tangleway.cli.receipt import refundable
from tests.integration.support.town_owners import owners_in
from tests.support.kiosk.stripe_checkout import GOOD_CARD, Checkout, checkout_in_thread
from tests.support.patience import until
from tests.support.processes.owners_business import KIOSK, START_KIOSK, START_SITE, Shop, new_shop

RECORDS = 'operator = "Mill"\naddress = "Weir 1, Brook"\ntaxes = [{{ percentage = {} }}]\n'

REFUND = "tangleway site refund {} --reason test"


@pytest.fixture
def stripe() -> Iterator[Checkout]:
    with checkout_in_thread() as found:
        yield found


def kill(shop: Shop, verb: str) -> None:
    process = shop.running.pop(verb)
    process.send_signal(signal.SIGKILL)
    process.communicate()


def table(shop: Shop, command: str) -> list[dict[str, str]]:
    return list(csv.DictReader(shop.do(f"tangleway {command}").splitlines()))


def open_shop(shop: Shop, stripe: Checkout) -> None:
    """Start a site in euros, at which two seconds of charging cost more than a bank's minimum."""
    site = shop.folder / "site.toml"
    text = site.read_text().replace("ledger = {", 'ledger = { currency = "EUR",')
    site.write_text(text.replace('price = "4"', 'price = "100"').replace("_wh = 10", "_wh = 5"))
    (shop.folder / "records.toml").write_text(RECORDS.format(19))
    shop.start(START_SITE)
    shop.add_kiosk()
    more = stripe.settings(shop.folder) | {"records": "records.toml"}
    with (shop.folder / "kiosk.toml").open("a") as file:
        file.writelines(f'{key} = "{value}"\n' for key, value in more.items())


async def charge(shop: Shop, code: str = "") -> str:
    """Charge with a prepaid card, or else with a bank card; return the address of the sale."""
    async with shop._phone() as phone:
        await phone.load("/at/mill/1")
        await phone.until('name="code"')
        seal = re.search('name="seal" value="([^"]*)"', phone.text)[1]
        origin = f"http://127.0.0.1:{shop.ports['page']}"
        form = {"seal": seal} | ({"code": code} if code else {"bank": ""})
        answer = await phone.session.post(
            f"{origin}/at/mill/1", data=form, headers={"Origin": origin}
        )
        if not code:
            page = answer.headers["Refresh"].partition("url=")[2]
            answer = await phone.session.post(page, data={"number": GOOD_CARD})
        await phone.load(answer.url.path_qs)

        async def has_cost() -> bool:
            return bool(re.search(r"<b>[1-9]\.\d\d\s€</b>.*kWh", await phone.load(), re.DOTALL))

        await until(has_cost, "a charge")
        await phone.tap(do="stop")
        await phone.until("/receipt")
        return re.search(r'href="(/sale/[^"]+)/receipt"', phone.text)[1]


async def document(shop: Shop, path: str) -> str:
    """Return the text of a receipt or credit note, as soon as the kiosk has it."""
    async with shop._phone() as phone:

        async def is_issued() -> bool:
            return "Net amount" in await phone.load(path)

        await until(is_issued, path)
        return " ".join(re.sub("<[^>]*>", " ", phone.text).split())


def has_refund_begun(shop: Shop) -> bool:
    with closing(sqlite3.connect(shop.folder / "data/journal.db")) as journal:
        found = "SELECT 1 FROM note WHERE name LIKE 'debt/refund/%' OR name LIKE 'refund paid/%'"
        return journal.execute(found).fetchone() is not None


def test_prepaid_card_bank_card_and_account_are_each_refunded_once_despite_crashes(
    tmp_path: Path, stripe: Checkout, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The site is killed during the first refund, the kiosk during the second, and VAT rises."""
    run = stripe.wait_for
    with new_shop(tmp_path / "mill") as shop:
        open_shop(shop, stripe)
        shop.start(START_KIOSK)
        sales = [run(charge(shop, shop.new_card(10))), run(charge(shop))]
        run(until(lambda: len(list(shop.folder.glob("*/receipts/*.json"))) == 4, "the proofs"))
        early = table(shop, "sessions export --data site.toml")[-1]["receipt"]
        shop.do(f"tangleway receipt show {early} --data site.toml --settings records.toml")
        assert not (shop.folder / "data/receipts/issued.db").exists(), "the kiosk issues it"
        receipts = [run(document(shop, f"{each}/receipt")) for each in sales]
        assert [re.search(r"Number (\d+)", each)[1] for each in receipts] == ["1", "2"]
        prepaid, bank = (re.search(r"ID (\w+)", each)[1] for each in receipts)

        shop.do("tangleway ledger card data 20 -o anna.toml")
        seller = f"mill@{shop.key('data/charger.key').hex()[:12]}"
        shop.do(f"tangleway buy {seller} --yes --card anna.toml --energy '10 Wh' --at-most 9")
        run(until(lambda: len(list(shop.folder.glob("data/receipts/*.json"))) == 3, "a proof"))
        account = table(shop, "sessions export --data site.toml")[-1]["receipt"]
        show = f"tangleway receipt show {account} --data site.toml --settings records.toml"
        shown = shop.do(show).partition("\nProof")[0]
        (shop.folder / "records.toml").write_text(RECORDS.format('"21 %"'))

        shop.launch(REFUND.format(prepaid))
        while not has_refund_begun(shop):
            assert shop.running["site"].poll() in {None, 0}, shop.log("site")
        kill(shop, "charger")
        shop.running.pop("site").communicate()
        shop.start(START_SITE)
        assert "only once" in shop.attempt(REFUND.format(prepaid)).stderr

        stripe.faults.append(("lost", "refunds"))
        assert "is saved" in shop.do(REFUND.format(f"{bank} 0,60"))
        kill(shop, "kiosk")
        assert shop.ask(REFUND.format(f"{account} '0.40 €'"))["amount"] == 400_000
        assert "check that it runs" in shop.attempt(REFUND.format(f"{bank} 0,60")).stderr
        shop.start(START_KIOSK)
        with monkeypatch.context() as later:  # The sales are now too old for the ledger's way.
            later.setattr(refundable, "KIOSK_REFUNDS_US", 0)
            assert "pay the visitor yourself" in shop.attempt(REFUND.format(prepaid)).stderr
            assert "Visa •••• 4242 already has 0.60 €" in shop.do(REFUND.format(f"{bank} 0,60"))

        notes = [run(document(shop, f"{each}/credit-note")) for each in sales]
        assert f"This corrects receipt 2 ({bank})" in notes[1]
        assert "Total -0.60 € includes 19 % VAT" in notes[1]
        for sale, issued in zip(sales, receipts, strict=True):  # A remark follows the receipt.
            page = run(document(shop, f"{sale}/receipt"))
            (remark,) = re.findall("You got .* back.* Credit note ", page)
            assert page.replace(remark, "") == issued
        corrected = shop.do(show)
        assert corrected.startswith(shown)
        assert re.search(r"Credit note .* no\. 6\n.*Total +-0\.40 €", corrected, re.DOTALL)
        check_the_books(shop, run(stripe.money())[0][1], [*receipts, *notes, corrected])


def check_the_books(shop: Shop, cents_at_stripe: int, documents: list[str]) -> None:
    rows = table(shop, "sessions export --data site.toml --settings records.toml")
    paid = [Decimal(each["EUR"]) for each in rows if each["kind"] == "sale"]
    rows[3:] = sorted(rows[3:], key=lambda each: each["number"])
    back = [Decimal(each["given back"]) for each in rows if each["kind"] == "refund"]
    assert sorted(back) == sorted([paid[0], Decimal("0.60"), Decimal("0.40")])
    back = [paid[0], Decimal("0.60"), Decimal("0.40")]
    assert [each["number"] for each in rows] == ["1", "2", "3", "4", "5", "6"]
    assert all(Decimal(each["hours"]) > 0 for each in rows[:3])

    on_documents = re.findall(r"19 % VAT +(\S+) €", " ".join(documents))
    month, rounding = table(shop, "sessions export --data data --settings records.toml --by month")
    assert (Decimal(month["VAT 19 %"]), month["VAT 21 %"]) == (
        sum(map(Decimal, on_documents)),
        "0.00",
    )

    book = shop.ask("tangleway kiosk cards kiosk.toml")
    assert (book["owed"], book["sum_holds"]) == (10 * TOKEN, True)
    assert cents_at_stripe == (paid[1] - back[1]) * 100
    assert [each["refunded"] for each in table(shop, "kiosk export kiosk.toml")] == ["0.00", "0.60"]
    left = shop.ask("tangleway wallet show --card anna.toml")["balance"]
    assert round(Decimal(left) / TOKEN, 2) == 20 - paid[2] + back[2]

    kept = sum(Decimal(each["EUR"]) - Decimal(each["given back"]) for each in (month, rounding))
    spent = 120 * TOKEN - left - book["account"]
    assert kept == round(Decimal(spent) / TOKEN, 2)

    # The site shows the kiosk's receipt, and a backup has the book.
    shown = shop.ask(f"tangleway receipt show {rows[1]['receipt']} --data site.toml")
    assert (shown["running_number"], shown["credit_notes"][0]["total"]) == (2, -600_000)
    assert shown["receipt"]["total"] == paid[1] * TOKEN == shown["total"] + 600_000
    shop.do("tangleway backup . -o ../backup")
    assert len(list(shop.folder.parent.glob("backup/**/issued.db"))) == 1


async def pay_toll(shop: Shop) -> str:
    """Pay with a bank card, and return the address of the sale."""
    async with shop._phone() as phone:
        await phone.load("/at/bridge")
        await phone.until('name="bank"')
        form = {"seal": re.search('name="seal" value="([^"]*)"', phone.text)[1], "bank": ""}
        origin = f"http://127.0.0.1:{shop.ports['page']}"
        answer = await phone.session.post(phone.address, data=form, headers={"Origin": origin})
        page = answer.headers["Refresh"].partition("url=")[2]
        answer = await phone.session.post(page, data={"number": GOOD_CARD})
        await phone.load(answer.url.path_qs)
        await phone.until("/sale/")
        return f"/sale/{answer.url.name}"


@pytest.mark.timeout(300)
def test_separate_gate_refunds_a_bank_card_while_its_kiosk_is_down_and_after_a_cash_out(
    tmp_path: Path, stripe: Checkout, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = stripe.wait_for
    refund = "tangleway gate refund {} --config bridge/toll.toml --reason test"
    with new_shop(tmp_path / "town") as shop, owners_in(shop.folder, monkeypatch) as town:
        (shop.folder / "site.toml").unlink()
        town.found("city")
        town.type("toll --name bridge --price 2.50 --join street/invitation.toml &")
        town.type("ledger card street 100 -o bridge/kiosk-money.toml --kiosk")
        sellers = [f"bridge@{shop.key('bridge/toll.key').hex()[:12]}"]
        (shop.folder / "bridge/records.toml").write_text(RECORDS.format(19))
        more = stripe.settings(shop.folder / "bridge") | {"records": "records.toml"}
        (shop.folder / "bridge/kiosk.toml").write_text(
            KIOSK.format(sellers=sellers, **shop.ports)
            + "".join(f'{key} = "{value}"\n' for key, value in more.items())
        )
        (shop.folder / "kiosk.toml").symlink_to("bridge/kiosk.toml")
        start_kiosk = "tangleway kiosk run bridge/kiosk.toml"
        shop.start(start_kiosk)
        sales = []
        for _ in range(2):
            sales.append(run(pay_toll(shop)))
            run(document(shop, f"{sales[-1]}/receipt"))

        shop.stop("kiosk")
        assert "is saved" in shop.do(refund.format("1 0.50"))
        town.type("ledger cash-out bridge")
        assert "check that it runs" in shop.attempt(refund.format("2")).stderr
        shop.start(start_kiosk)
        run(document(shop, f"{sales[0]}/credit-note"))
        assert "nothing is due" in shop.do(refund.format("1 0.50"))
        first, second = stripe.payments.values()
        stripe.refund(second, 30)
        assert "which already had 0.50 € back" in shop.do(refund.format("1 1.50"))
        run(document(shop, f"{sales[1]}/credit-note"))

        assert (first.kept, second.kept) == (100, 220)
        rows = table(shop, "sessions export --data bridge/toll.toml")
        assert sorted(each["given back"] for each in rows[2:]) == ["0.30", "0.50", "1.00"]
        shop.stop()
