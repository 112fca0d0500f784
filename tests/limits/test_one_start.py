"""A stranger who pays first and stops does not use up the only start that a cable has."""

import pytest

from tests.limits.repeating import repeated
from tests.support.kiosk.cables import pay, until_charging
from tests.support.ocpp.one_start import OneStart16, OneStart201, open_kerb
from tests.support.shares import slow_after
from tests.support.town.town import GRANT

WANTED_WH = 100


class Signs16(OneStart16):
    signs = True


class Signs201(OneStart201):
    signs = True


class SixAmperes(OneStart16):
    """It takes no limit below 6 A, so it cannot pause."""

    def set_profile(self, payload):
        periods = self.read_profile(payload["csChargingProfiles"]).periods
        is_low = any(limit_w < 4_140 for _, limit_w in periods)
        return "Rejected" if is_low else super().set_profile(payload)


STATIONS = {
    "pauses": (OneStart16, {}),
    "1.6 signs": (Signs16, {}),
    "2.0.1 signs": (Signs201, {}),
    "1.6 takes no limits": (OneStart16, {"limits": "none"}),
    "2.0.1 takes no limits": (OneStart201, {"limits": "none"}),
    "6 A": (SixAmperes, {}),
}


async def charge_after_strangers(kerb, name, cards):
    """Let strangers pay for a driver's car and stop, one after the other; return all sales."""
    at, clock = kerb.at, kerb.at.town.clock
    strangers = [await pay(at, f"{name} {each}", card) for each, card in enumerate(cards)]
    await clock.sleep(3)
    driver = await pay(at, name)
    await clock.sleep(3)
    await kerb.station.plug_in()

    while not (driver.progress and driver.progress.energy_wh >= WANTED_WH):
        assert not driver.is_over.is_set(), driver.sale.reason
        for each in [*strangers, driver]:
            await at.kiosk.confirm_takeover(each)  # if its page asks
        for each in strangers:
            if each.is_charging.is_set():
                each.stop()
        await clock.sleep(1)
    assert strangers[0].sale.energy_wh

    await kerb.station.unplug()
    for each in [*strangers, driver]:
        each.stop()
        await each.is_over.wait()
    return [each.sale for each in [*strangers, driver]]


@pytest.mark.parametrize("station", STATIONS)
async def test_driver_charges_after_several_other_payers_started_and_stopped_at_its_cable(
    town, monkeypatch, station
):
    kind, options = STATIONS[station]
    async with open_kerb(town, monkeypatch, kind, **options) as kerb:
        sales = await charge_after_strangers(kerb, "anna", [await kerb.at.card() for _ in range(3)])

        assert sum(each.energy_wh for each in sales) == pytest.approx(kerb.delivered_wh, abs=10)
        assert sum(each.paid for each in sales) == town.balance("mill")
        assert bool(kerb.asked("ChangeAvailability")) == (station != "pauses")
        assert kerb.station.is_operative


@pytest.mark.parametrize("station", ["1.6 signs", "2.0.1 takes no limits"])
@repeated(short=2)
async def test_each_driver_charges_although_an_attacker_pays_first_and_stops_every_time(
    flood, town, monkeypatch, station
):
    kind, options = STATIONS[station]
    await town.grant("kiosk", 10 * GRANT)
    async with open_kerb(town, monkeypatch, kind, **options) as kerb:
        cards = [await kerb.at.card() for _ in range(flood.keys)]
        for number, owner in enumerate(flood.owners()):
            await charge_after_strangers(kerb, f"driver {number}", [cards[owner]])
            await town.clock.sleep(10)

        assert len(kerb.asked("ChangeAvailability")) == 2 * flood.times


@pytest.mark.parametrize("kind", slow_after(2, [OneStart16, OneStart201, Signs16, Signs201]))
@pytest.mark.parametrize("refuses", [False, True], ids=["takes orders", "refuses a second order"])
@pytest.mark.parametrize(
    ("stop_s", "cable_s", "start_delay_s"),
    slow_after(
        1, [(2, 20, 0.3), (2, 70, 0.3), (19, 20, 0.3), (24, 20, 8), (40, 90, 8), (59, 59, 8)]
    ),
)
async def test_driver_charges_after_another_payer_stopped_before_any_energy_flowed(
    town, monkeypatch, kind, refuses, stop_s, cable_s, start_delay_s
):
    """That costs the other payer nothing, and leaves its start in the station."""
    habits = {"refuses_second_order": refuses, "start_delay_s": start_delay_s}
    async with open_kerb(town, monkeypatch, type("Habits", (kind,), habits)) as kerb:
        stranger = await pay(kerb.at, "stranger")
        await town.clock.sleep(1)
        driver = await pay(kerb.at, "driver")
        for second in range(max(stop_s, cable_s) + 1):
            if second == stop_s:
                stranger.stop()
            if second == cable_s:
                await kerb.station.plug_in()
            await town.clock.sleep(1)

        await until_charging(kerb.at, driver)


def slow(kind):
    """Return a station that can start again after 45 seconds.

    A Wallbox Pulsar Plus needs 30 or more (ConnectorIO/connectorio-addons PR 151).
    """

    class Slow(kind):
        def remote_start(self, payload):
            if self.is_used and self.now_s < self.plug.ended_at_s + 45:
                return "Rejected"
            self.is_used = False
            return super().remote_start(payload)

    return Slow


@pytest.mark.parametrize("kind", [OneStart16, OneStart201])
async def test_station_that_is_slow_to_allow_a_second_start_is_not_taken_out_of_service(
    town, monkeypatch, kind
):
    async with open_kerb(town, monkeypatch, slow(kind), starts_once=False) as kerb:
        await charge_after_strangers(kerb, "anna", [await kerb.at.card()])
        assert not kerb.asked("ChangeAvailability")


@pytest.mark.parametrize("kind", [OneStart16, OneStart201])
async def test_driver_who_unplugs_while_the_station_is_busy_does_not_pay_for_the_next_car(
    town, monkeypatch, kind
):
    monkeypatch.setattr("tangleway.kiosk.kiosk.CABLE_US", 180_000_000)  # to save time
    async with open_kerb(town, monkeypatch, slow(kind), starts_once=False) as kerb:
        stranger, driver = await pay(kerb.at, "stranger"), await pay(kerb.at, "driver")
        await town.clock.sleep(3)
        await kerb.station.plug_in()
        await town.clock.sleep(240)
        await kerb.at.kiosk.confirm_takeover(driver)
        stranger.stop()
        await town.clock.sleep(12)
        assert driver.sale.dialogue

        await kerb.station.unplug()
        await town.clock.sleep(45)  # longer than a replug
        await kerb.station.plug_in()
        await town.clock.sleep(120)
        assert driver.is_over.is_set()
        assert driver.sale.paid == 0


async def test_start_rejected_by_a_busy_station_is_not_taken_for_missing_profile_support(
    town, monkeypatch
):
    """It becomes free between the request with a profile and the one without."""

    class FreeInBetween(OneStart16):
        def remote_start(self, payload):
            answer = super().remote_start(payload)
            self.is_used = False
            return answer

    async with open_kerb(town, monkeypatch, FreeInBetween, starts_once=False) as kerb:
        await charge_after_strangers(kerb, "anna", [await kerb.at.card()])
        await town.clock.sleep(10)
        await charge_after_strangers(kerb, "ben", [await kerb.at.card()])

        starts = kerb.asked("RemoteStartTransaction")
        assert ["chargingProfile" in each for each in starts[:4]] == [True, True, False, True]
