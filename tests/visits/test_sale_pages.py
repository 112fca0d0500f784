"""A sale's page says what is true, and its sums are those of the bill."""

import re

import pytest

from charger_agent.staff.outlet_states import cost_so_far
from ledger_core import TOKEN
from tangleway.negotiation import DialogueState
from tangleway.runtime.accounts import ReceiptBook
from tests.support.shares import slow_after
from tests.visits.habit_stage import having
from tests.visits.sale_stage import (
    BANDS,
    START_FEE,
    add_to_card,
    open_at,
    parked_at,
    refund_sale,
    seconds_until,
    until_state,
)
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait

ONE = {"usual": 20, "drivers": ["ocpp16"]}


@visit(**ONE)
async def test_ready_by_shows_start_and_cost_before_the_payment_and_the_bill_agrees(site):
    await open_at(site, "21:40", kw=11)
    driver = await site.driver()
    phone = driver.phone
    await driver.scan()
    await driver.press("Show start and cost", code=driver.code, ready_by="07:00", kwh="10")
    assert "Starts at about 22:00 ≈ 2.00 €" in phone.text
    assert "Estimated for 10 kWh at 11.0 kW" in phone.text
    assert "other cars" not in phone.text
    day_kwh = 11 * seconds_until(site, "22:00") / HOUR
    assert phone.sums("estimate-now") == [pytest.approx(2 + 0.20 * day_kwh, abs=0.01)]

    await driver.press("charge for up to", ready_by="07:00", kwh="10")
    await driver.plug()
    await until_state(phone, "waits-for-price")
    assert "Starts at about 22:00" in phone.text
    assert "Price at 22:00: 0.20 €/kWh Price now: 0.40 €/kWh" in phone.text.replace(" :", ":")
    await rest(seconds_until(site, "22:00"))
    await driver.draw(11, HOUR, kwh=10)
    driver.unplug()
    await driver.check_price(2.00, tolerance=0.05)


@visit(**ONE)
async def test_car_that_starts_just_before_the_night_names_the_price_that_it_waits_for(site):
    await open_at(site, "21:45", kw=11, outlets=3, site_kw=22)
    driver = await site.driver()
    await driver.scan()
    await driver.press("charge for up to", code=driver.code, ready_by="01:00", kwh="20")
    await driver.plug()
    await until_state(driver.phone, "waits-for-price")
    assert "Starts at about 21:5" in driver.phone.text
    assert "Price at 22:00: 0.20 €/kWh" in driver.phone.text.replace(" :", ":")


@pytest.mark.parametrize(("euros", "cost_max"), [(100, 8), (6, 6)])
@visit(**ONE)
async def test_estimate_at_a_small_connection_names_the_cost_of_an_earlier_start(
    site, euros, cost_max
):
    await open_at(site, "21:00", kw=11, outlets=3, site_kw=22)
    driver = await site.driver(euros=euros)
    await driver.scan()
    await driver.press("Show start and cost", code=driver.code, ready_by="01:00", kwh="20")
    assert driver.phone.sums("estimate") == [pytest.approx(4, abs=0.1)]
    assert f"can start earlier. This energy then costs up to {cost_max}.00 €" in driver.phone.text


@pytest.mark.parametrize(
    ("opens", "ready_by", "kwh", "euros", "start"),
    [
        ("19:00", "07:00", "", 100, "22:00"),
        ("14:00", "23:00", "30", 100, "19:49"),
        ("19:00", "01:00", "", 5, "22:00"),
        ("19:00", "01:00", "", 100, ""),
        ("07:00", "17:00", "10", 100, ""),
    ],
)
@visit(**ONE)
async def test_estimated_start_is_the_one_that_the_site_plans(
    site, *, opens, ready_by, kwh, euros, start
):
    await open_at(site, opens)
    driver = await site.driver(euros=euros)
    phone = driver.phone
    await driver.scan(f"/card/{driver.code}")
    await driver.press("Use it")
    await driver.scan(f"{driver.path}?ready_by={ready_by}&kwh={kwh}")
    assert (f"Starts at about {start}" if start else "Starts now") in phone.text

    await driver.press("charge for up to", ready_by=ready_by, kwh=kwh)
    await driver.plug()
    await wait(2 * MINUTE)
    await phone.open()
    assert phone.state == ("waits-for-price" if start else "charging")
    if start:  # The trial in which the site measures the car's power delivers a little.
        planned = re.search(r"Starts at about ([\d:]+)", phone.text)[1]
        assert 0 <= seconds_until(site, planned) - seconds_until(site, start) <= MINUTE + 1


