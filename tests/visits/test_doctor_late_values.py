"""The doctor judges a station by what it does, however late its meter values show that."""

import pytest

from charger_agent import CheckVerdict, OutletSettings, check_up
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.support.processes.servers import free_port
from tests.support.town.shops import charger
from tests.visits.stage import visit


class NoTrigger(KINDS["ocpp1.6"]):
    """Sends meter values only at its interval, as tfocpp and OpenOCPP do."""

    def on_TriggerMessage(self, payload):  # noqa: N802
        return {"status": "NotImplemented"}


class NoPower(NoTrigger):
    """Reports only its register, as OpenOCPP's demo does."""

    def meter_value(self, connector, context):
        value = super().meter_value(connector, context)
        kept = [it for it in value["sampledValue"] if it["measurand"].startswith("Energy")]
        return value | {"sampledValue": kept}


class Late(NoTrigger):
    """Measures and dates a value when its interval begins, and sends it when that ends (tfocpp)."""

    held = None

    def _queue_start(self, connector, transaction):
        self.held = super().meter_value(connector, "Sample.Periodic")
        super()._queue_start(connector, transaction)

    def meter_value(self, connector, context):
        value, self.held = self.held, super().meter_value(connector, context)
        return value or self.held


class LateWithoutPower(Late, NoPower):
    pass


class IgnoresNewLimits(Late):
    """Follows only the limit in the request to start, so it stops when that expires."""

    def on_SetChargingProfile(self, payload):  # noqa: N802
        return {"status": "Accepted"}


class IgnoresAllLimits(IgnoresNewLimits):
    def on_RemoteStartTransaction(self, payload):  # noqa: N802
        payload.pop("chargingProfile", None)
        return super().on_RemoteStartTransaction(payload)


async def checks_of(site, kind, *, sample_s):
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    station = kind(fake_setup(url, clock=site.clock, power_w=22_080, options={"unit": "A"}))
    station.plug_in(1, 11_040)
    site.beside(station.run())
    options = {"station": "CP1", "listen": url, "sample_s": sample_s}
    outlet = OutletSettings(name="1", driver="ocpp16", power_w_max=22_080, options=options)
    (found,) = await check_up(charger(outlets=(outlet,), site_power_w=22_080), site.clock)
    return {each.name: each for each in found.checks}


@pytest.mark.parametrize("sample_s", [10, 30, 60])
@pytest.mark.parametrize("kind", [NoTrigger, NoPower, Late, LateWithoutPower])
@visit(usual=0, drivers=["ocpp16"])
async def test_healthy_station_passes_and_shows_its_true_interval(site, kind, sample_s):
    checks = await checks_of(site, kind, sample_s=sample_s)

    assert [it.text for it in checks.values() if it.verdict in {"failed", "warning"}] == []
    assert checks["limit"].verdict is checks["limit_dies"].verdict is CheckVerdict.OK
    assert checks["meter"].measured == pytest.approx(sample_s, abs=0.5)
    assert f"every {checks['meter'].measured:.1f} s" in checks["meter"].text


@pytest.mark.parametrize("sample_s", [10, 60])
@pytest.mark.parametrize("kind", [IgnoresNewLimits, IgnoresAllLimits])
@visit(usual=0, drivers=["ocpp16"])
async def test_station_that_ignores_limits_fails_without_advice_to_give_them_up(
    site, kind, sample_s
):
    checks = await checks_of(site, kind, sample_s=sample_s)

    assert checks["limit"].verdict is CheckVerdict.FAILED
    assert not any('"none"' in each.text for each in checks.values())
