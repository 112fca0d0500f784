"""Meters and controllers behind a broker, each with a habit: what flows is sold, or it ends.

Sources: types/powermeter.yaml of EVerest/EVerest, where only the date and the import register are
required; issues of goecharger/go-eCharger-API-v2; OpenEVSE/openevse_esp32_firmware.
"""

import pytest

from tangleway.lab.fakes.everest import FakeEverest
from tangleway.lab.fakes.goe import FakeGoe
from tangleway.lab.fakes.openevse import FakeOpenEvse
from tests.support.chargers.mqtt_site import play, plug_in
from tests.support.shares import one_in


class NoPower(FakeEverest):
    """Its meter tells no power, which is optional."""

    kind = "everest"

    def _dataset(self):
        dataset = super()._dataset()
        del dataset["power_W"]
        return dataset


class TenWattHours(FakeEverest):
    """Its register counts by ten watt-hours."""

    kind = "everest"

    def _dataset(self):
        return changed(super()._dataset(), lambda energy_wh: energy_wh // 10 * 10)


class BeginsAnew(FakeEverest):
    """In mid-session its register begins at 0: the meter has restarted."""

    kind = "everest"
    lost_wh = 0.0

    def _dataset(self):
        if self.outlet.session_wh > 60:
            self.lost_wh = self.lost_wh or self.outlet.energy_wh
        return changed(super()._dataset(), lambda energy_wh: energy_wh - self.lost_wh)


class Seldom(FakeEverest):
    """A dataset comes every four seconds or so: the rate is the meter module's own."""

    kind = "everest"
    reported_s = -10.0

    async def _publish(self, name, value):
        now_s = self._setup.clock.story_s()
        if name != "powermeter" or now_s - self.reported_s >= 4:
            self.reported_s = now_s if name == "powermeter" else self.reported_s
            await super()._publish(name, value)


class EverySecondOld(FakeEverest):
    """Each second dataset is the one before."""

    kind = "everest"
    before = None

    def _dataset(self):
        before, self.before = self.before, None
        if before is None:
            self.before = super()._dataset()
        return before or self.before


class TotalOfThree(FakeGoe):
    """On one phase the total power is a third of what flows (issue 302)."""

    kind = "goe"

    def _read_keys(self):
        values = super()._read_keys()
        powers = list(values["nrg"])
        powers[11] //= 3
        return values | {"nrg": powers}


class Hot(FakeGoe):
    """After a while it gives 6 A, whatever it was told: it is too hot."""

    kind = "goe"

    def _update_simulation(self):
        super()._update_simulation()
        if self.outlet.session_wh > 40:
            self.outlet.limit(6 * 690)


class BothCoarse(FakeGoe):
    """Both registers count by ten watt-hours."""

    kind = "goe"

    def _read_keys(self):
        values = super()._read_keys()
        return values | {key: values[key] // 10 * 10 for key in ("wh", "eto")}


class Eco(FakeOpenEvse):
    """Its solar divert mode lowers the current to 6 A (issue 691)."""

    kind = "openevse"

    def _update_simulation(self):
        super()._update_simulation()
        if self.outlet.session_wh > 40:
            self.outlet.limit(6 * 230)


def changed(dataset, change):
    """Return a dataset with another register."""
    return dataset | {"energy_Wh_import": {"total": change(dataset["energy_Wh_import"]["total"])}}


@pytest.mark.parametrize(
    "habit",
    one_in(
        9,
        [
            BeginsAnew,
            TotalOfThree,
            NoPower,
            TenWattHours,
            Seldom,
            BothCoarse,
            EverySecondOld,
            Hot,
            Eco,
        ],
    ),
)
def test_meter_quirks_do_not_end_the_sale(habit):
    """The sale is one session, and is paid except for a few steps of the register."""
    bench = play(habit.kind, habit=habit)
    bench.check(risk_wh=15)
    assert len(bench.sold.ends) == 1


@pytest.mark.parametrize("kind", ["goe", "openevse", "everest"])
def test_energy_is_paid_although_the_charger_reboots_repeatedly(kind):
    """What has flowed is sold, whether the sale survives it or not (OpenEVSE issue 782)."""

    async def boot(bench):
        await plug_in(bench)
        for _ in range(3):
            await bench.clock.sleep(12)
            await bench.do("reboot")

    play(kind, boot).check(wanted_wh=40, risk_wh=15)


class DeadMeter(FakeEverest):
    """Neither register nor power say anything while the car charges."""

    def _dataset(self):
        return changed(super()._dataset(), lambda _: 0.0) | {"power_W": {"total": 0}}


def test_meter_that_does_not_count_is_reported_to_the_buyer():
    """The charger reports that the car charges, until the buyer gives up."""
    bench = play("everest", habit=DeadMeter, limit_s=900)
    assert bench.alive
    assert bench.sold.ends[0][1:] == (0, "the charger's meter is not counting")
