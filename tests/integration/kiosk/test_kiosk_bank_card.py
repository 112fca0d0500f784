"""A stranger in Chromium pays by bank card at a third-party station; an accountant finds it."""

import csv
import datetime as dt
import re
import time
from decimal import Decimal
from pathlib import Path

import msgspec
import pytest

from ledger_core import TOKEN
from tangleway.buying import write_card
from tangleway.cli.kiosk import commands as kiosk_verbs
from tests.integration.kiosk.phone_browser import PHONE, needs_browser, tap, until_shown
from tests.integration.support.charging_street import ENERGY_PRICE
from tests.integration.support.mill import Mill
from tests.support.kiosk.stripe_checkout import DECLINED_CARD, checkout
from tests.support.patience import until
from tests.support.processes.browser import browser
from tests.support.processes.kiosk_at_the_mill import kiosk_settings, running_kiosk

CHARGED_KWH = 0.1
"""The test lowers Stripe's minimum to a cent, so that it need not charge for long."""

ADDRESS = 'address = "https://charge.example"'


@needs_browser
async def test_visitor_without_an_account_pays_a_charge_by_bank_card_in_a_real_browser(
    mill: Mill,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The kiosk's security headers allow the redirect to the payment page and back."""
    monkeypatch.setattr("tangleway.kiosk.bank.stripe.USUAL_MINIMUM", 1)
    monkeypatch.setattr("tests.support.kiosk.stripe_account.MINIMUM", 1)
    card = msgspec.structs.replace(mill.card(), currency="EUR")
    write_card(tmp_path / "kiosk-money.toml", card)
    async with checkout(time.time) as stripe:
        settings = kiosk_settings(mill, tmp_path, up_to=30 * TOKEN, **stripe.settings(tmp_path))
        async with running_kiosk(mill, settings), browser(tmp_path) as page:
            await page.open(f"{settings.address}/at/mill/2", **PHONE)
            await until_shown(page, "Your bank reserves 30.00")
            assert await page.run("document.documentElement.scrollWidth") == PHONE["width"]
            await tap(page, "button")
            await until_shown(page, "Checkout")
            await page.run(f"document.querySelector('input').value = '{DECLINED_CARD}'")
            await tap(page, "button")
            await until_shown(page, "declined")
            await tap(page, "button")

            await until_shown(page, "Plug in now")
            await mill.plug(2)

            async def has_charged() -> bool:
                shown = await until_shown(page, "kWh")  # At first, that is only the price's unit.
                energy = re.search(r"([\d.]+)\skWh", shown)
                return bool(energy) and float(energy[1]) >= CHARGED_KWH

            await until(has_charged, "energy")
            await tap(page, "[value=stop]")
            await until_shown(page, "Charge again")
            await tap(page, "[href$=receipt]")
            receipt = await until_shown(page, "Paid with a bank card")
            assert page.trouble == []

        ((status, cents),) = await stripe.money()
    assert status == "succeeded"
    assert cents / 100 == pytest.approx(mill.charged_wh(2) * ENERGY_PRICE / 1e9, abs=0.06)

    file = tmp_path / "kiosk.toml"
    file.write_text('card = "kiosk-money.toml"\nsellers = ["mill"]\ndata = "kiosk"\n' + ADDRESS)
    capsys.readouterr()
    kiosk_verbs.export(file)
    (row,) = csv.DictReader(capsys.readouterr().out.splitlines())
    (session,) = stripe.sessions.values()
    assert (row["payment id"], row["paid"]) == (session.intent, f"{cents / 100:.2f}")
    assert Decimal(row["ledger"]) + Decimal(row["rounding"]) == Decimal(row["paid"])
    assert all(row[each] and row[each] in receipt for each in ("payment id", "receipt", "paid"))

    day, one_day = dt.datetime.fromisoformat(row["ended"]), dt.timedelta(days=1)
    for since, until_day, rows in (day, day, 1), (day + one_day, None, 0), (None, day - one_day, 0):
        kiosk_verbs.export(file, since=since, until=until_day)
        assert len(capsys.readouterr().out.splitlines()) == 1 + rows
