"""Stations report currents, power and events in their own ways. Shares, pages and bills hold."""

import re
from dataclasses import replace

import pytest

from tangleway.lab.fakes.ocpp_link import QueuedCall
from tests.support.shares import slow_after
from tests.visits.small_site import arrive, get_habit, small_site
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


def report_currents(station, form, *, has_power):
    """Let a station report its currents in another form than one for each phase."""
    usual = station.meter_value

    def meter_value(*arguments):
        value = usual(*arguments)
        own = [each for each in value["sampledValue"] if each["measurand"] == "Current.Import"]
        others = [
            each
            for each in value["sampledValue"]
            if each not in own and (has_power or "Power" not in each["measurand"])
        ]
        if own:
            bare = {key: each for key, each in own[0].items() if key != "phase"}
            total_a = sum(float(each["value"]) for each in own)
            others += {
                "all": own,
                "none": [],
                "L1": own[:1],
                "N": [bare | {"phase": "N"}],
                "sum": [bare | {"value": f"{total_a:.1f}"}],
                "mean": [bare | {"value": f"{total_a / 3:.1f}"}],
                "L1-N": [each | {"phase": f"{each['phase']}-N"} for each in own],
            }[form]
        return value | {"sampledValue": others}

    station.meter_value = meter_value


@pytest.mark.parametrize(
    ("form", "has_power"),
    slow_after(
        3,
        [(each, True) for each in ("none", "L1", "N", "sum", "mean", "L1-N")]
        + [(each, False) for each in ("all", "L1", "none")],
    ),
)
@visit(usual=4, drivers=["ocpp16"])
async def test_cars_on_one_and_three_phases_share_equally(site, form, has_power):
    stations, fuse = await small_site(site, outlets=2)
    for station in stations.values():
        report_currents(station, form, has_power=has_power)
    drivers = [await arrive(site, 1), await arrive(site, 2, 7.36, phases=1)]
    await wait(8 * MINUTE)

    assert fuse.amperes == [16, 16]
    for station, driver in zip(stations.values(), drivers, strict=True):
        site.station = station
        await driver.leave()
    fuse.check()


@pytest.mark.parametrize("every_s", slow_after(1, [60, 10]))
@visit(usual=4, drivers=["ocpp16"])
async def test_status_page_shows_a_steady_power_despite_infrequent_meter_values(site, every_s):
    await site.charger(every_s=every_s)
    driver = await site.driver(kw=11)
    await driver.start()
    await wait(3 * MINUTE)
    for _ in range(12):
        await wait(13)
        shown_kw = float(re.search(r"Power ([\d.]+)", await driver.phone.open())[1])
        assert shown_kw == pytest.approx(11, rel=0.05)


async def reboot(station):
    station.power_off()
    await wait(40)
    station.power_on()
    await wait(MINUTE)


@pytest.mark.parametrize("ids", ["12", "11"])
@visit(usual=4, drivers=["ocpp201", "ocpp21"])
async def test_transaction_id_reused_after_a_reboot_is_billed_as_a_new_charge(site, ids):
    await site.charger(kw=11)
    station, report, keys = site.station, site.station.report, iter(ids)

    def report_with_id(connector, transaction, kind, **more):
        if kind == "Started":
            transaction.key = key = next(keys)
            station.profiles = [
                replace(each, transaction=key) if each.transaction else each
                for each in station.profiles
            ]
        report(connector, transaction, kind, **more)

    station.report = report_with_id
    for minutes in (1, 6):
        driver = await site.driver()
        await driver.start()
        await driver.draw(11, minutes * MINUTE)
        await driver.leave()
        await reboot(station)


@pytest.mark.parametrize("how", ["queued end", "all again", "resumed", "numbers again"])
@visit(usual=4, drivers=["ocpp201", "ocpp21"])
async def test_late_and_repeated_events_change_no_bill(site, how):
    await site.charger(kw=11)
    station, queue, sent = site.station, site.station.link.queue, []
    station.link.queue = lambda call: (sent.append(call), queue(call))
    first = await site.driver()
    await first.start()
    await wait(MINUTE)
    if how == "queued end":
        station.link.cut()
        await wait(2 * MINUTE)
        first.unplug()
        station.link.restore()
    elif how != "all again":
        get_habit(station, resumes=True, forgets_tx=True)
        connector = station.connectors[1]
        if how == "numbers again":
            connector.transaction.sequence = 0
        await reboot(station)
        trigger = "TxResumed" if site.driver_name == "ocpp21" else "AbnormalCondition"
        station.report(connector, connector.transaction, "Updated", trigger=trigger)
        await first.draw(11, 2 * MINUTE)
    await first.leave()

    repeated, second = sent[:] if how == "all again" else [], await site.driver()
    await second.start()
    for call in repeated:
        queue(QueuedCall(call.action, call.payload))
    await second.draw(11, 6 * MINUTE)
    await second.leave()
