"""All that a site offers works for a car park alone, a toll gate alone, and a site with all."""

import re
import shutil
import signal
import time
from decimal import Decimal
from pathlib import Path

import pytest

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import HOUR_PRICE, NAMES, create, kill, park, passes, pay_toll
from tests.support.processes import forked_process
from tests.support.processes.running_command import COMMAND, END_S, run_here

pytestmark = pytest.mark.timeout(900)


def sell_by_phone(owner, services):
    """Sell each service; each gate's process is killed before, or while its car is parked."""
    if "charge" in services:
        owner.charge()
    if "toll" in services:
        kill(owner, "toll_gate")
        receipt = pay_toll(owner)
        assert re.search(r"Toll.*2\.50\s€.*19.*VAT.*0\.40\s€", receipt, re.DOTALL)
    if "park" in services:
        times = [time.monotonic()]

        def crash():
            times.append(time.monotonic())
            kill(owner, "car_park")
            times.append(time.monotonic())

        receipt = park(owner, meanwhile=crash)
        total = Decimal(re.search(r"Total</th> <td[^>]*>([\d.]+)\s€", receipt)[1])
        billed_s = float(total) * 3_600 / HOUR_PRICE
        assert times[2] - times[1] - 1 <= billed_s <= time.monotonic() - times[0] + 1
        assert "VAT" in receipt
    owner.until_books_agree()


def check_documents(owner, services):
    wait_for(lambda: all(each["number"] for each in owner.sales()), "all receipts")
    sales = owner.sales()
    assert len(sales) == len(services)
    for sale in sales:
        assert "VAT" in owner.do(f"receipt show {sale['number']}")

    stickers, shown, report = (owner.do(f"site {verb}") for verb in ("stickers", "show", "report"))
    for name in map(NAMES.get, services):
        assert f"/at/{name}" in stickers
        assert f"{name}:" in shown
        assert f"{name}," in report
    if "toll" in services:
        toll = owner.ask("site report")["toll_gate"]
        assert (toll["sales"], toll["revenue"]) == (1, 2_500_000)
        assert [each["barrier"] for each in toll["barriers"]] == ["gate"]

    for sale in sales:
        owner.do(f"site refund {sale['number']} --reason test")
    spent = owner.ask("kiosk cards")["spent"]
    wait_for(lambda: owner.ask("kiosk cards")["refunded"] == spent, "the refunds on the card")


def check_alerts(owner, notifications):
    wait_for(lambda: owner.attempt("status --check").returncode == 0, "a healthy site")
    owner.do("gate close --reason flood")
    wait_for(lambda: "closed by staff" in "".join(notifications), "the alert on the phone")
    assert "flood" not in "".join(notifications)
    status = owner.attempt("status --check")
    assert status.returncode == 6
    assert "gate resume" in status.stdout
    assert "check the device" not in status.stdout.lower()
    owner.do("gate resume --reason dry")


def restore_from_backup(owner):
    sales = owner.sales()
    backup = owner.folder.with_name("backup")
    owner.do(f"backup -o {backup}")
    assert owner.stop() == 0
    shutil.rmtree(owner.folder)
    done = run_here("restore", backup, "--to", owner.folder)
    assert done.returncode == 0, done.stderr
    assert [each["EUR"] for each in owner.sales()] == [each["EUR"] for each in sales]


def until_advertised(name):
    wait_for(lambda: name in run_here("buy", "--card", "anna.toml").stdout, f"advert of {name}")


def park_with_an_agent(owner):
    owner.do("site drive entry")
    words = ["buy", "mill-parking", "--time", "10min", "--yes", "--card", "anna.toml"]
    buyer = forked_process.start([COMMAND, *words], cwd=Path.cwd())
    try:
        wait_for(lambda: passes(owner, "entry"), "the open entry")
        owner.do("site drive exit")
    finally:
        buyer.send_signal(signal.SIGINT)  # The car asks to leave.
        buyer.wait(END_S)
    wait_for(lambda: passes(owner, "exit"), "the open exit")


def sell_to_a_car_of_the_town(owner, town, services):
    town.found()
    town.type("ledger card street 200 -o anna.toml")
    town.type("site join mill street/invitation.toml")
    owner.start()
    for service in sorted(services - {"charge"}):
        count = len(owner.sales())
        until_advertised(NAMES[service])
        if service == "park":
            park_with_an_agent(owner)
        else:
            owner.do("site drive gate")
            town.type("buy mill-toll --yes --card anna.toml")
            wait_for(lambda: passes(owner, "gate"), "the open gate")
        assert owner.until_sales(count + 1)[-1]["network"] == "street"
    if "toll" in services:
        assert "2.50" in pay_toll(owner), "visitors still pay on the site's own ledger"


SLOW_KINDS = [pytest.param(each, marks=pytest.mark.slow) for each in ("park", "charge park toll")]


@pytest.mark.parametrize("kind", ["toll", *SLOW_KINDS])
def test_each_kind_of_site_supports_phone_sales_receipts_alerts_and_backups(
    kind, tmp_path, monkeypatch
):
    services = set(kind.split())
    with (
        owners_in(tmp_path, monkeypatch) as town,
        owner_in(tmp_path) as owner,
        alert_phone() as (address, notifications),
    ):
        create(owner, sorted(services))
        owner.edit(r"^# notify = .*", f'notify = "{address}"\nnotify_after_s = 1')
        owner.start()
        has_charger = Path(owner.folder, "data", "charger.key").exists()
        assert has_charger == ("charge" in services)
        if not has_charger:
            refused = owner.attempt("site stop 1 --reason test")
            assert (refused.returncode, "is for outlets" in refused.stderr) == (2, True)

        sell_by_phone(owner, services)
        check_documents(owner, services)
        check_alerts(owner, notifications)
        restore_from_backup(owner)
        sell_to_a_car_of_the_town(owner, town, services)
