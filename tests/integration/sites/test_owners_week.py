"""The ordinary week of a site's staff, with real processes: each task takes one command."""

import csv
import stat

import pytest

from tests.integration.sites.staffed_site import staffed_site
from tests.integration.support.alert_phone import alert_phone
from tests.support.processes.owners_business import START_KIOSK, START_SITE

BADGE, STRANGER = "04A1B2C3D4E5F6", "0499AABBCCDD77"


def it_does_not_start(site, code):
    site.at("CP1", "fault 2 GroundFailure")
    assert "a ground fault (GroundFailure)" in site.until_outlet("2", state="faulted")["why"]
    site.at("CP1", "repair 2")

    site.at("CP1", "plug 1")
    assert site.until_outlet("1", state="plugged")["why"] == "waiting for a badge or payment"

    site.pay("3", code)
    assert site.until_outlet("3", why="paid; no cable is in")["who"].startswith("card ")
    site.do("tangleway site stop 3 --reason 'wrong outlet'")
    site.until_outlet("3", state="free")


def stop_a_session(site, code):
    """Return the number of the receipt."""
    site.pay("1", code)
    site.until(lambda: site.outlet("1")["cost"] > 50_000, "five cents of energy")
    running = site.until_outlet("1", state="charging")

    stopped = site.ask("tangleway site stop 1 --reason 'driver called'")

    assert stopped["receipt"] == running["receipt"]
    assert stopped["cost"] >= running["cost"]
    site.until_outlet("1", state="plugged", last_receipt=stopped["receipt"])
    assert "(driver called): outlet 1: stopped after" in site.do("tangleway site show 1")
    assert site.attempt("tangleway site stop 1 --reason again").returncode == 4
    return stopped["receipt"]


def i_paid_too_much(site, receipt):
    assert f"sale   {receipt}" in site.do(f"tangleway site show {receipt}")

    assert site.ask(f"tangleway site refund {receipt} 0.02 --reason sorry")["amount"] == 20_000

    assert "(sorry): 0.02 € of" in site.do("tangleway site show 1")


def start_one_for_free(site):
    assert "no cable is in" in site.attempt("tangleway site start 3 --free --reason x").stderr
    site.at("CP2", "plug 1")
    site.until_outlet("3", state="plugged")

    assert "charges for free" in site.do("tangleway site start 3 --free --reason guest")

    site.until(lambda: site.outlet("3")["energy_wh"] > 0, "free energy")
    site.until_outlet("3", state="charging", who="free of charge", cost=0)


def my_cable_is_stuck(site):
    assert site.ask("tangleway site unlock 3 --reason stuck")["answer"] == "Unlocked"
    assert site.ask("tangleway site unlock 1 --reason stuck")["answer"] == "Unlocked"
    assert "cannot unlock" in site.attempt("tangleway site unlock 4 --reason stuck").stderr
    site.at("CP1", "unplug 1")
    site.at("CP2", "unplug 1")
    site.until_outlet("1", state="free")


def badges_from_a_sheet(site):
    site.at("CP1", f"tap 1 {STRANGER}")
    site.until(lambda: f"unknown badge {STRANGER}" in site.do("tangleway site show"), "a badge")

    sheet = f"Name;Badge;Group;Monthly limit\r\n=1+1 [bold]Jörg;{BADGE};Staff;50,00\r\nEva;;;\r\n"
    (site.folder / "members.csv").write_bytes(sheet.encode("cp1252"))
    site.at("CP1", "plug 2")
    site.until_outlet("2", state="plugged")
    site.at("CP1", f"tap 2 {BADGE}")

    site.until_outlet("2", state="charging", who="=1+1 [bold]Jörg")
    site.until(lambda: site.outlet("2")["cost"] > 50_000, "five cents of energy")
    assert "row 3 (Eva): the badge is missing" in site.do("tangleway site show")
    site.at("CP1", "unplug 2")
    site.until_outlet("2", state="free")
    (site.folder / "members.csv").write_text(f"=1+1 [bold]Jörg,{BADGE}\n")


