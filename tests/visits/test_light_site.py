"""A steady charge is read when its station reports, and saved when it is paid."""

import re
from collections import Counter

import pytest

from charger_agent.drivers.ocpp.charger import OcppCharger
from tangleway.runtime import MemoryJournal
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


def count_calls(monkeypatch, calls, owner, name):
    method = getattr(owner, name)

    def counted(*arguments, **more):
        calls[name] += 1
        return method(*arguments, **more)

    monkeypatch.setattr(owner, name, counted)


@visit(usual=4, checked="ocpp201")
async def test_steady_charge_causes_few_meter_reads_and_journal_writes(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await wait(MINUTE)

    calls = Counter()
    with pytest.MonkeyPatch.context() as patch:
        count_calls(patch, calls, OcppCharger, "meter")
        count_calls(patch, calls, MemoryJournal, "save")
        count_calls(patch, calls, MemoryJournal, "note_all")
        await wait(9 * MINUTE)

    assert 54 <= calls["meter"] <= 70  # The station has sent 54 values.
    assert calls["save"] <= 5 * 4  # Site and kiosk save a chunk and a voucher every two minutes.
    assert calls["note_all"] <= 15
    await driver.leave()


@visit(usual=4, drivers=["ocpp16"])
async def test_status_page_shows_the_current_energy_between_two_vouchers(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await wait(MINUTE)

    for _ in range(8):
        await wait(15)
        await driver.phone.open()
        shown_wh = 1000 * float(re.search(r"Energy\s+([\d.]+)\s*kWh", driver.phone.text)[1])
        assert -10 <= driver.got_wh - shown_wh <= 50  # An interval has 31 Wh.
        assert re.search(r"Power\s+1[01]", driver.phone.text)
        assert re.search(r"(?s)Charging.*Price now: 0\.\d\d", driver.phone.text)
    await driver.leave()
