"""What staff see of a station's faults and cables, also after a restart of the site."""

import gc

import msgspec
import pytest

from charger_agent.drivers.ocpp.states.fault_texts import FAULTS
from charger_agent.staff import SiteCommand, site_socket
from ledger_core import TOKEN
from tangleway.lab.fakes.ocpp16 import FAULTS as ERROR_CODES
from tangleway.runtime import end_tasks
from tangleway.runtime.links import ask_agent_async
from tests.ordinary.nights.garage import badge_of
from tests.ordinary.nights.plan import Night, Outage, Stay
from tests.ordinary.nights.staffed_garage import watch
from tests.visits.habit_stage import record_requests
from tests.visits.virtual_time import wait

DRIVERS = ["ocpp16", "ocpp201"]


async def restart(garage):
    await end_tasks(garage.kiosk_task)
    await end_tasks(garage.seller_task)
    await wait(10)
    await garage._start()


async def rows(garage):
    await wait(90)
    return (await garage.ask()).outlets


def test_each_ocpp_error_code_has_a_description():
    assert FAULTS.keys() == ERROR_CODES


@pytest.mark.parametrize("driver", DRIVERS)
def test_station_fault_is_shown_after_a_site_restart_until_station_or_staff_clear_it(driver):
    stays = [Stay(4, "nobody", 20, 22, 5)]
    habits = dict.fromkeys(range(1, 5), ("quiet_states",))

    async def observe(garage):
        await garage.until(20.01)
        stations = [garage.bays[each].station for each in (1, 2, 3)]
        for each in stations:
            each.break_down(1, "InternalError" if each is stations[1] else "GroundFailure")
        before = await rows(garage)
        await restart(garage)
        after = await rows(garage)

        stations[0].repair(1)
        stations[1].send_status = stations[2].send_status = lambda _: None
        stations[1].repair(1)
        stations[1].reset("HardReset")
        command = msgspec.json.encode(SiteCommand(verb="resume", target="3"))
        await ask_agent_async(site_socket(garage._file, garage.site.name), command, within_s=30)
        return before, after, await rows(garage)

    before, after, cleared = watch(Night(stays, habits=habits, driver=driver), observe)
    assert [each.state for each in after] == ["faulted"] * 3 + ["plugged"]
    assert "station 'CP1' reports a" in before[0].why
    assert after[0].why == f"{before[0].why} (last reported 20:00)"
    assert [each.state for each in cleared] == ["free"] * 3 + ["plugged"]


@pytest.mark.parametrize("driver", DRIVERS)
def test_changes_while_the_site_is_down_are_found_although_no_state_is_reported(driver):
    habits = dict.fromkeys((1, 2, 3), ("quiet_states",))

    async def observe(garage):
        await garage.until(20.01)
        stations = [garage.bays[each].station for each in (1, 2)]
        for each in stations:
            each.break_down(1, "InternalError")
        await rows(garage)
        await end_tasks(garage.kiosk_task, garage.seller_task)
        for each in stations:
            each.repair(1)
        garage.bays[3].station.plug_in(1, 11_000)
        await restart(garage)
        return await rows(garage), [each.connectors[1].reservation for each in stations]

    stays = [Stay(2, "nobody", 20, 22, 5), Stay(3, "nobody", 21, 22, 5)]
    night = Night(stays, habits=habits, driver=driver)
    after, reservations = watch(night, observe)
    # The answer `Occupied` does not show that the second station was repaired.
    assert [each.state for each in after[:3]] == ["free", "faulted", "plugged"]
    assert reservations == [None, None]


def test_cable_that_only_a_reservation_has_shown_may_have_used_its_only_start():
    async def observe(garage):
        await garage.site.town.grant("driver", 50 * TOKEN)
        await garage.until(20.02)
        await garage.buy("driver", 1, for_s=60)
        await restart(garage)
        await rows(garage)
        await garage.buy("driver", 1, for_s=60)
        await rows(garage)
        return [each.text for each in (await garage.ask()).alerts]

    night = Night([Stay(1, "nobody", 20, 23, 30)], habits={1: ("quiet_states", "starts_once")})
    (alert,) = watch(night, observe)
    assert "once for each cable" in alert


def test_only_car_at_a_forgetful_station_gets_what_is_free_and_its_row_names_the_limit():
    async def observe(garage):
        await garage.until(20.02)
        return (await rows(garage))[0]

    stays = [Stay(1, "member", 20, 30, 60, amperes=32)]
    row = watch(Night(stays, site_a=20, outlet_a=32, habits={1: ("no_default",)}), observe)
    assert (row.power_w, row.why) == (13_800, "13.8 of 22 kW: site limit")


