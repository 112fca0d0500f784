"""A phone finds what it has paid, and a receipt can be checked against the sign."""

import re

import pytest

from ledger_core import TOKEN
from parking_agent import TollPricing
from parking_agent.settings import BarrierSettings
from tangleway.kiosk.sales.saved_sales import BANK_PAYER
from tangleway.kiosk.web import phones
from tangleway.kiosk.web.forms import Seal
from tangleway.negotiation import Element, ElementKind, Tariff
from tests.support.parking.queued_gate import QUEUED_GATE, Lane, QueuedGate
from tests.support.processes.kiosk_at_the_mill import new_card
from tests.support.town.shops import gate
from tests.visits.person import Person
from tests.visits.sale_stage import parked_at, until_state
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, now, rest, wait

ONE = {"usual": 20, "drivers": ["ocpp16"]}

HOURLY = Tariff(
    elements=(Element(kind=ElementKind.TIME, price=12 * TOKEN, from_s=300, whole_stay=True),)
)


@visit(**ONE)
async def test_scan_at_the_gate_leads_to_the_toll_that_was_paid_before_the_loop(site):
    QueuedGate.lanes = {"gate": Lane(site.clock)}
    barrier = BarrierSettings(driver=QUEUED_GATE, options={"sensor": True})
    await site.toll_gate(gate(gate=barrier, pricing=TollPricing(classes={"car": 3 * TOKEN})))
    payer = Person(site, await new_card(site.kiosk))
    await payer.scan("/at/gate")
    await payer.pay("Pay the toll")
    await until_state(payer.phone, "toll-paid")
    await wait(2 * MINUTE)

    await payer.scan("/at/gate")
    assert payer.phone.button("Open the barrier")
    passing = site.beside(QueuedGate.lanes["gate"].drive_through("car"))
    await wait(5)
    await payer.press("Open the barrier")
    await passing
    await wait(MINUTE)
    await payer.scan("/at/gate")
    assert payer.phone.button("Pay the toll")


@visit(**ONE)
async def test_phone_that_paid_by_bank_card_keeps_its_receipt_for_90_days_until_forget(site):
    await site.charger(bank=True)
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.2)
    driver.unplug()
    await until_state(driver.phone, "paid")
    assert driver.phone.button("Forget my card")
    assert driver.phone.cookies["bank"][1] > now() + 89 * 24 * HOUR

    await driver.scan("/")
    assert "/sale/" in driver.phone.link("Receipt")
    await driver.press("Forget my card")
    await driver.scan("/")
    assert not driver.phone.link("Receipt")


def test_cookie_has_room_for_a_bank_payment_on_each_of_90_days():
    payers = (*(f"{BANK_PAYER}{n:032x}" for n in range(phones.BANK_PAYERS_MAX - 1)), "older")
    cookie = phones.BankCookie.of(payers)
    assert cookie.all_payers == payers
    assert len(payers) > 90
    assert len(Seal(b"key").close(cookie, "")) < 4_000


async def receipt_after_leaving(parker):
    parker.drive_up("exit")
    await parker.pay_for_exit()
    await parker.get_through()
    await until_state(parker.phone, "paid")
    await wait(MINUTE)
    return await parker.phone.open(parker.phone.link("Receipt"))


@pytest.mark.parametrize(
    ("pricing", "cap"),
    [
        ({"day_maximum": 2 * TOKEN}, "costs at most 2.00 €"),
        ({"tariff": Tariff(elements=HOURLY.elements, maximum=2 * TOKEN)}, "limited to 2.00 €"),
    ],
)
@visit(**ONE)
async def test_receipt_of_a_capped_stay_names_the_free_time_and_the_cap(site, pricing, cap):
    parker = await parked_at(site, minutes=20, **{"tariff": HOURLY} | pricing)
    receipt = await receipt_after_leaving(parker)
    assert "The first 5 min are free" in receipt
    assert receipt.count(cap) == 1
    assert "not billed" not in receipt


@visit(**ONE)
async def test_receipt_of_a_long_stay_has_all_time_after_the_free_minutes_at_one_price(site):
    receipt = await receipt_after_leaving(await parked_at(site, minutes=185, tariff=HOURLY))
    assert re.search(r"Duration 3 h 5 min Parking 3 h( \d+ s)? at \S+ €/h \S+ € Total", receipt)


@visit(**ONE)
async def test_receipt_of_a_stay_names_what_an_outage_has_left_unbilled(site):
    async def is_cut_off():
        return True

    parker = await parked_at(site, minutes=6, tariff=HOURLY)
    await site.restart_kiosk()
    site.agent._backend.lacks_network = is_cut_off
    await rest(25 * MINUTE)
    site.agent._backend.lacks_network = None
    assert "was not billed" in await receipt_after_leaving(parker)