def bill_them_monthly(site):
    def bills():
        table = site.do("tangleway sessions export --data site.toml --by member")
        return list(csv.DictReader(table.splitlines()))

    site.until(bills, "the end of the member's sale")
    (bill,) = bills()

    assert (bill["member"], bill["sales"]) == ("'=1+1 [bold]Jörg", "1")
    assert float(bill["to bill"]) == pytest.approx(float(bill["kWh"]) * 9 * 0.8, abs=0.01)

    site.do(f"tangleway site refund {site.outlet('2')['last_receipt']} --reason gift")

    assert bills()[0]["to bill"] == "0.00"


def ocpp_messages(site):
    frames = site.do("tangleway site messages CP1")

    assert '"Authorize",{"idTag":"***"}' in frames
    assert "UnlockConnector" in frames
    assert BADGE not in frames
    assert STRANGER not in frames


def reset_the_stations(site):
    for station in ("CP1", "CP2"):
        assert site.ask(f"tangleway site reset {station} --reason frozen")["answer"] == "Accepted"
        site.until(
            lambda: site.do(f"tangleway site messages {station}").count("BootNotification") > 1,  # noqa: B023
            "the station's second start",
        )
    site.until_all_work()


def outlet_out_of_service(site):
    for outlet in "134":
        site.do(f"tangleway site close {outlet} --reason 'cable damaged'")
    site.stop("charger")
    site.start(START_SITE)

    def alerts():
        return [(it["about"], it["kind"]) for it in site.ask("tangleway site show")["alerts"]]

    site.until(lambda: sorted(alerts()) == [([it], "site-closed") for it in "134"], "reminders")

    for outlet in "134":
        assert site.until_outlet(outlet, state="closed")["why"].endswith(": cable damaged")
        site.do(f"tangleway site resume {outlet} --reason repaired")
        site.until_outlet(outlet, state="free")


def alerts_on_the_phone(site, notifications):
    site.until_all_work()
    notifications.clear()
    site.do("tangleway status --config kiosk.toml --check")

    site.kill("kiosk")
    site.disconnect("CP1")

    site.until(lambda: "kiosk: it is down" in "".join(notifications), "an alert about the kiosk")
    site.until(
        lambda: "outlet 1, 2: station 'CP1' is offline since" in "".join(notifications), "an alert"
    )
    assert site.outlet("1")["state"] == "offline"
    assert "nothing was done" in site.attempt("tangleway site unlock 1 --reason stuck").stderr
    assert site.attempt("tangleway status --config site.toml --check").returncode == 6
    refused = site.attempt("tangleway doctor charger --config site.toml")
    assert refused.returncode == 3
    assert "mill is running, and controls its devices" in refused.stderr

    site.start(START_KIOSK)
    site.connect("CP1")
    site.until(lambda: "Ended: kiosk" in "".join(notifications), "the end of an alert")
    site.until_all_work()
    assert "secret-topic" not in site.log("charger")


def uptime_and_failed_starts(site):
    site.stop()

    report = site.ask("tangleway site report")

    assert (report["total"]["attempts"], report["total"]["started"]) == (5, 3)
    assert {each["code"] for each in report["reasons"]} == {"ended", "unknown_badge"}
    assert all(0 < each["uptime"] < 1 for each in report["outlets"])
    assert "at the first try" in site.do("tangleway site report")


@pytest.mark.timeout(900)
def test_routine_staff_tasks_work_through_the_command_line(tmp_path):
    with (
        alert_phone() as (address, notifications),
        staffed_site(tmp_path / "mill", notify=address) as site,
    ):
        assert stat.S_IMODE((site.folder / "data/mill.sock").stat().st_mode) == 0o600
        code = site.new_card(20)
        assert "no outlet '99'" in site.attempt("tangleway kiosk code kiosk.toml mill 99").stderr

        it_does_not_start(site, code)
        receipt = stop_a_session(site, code)
        i_paid_too_much(site, receipt)
        start_one_for_free(site)
        my_cable_is_stuck(site)
        badges_from_a_sheet(site)
        bill_them_monthly(site)
        ocpp_messages(site)
        reset_the_stations(site)
        outlet_out_of_service(site)
        alerts_on_the_phone(site, notifications)
        uptime_and_failed_starts(site)