def test_a_fault_of_the_whole_station_raises_an_alert_until_it_ends():
    async def observe(garage):
        await garage.until(20.01)
        found, link = [], garage.bays[1].station.link
        for status, code in (("Faulted", "PowerMeterFailure"), ("Available", "NoError")):
            link.send("StatusNotification", {"connectorId": 0, "status": status, "errorCode": code})
            await wait(90)
            found.append([each.text for each in (await garage.ask()).alerts])
        return found

    (alert,), none = watch(Night([Stay(1, "nobody", 20, 22, 5)]), observe)
    assert "station 'CP1' reports a broken meter" in alert
    assert none == []


def test_station_that_reconnects_after_rebooting_with_the_site_is_soon_shown_as_charging(caplog):
    async def observe(garage):
        await garage.until(20.03)
        station = garage.bays[1].station
        station.power_off()
        await restart(garage)
        await wait(5)
        station.power_on()
        seen = []
        for _ in range(25):
            await wait(3)
            if garage.seller.trade.power.stations["1"].is_online:
                seen.append((await garage.ask()).outlets[0])
        return seen

    seen = watch(Night([Stay(1, "member", 20, 23, 30)]), observe)
    assert sum("offline" in f"{each.state} {each.why}" for each in seen) <= 3
    assert seen[-10].state == "charging"
    gc.collect()
    assert "never retrieved" not in caplog.text


def test_same_transaction_continues_after_a_restart_although_its_register_has_fallen():
    async def observe(garage):
        await garage.until(20.2)
        connector = garage.bays[1].station.connectors[1]
        running = connector.transaction
        places = garage.seller.trade.overview.parts.places
        register = places.saved_register("1", garage.seller.trade.site.outlets["1"].dialogue)
        ahead = msgspec.structs.replace(register, device_wh=register.device_wh + 50_000)
        await places.record_register("1", ahead)
        await restart(garage)
        return (await rows(garage))[0].state, connector.transaction is running

    assert watch(Night([Stay(1, "member", 20, 23, 30)]), observe) == ("charging", True)


def test_rfid_charge_sends_no_reservation_and_its_stop_is_not_answered_as_invalid():
    async def observe(garage):
        station, answers = garage.bays[1].station, []
        requests, call = record_requests(station), station.link.call

        async def record(action, payload):
            answers.append((action, await call(action, payload)))
            return answers[-1][1]

        station.link.call = record
        await garage.until(20.1)
        station.tap(1, badge_of(1))
        await wait(30)
        return [action for action, _ in requests], dict(answers), station.values

    actions, answers, values = watch(Night([Stay(1, "member", 20, 23, 30)]), observe)
    assert "ReserveNow" not in actions
    assert answers["StopTransaction"] == {}
    assert "SoC" not in values["MeterValuesSampledData"]


@pytest.mark.parametrize("driver", DRIVERS)
@pytest.mark.parametrize("comes", [22.31, 22.4], ids=["at once", "later"])
def test_transaction_end_missing_from_the_journal_does_not_block_the_next_car(driver, comes):
    """As after a restore from a backup that was made during a charge."""
    stays = [Stay(1, "member", 22, 22.2, 60), Stay(1, "member", comes, 24, 60)]
    outages = Outage(22.1, "restart", 12), Outage(comes + 0.1, "network", 1, (1,))

    async def observe(garage):
        found = []
        for hour in (comes + 0.08, comes + 0.2):
            await garage.until(hour)
            found += [(each.state, each.power_w) for each in (await garage.ask()).outlets]
        return found

    night = Night(stays, outages, habits={1: ("no_stop",)}, driver=driver)
    assert watch(night, observe) == [("charging", 11_040)] * 2


@pytest.mark.parametrize(
    ("driver", "later"),
    [
        ("ocpp16", [Stay(1, "member", 22.25, 24, 60, taps_s=400)]),
        ("ocpp201", [Stay(1, "member", 22.3055, 24, 60, taps_s=1)]),
        (
            "ocpp201",
            [Stay(1, "member", 22.3055, 22.4, 60, taps_s=30), Stay(1, "member", 22.42, 24, 60)],
        ),
    ],
    ids=["a start with the cable in", "a start during the request to stop", "unplugging"],
)
def test_new_start_or_unplugging_closes_a_transaction_whose_end_was_lost(driver, later):
    async def observe(garage):
        await garage.until(22.5)
        return [(each.state, each.power_w) for each in (await garage.ask()).outlets]

    stays, outages = [Stay(1, "member", 22, 22.2, 60), *later], (Outage(22.1, "restart", 12),)
    night = Night(stays, outages, habits={1: ("no_stop",)}, driver=driver)
    assert watch(night, observe) == [("charging", 11_040)]
