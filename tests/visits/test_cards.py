"""One tap starts a charge, before or after the cable, and the next one stops it."""

import pytest
from msgspec.structs import replace

from tests.support.shares import slow_after
from tests.visits.stage import visit
from tests.visits.virtual_time import HOUR, MINUTE, rest, wait

CAR_ID = "VID:0012AB34CD56"


class WithoutProfiles:
    """A station that cannot limit its power, and so cannot hold 0 A."""

    def __init__(self, setup):
        super().__init__(setup)
        if self.protocol == "ocpp1.6":
            self.values["SupportedFeatureProfiles"] = "Core,RemoteTrigger"
        else:
            self.values["SmartChargingCtrlr.Available"] = "false"


class StartingEarly:
    """With OCPP 2.0.1, a station whose transaction begins with the card or with the cable."""

    def __init__(self, setup):
        super().__init__(setup)
        self.start_points = frozenset({"Authorized", "EVConnected"})
        self.stop_points = frozenset({"EVConnected"})


def starts_with_card(site, driver):
    return site.station.connectors[driver.number].transaction.id_tag == driver.rfid


@visit(usual=3)
@pytest.mark.parametrize("waits_s", slow_after(1, [10, 20 * MINUTE]))
async def test_one_rfid_tap_after_plugging_in_starts_the_charge(site, waits_s):
    await site.charger(outlets=2)
    driver = await site.driver()
    await driver.enrolled_earlier()
    await driver.plug()
    await wait(waits_s)
    driver.tap()
    await driver.expect_energy(has_phone=False)
    assert starts_with_card(site, driver)
    await driver.charge(1)
    await driver.leave()


@visit(usual=4)
async def test_tap_before_plugging_in_charges_only_that_car_not_an_unpaid_neighbour(site):
    await site.charger(outlets=2)
    driver, neighbour = await site.driver(2), await site.driver(1)
    await driver.enrolled_earlier()
    await neighbour.plug()
    await wait(10)
    driver.tap()
    await wait(40)
    await driver.plug()
    await driver.expect_energy(has_phone=False)
    await driver.charge(0.5)
    driver.tap()
    await wait(MINUTE)
    assert not driver.outlet.power_w
    assert not neighbour.got_wh
    await driver.leave()


@visit(usual=4)
@pytest.mark.parametrize("habit", slow_after(1, [object, WithoutProfiles]))
@pytest.mark.parametrize("is_card_first", [False, True])
async def test_second_rfid_tap_stops_the_charge(site, habit, is_card_first):
    await site.charger(habit=habit)
    driver = await site.driver()
    await driver.enrolled_earlier()
    if is_card_first:
        driver.tap()
        await wait(10)
    await driver.plug()
    await wait(10)
    if not is_card_first:
        driver.tap()
    await driver.expect_energy(has_phone=False)
    assert starts_with_card(site, driver) or (is_card_first and habit is WithoutProfiles)
    await driver.charge(0.5)
    driver.tap()
    await wait(MINUTE)
    assert not driver.outlet.power_w
    await driver.leave()


@visit(usual=3, drivers=["ocpp201"])
@pytest.mark.parametrize("is_card_first", [False, True])
async def test_rfid_charge_works_whether_the_tap_or_the_plug_in_starts_the_ocpp_transaction(
    site, is_card_first
):
    await site.charger(outlets=2, habit=StartingEarly)
    driver = await site.driver()
    await driver.enrolled_earlier()
    if is_card_first:
        driver.tap()
        await wait(50)
    await driver.plug()
    await wait(10)
    if not is_card_first:
        driver.tap()
    await driver.expect_energy(has_phone=False)
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=5)
async def test_rfid_tap_after_stopping_a_charge_starts_a_new_one(site):
    await site.charger()
    driver = await site.driver()
    await driver.enrolled_earlier()
    await driver.plug()
    for _ in range(2):
        await wait(10)
        driver.tap()
        await driver.expect_energy(has_phone=False)
        await driver.charge(0.2)
        driver.tap()
    await driver.leave()


@visit(usual=4)
async def test_card_that_started_a_charge_stops_it_at_a_reader_that_ignores_all_other_cards(site):
    await site.charger(outlets=2)
    station = site.station
    station.options = replace(station.options, deaf_reader=True)
    driver = await site.driver()
    await driver.enrolled_earlier()
    await driver.plug()
    driver.tap()
    await driver.expect_energy(has_phone=False)

    station.link.sent_frames.clear()
    station.tap(driver.number, "0BADCAFE")
    await wait(5)
    assert not [frame for frame in station.link.sent_frames if frame[2] == "Authorize"]
    await driver.charge(1)
    driver.tap()
    await wait(MINUTE)
    assert not driver.outlet.power_w
    await driver.leave()


@visit(usual=3, checked="ocpp16")
async def test_rfid_card_is_recognised_regardless_of_case_and_separators(site):
    await site.charger()
    driver = await site.driver()
    driver.rfid = "04:A1:B2:C3"
    await driver.enrolled_earlier()
    driver.rfid = "04a1b2c3"
    await driver.plug()
    driver.tap()
    await driver.expect_energy(has_phone=False)


@visit(usual=3, drivers=["ocpp16"])
async def test_rfid_card_linked_to_a_new_prepaid_card_no_longer_uses_the_old_one(site):
    await site.charger()
    before, driver = await site.driver(euros=1), await site.driver()
    await before.enrolled_earlier()
    await driver.enrolled_earlier()
    await driver.plug()
    driver.tap()
    await driver.expect_energy(has_phone=False)
    await driver.charge(0.5)
    await driver.leave()


@visit(usual=2)
async def test_an_unknown_card_starts_nothing(site):
    await site.charger()
    driver = await site.driver()
    await driver.plug()
    driver.tap()
    await wait(MINUTE)
    assert site.station.connectors[1].transaction is None
    assert not driver.got_wh


@visit(usual=3)
async def test_rfid_card_starts_a_charge_after_another_driver_paid_and_cancelled(site):
    await site.charger()
    first, second = await site.driver(), await site.driver()
    await second.enrolled_earlier()
    await first.scan()
    await first.pay()
    await wait(20)
    await first.press("Stop")
    await wait(5 * MINUTE)
    await second.plug()
    await wait(10)
    second.tap()
    await second.expect_energy(has_phone=False)
    await second.charge(0.5)
    await second.leave()


@visit(usual=9, checked="ocpp201")
async def test_car_enrolled_for_autocharge_starts_by_plugging_in_alone(site):
    await site.charger(kw=50, outlets=2)
    driver = await site.driver(kw=50)
    driver.car_id = CAR_ID
    await driver.enrol()
    driver.unplug()
    await rest(HOUR)
    await driver.plug()
    await driver.expect_energy(has_phone=False)
    await driver.charge(2)
    await driver.leave()


@visit(usual=3)
async def test_autocharge_starts_while_another_car_is_charging(site):
    await site.charger(outlets=2)
    driver, neighbour = await site.driver(1), await site.driver(2)
    driver.car_id = CAR_ID
    await neighbour.start()
    await driver.enrolled_earlier()
    await driver.plug()
    await driver.expect_energy(has_phone=False)
    await driver.charge(1)
    await driver.leave()


@visit(usual=3, checked="ocpp16")
async def test_autocharge_starts_once_the_offline_kiosk_is_back(site):
    await site.charger()
    driver = await site.driver()
    driver.car_id = CAR_ID
    await driver.enrolled_earlier()
    restart = site.beside(site.restart_kiosk(off_s=MINUTE))
    await driver.plug()
    await restart
    await driver.expect_energy(has_phone=False)