@pytest.mark.parametrize(("is_restarted", "habits"), [(False, ""), (True, ""), (False, "everest")])
@visit(usual=20, drivers=["ocpp16", "ocpp201"])
async def test_charge_now_starts_a_waiting_purchase_with_one_start_fee(site, is_restarted, habits):
    await open_at(site, "19:00", kw=11, fees=START_FEE, habit=having(habits))
    driver = await site.driver()
    await driver.scan()
    await driver.press("charge for up to", code=driver.code, ready_by="07:00")
    await driver.plug()
    await until_state(driver.phone, "waits-for-price")
    await wait(5 * MINUTE)
    assert not driver.outlet.power_w

    button = driver.phone.button("Charge now")
    for _ in range(2):
        await driver.phone.open(*button)
        assert driver.phone.state == "starting"
    if is_restarted:
        await site.restart_kiosk()
    await driver.expect_energy()
    await driver.charge(2)
    await driver.phone.open(*button)  # The page from before, after Back.
    assert driver.phone.state == "charging"
    assert "Ready by" not in driver.phone.text

    driver.unplug()
    await driver.check_price(0.50 + driver.got_wh * 0.40 / 1000)
    await driver.phone.open()
    await driver.scan(driver.phone.link("Receipt"))
    assert "Fee 0.50 €" in driver.phone.text
    assert driver.phone.text.count("at 0.40 €/kWh") == 1
    (issued,) = ReceiptBook(site.folder / "receipts").of_sale(driver.phone.address.split("/")[-2])
    fees = [(each.kind, each.amount) for each in issued.content.lines if not each.quantity]
    assert fees == [("flat", TOKEN // 2)]
    assert "Reduction" not in driver.phone.text


@visit(**ONE)
async def test_time_that_cannot_be_met_is_bought_only_after_a_warning(site):
    await open_at(site, "21:54")
    driver = await site.driver()
    await driver.scan()
    choice = {"ready_by": "22:00", "kwh": "100"}
    await driver.press("charge for up to", code=driver.code, **choice)
    assert "Your car cannot be ready in time" in driver.phone.text
    assert "at 11.0 kW, your car gets about 0.9 kWh by 22:00" in driver.phone.text

    await driver.press("charge for up to", **choice)
    await driver.plug()
    await driver.expect_energy()
    await wait(6 * MINUTE)
    assert "Ready by" not in await driver.phone.open()


@visit(**ONE)
async def test_page_warns_of_a_low_card_and_explains_the_trial(site):
    await open_at(site, "14:00")
    driver = await site.driver(euros=5)
    await driver.scan(f"{driver.path}?ready_by=23:00")
    assert "the site plans for a large charge" in driver.phone.text
    await driver.press("charge for up to", code=driver.code, ready_by="23:00", kwh="40")
    await driver.plug()
    await until_state(driver.phone, "charging")
    assert "so that the site can measure its power" in driver.phone.text
    await until_state(driver.phone, "waits-for-price")
    assert "ends at 5.00 €, which buys at most 25 kWh" in driver.phone.text


@visit(**ONE)
async def test_form_that_is_sent_after_its_hour_buys_nothing(site):
    await open_at(site, "21:54")
    driver = await site.driver()
    await driver.scan()
    await wait(6 * MINUTE)
    await driver.press("charge for up to", code=driver.code, ready_by="22:00")
    assert driver.phone.state == "outlet"
    assert "This time has passed" in driver.phone.text
    assert not driver.phone.sums("estimate-now")
    await driver.check_price(0)


@pytest.mark.parametrize("kwh", slow_after(2, [0.6, 1.5, 0.1]))
@visit(**ONE)
async def test_running_cost_with_a_start_fee_is_what_stop_costs(site, kwh):
    await site.charger(fees=START_FEE)
    driver = await site.driver()
    phone = driver.phone
    await driver.start()
    await driver.draw(11, 10 * MINUTE, kwh=kwh)
    due = 0.40 * kwh + 0.50 * min(1, kwh)
    (shown,) = phone.sums("cost")
    assert shown == pytest.approx(due, abs=0.02)

    await driver.press("Stop")
    await until_state(phone, "paid")
    assert phone.sums("paid") == [shown]
    await wait(MINUTE)
    await driver.scan(phone.link("Receipt"))
    assert sum(phone.sums("line")) == pytest.approx(shown)
    assert "Reduction" not in phone.text
    assert ("Below 1 kWh, you pay only a part of the fee" in phone.text) is (kwh < 1)


@visit(**ONE)
async def test_staff_see_no_start_fee_for_a_purchase_without_a_cable(site):
    await site.charger(fees=START_FEE)
    driver = await site.driver()
    await driver.scan()
    await driver.pay()
    await until_state(driver.phone, "plug-in")
    await wait(20)
    entries = await site.town.entries(site.name)
    sales = [DialogueState.decode(each.snapshot) for each in entries]
    assert [cost_so_far(each) for each in sales if each.bill.chunks] == [0]


@pytest.mark.parametrize(
    ("euros", "up_to", "reason"),
    [(1, 80, "Your card holds too little to charge any more"), (9, 1, "agreed amount is reached")],
)
@visit(**ONE)
async def test_ended_charge_names_the_limit_that_it_has_reached(site, euros, up_to, reason):
    await site.charger(up_to=up_to * TOKEN)
    driver = await site.driver(kw=22, euros=euros)
    await driver.start()
    await until_state(driver.phone, "charging")
    assert driver.phone.sums("at-most") == [1]
    await until_state(driver.phone, "paid", within_s=10 * MINUTE)
    assert reason in driver.phone.text


@visit(**ONE)
async def test_stop_leads_to_stopping_also_after_a_double_tap(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.charge(0.5)
    button = driver.phone.button("Stop")
    await driver.phone.open(*button)
    assert driver.phone.state == "stopping"
    assert "<title>Stopping" in driver.phone.page
    assert not driver.phone.button("Stop")

    await driver.phone.open(*button)
    assert driver.phone.state in {"stopping", "settling", "paid"}
    await until_state(driver.phone, "paid")


@visit(**ONE)
async def test_page_shows_no_saved_figures_as_new_after_a_restart(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await wait(35)
    await driver.phone.open()
    (before,) = driver.phone.sums("cost")

    await site.restart_kiosk(off_s=1, starts_s=0.5)
    await driver.phone.open()
    assert driver.phone.state == "reconnecting"
    assert "kW" not in driver.phone.text.replace("€/kWh", "")
    await until_state(driver.phone, "charging")
    assert driver.phone.sums("cost")[0] >= before


@visit(**ONE)
async def test_parked_page_shows_the_first_band_at_once(site):
    await site.car_park(pricing={"tariff": BANDS})
    parker = await site.parker()
    await parker.enter()
    await until_state(parker.phone, "parked")
    assert parker.phone.sums("cost") == [1.40]


@visit(**ONE)
async def test_exit_with_nothing_due_asks_for_no_payment(site):
    parker = await parked_at(site, minutes=1, free_s=30 * MINUTE)
    await site.restart_kiosk()
    await until_state(parker.phone, "exit-free")
    assert "You owe" not in parker.phone.text
    assert "Pay first" not in parker.phone.text
    parker.drive_up("exit")
    await parker.press("Open the exit")
    await parker.get_through()


@pytest.mark.parametrize(
    ("pricing", "minutes", "due"),
    [({"day_maximum": 8 * TOKEN}, 3 * 60, 2.00), ({"tariff": BANDS}, 70, 1.40)],
)
@visit(**ONE)
async def test_exit_reserves_no_more_than_the_cap_or_the_band(site, pricing, minutes, due):
    parker = await parked_at(site, minutes=minutes, **pricing)
    await until_state(parker.phone, "due")
    assert parker.phone.sums("due") == [pytest.approx(due)]
    assert "at most" not in parker.phone.text

    parker.drive_up("exit")
    await parker.press("Pay and open the exit")
    await parker.get_through()


@visit(**ONE)
async def test_refusal_at_the_exit_names_the_debt_and_goes_once_the_card_has_enough(site):
    parker = await parked_at(site, minutes=3 * 60, euros=7, day_maximum=8 * TOKEN)
    phone = parker.phone
    await until_state(phone, "due")
    await parker.press("Pay and open the exit")
    assert "use another card" in phone.text
    assert set(re.findall(r"([\d.]+) €", phone.text)) == {"2.00", "1.00", "6.00"}

    await add_to_card(site, parker.code, euros=3)
    await phone.open()
    assert (phone.state, phone.sums("balance"), phone.sums("paid")) == ("due", [4], [6])
    assert "use another card" not in phone.text


@pytest.mark.parametrize("is_restarted", [False, True])
@visit(**ONE)
async def test_receipt_of_a_stay_names_its_band_and_duration(site, is_restarted):
    parker = await parked_at(site, minutes=30, tariff=BANDS)
    if is_restarted:
        await site.restart_kiosk()
        await rest(45 * MINUTE)
    text = await receipt_after_leaving(parker)
    if is_restarted:
        assert "Duration 1 h 15 min Parking Price for a stay of 1 h to 2 h 2.80 € Total" in text
    else:
        assert "Duration 30 min Parking Price for a stay of up to 1 h 1.40 € Total" in text


@visit(**ONE)
async def test_receipt_of_a_stay_has_no_reduction_after_a_jump_of_the_clock(site):
    parker = await parked_at(site, minutes=5)
    site.clock.offset_us += 3 * HOUR * 10**6
    await wait(2 * MINUTE)
    assert "Reduction" not in await receipt_after_leaving(parker)
    assert [pytest.approx(sum(parker.phone.sums("line")))] == parker.phone.sums("total")


@visit(**ONE)
async def test_receipt_shows_a_refund_and_links_its_credit_note(site):
    await site.charger()
    driver = await site.driver()
    await driver.start()
    await driver.draw(11, 15 * MINUTE, kwh=2.5)
    await driver.leave()
    await refund_sale(site, euros=0.30)
    await driver.phone.open()
    await driver.scan(driver.phone.link("Receipt"))
    assert "You got 0.30 € back. After the refund, you have paid 0.70 €." in driver.phone.text
    await driver.scan(driver.phone.link("Credit note"))
    assert driver.phone.sums("total") == [-0.30]


async def receipt_after_leaving(parker):
    parker.drive_up("exit")
    await parker.pay_for_exit()
    await parker.get_through()
    await until_state(parker.phone, "paid")
    await wait(MINUTE)
    return await parker.phone.open(parker.phone.link("Receipt"))
