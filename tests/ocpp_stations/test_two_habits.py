"""Two habits at once: what each alone does not break, both together do not break either.

The habits are those of the other files of this folder, where each names its source; what is new
here says so itself.
"""

import pytest

from tests.support.ocpp.charge_point import REGISTER, ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.habits import (
    AsksFirst,
    DefaultAlone,
    NoId,
    NoProfileAtStart,
    OwnTag,
    ReportedTwice,
    SixAtLeast,
    SmallLetters,
    StationState,
)
from tests.support.ocpp.meter_habits import (
    FromZero,
    LateRegister,
    Minute,
    NoTransaction,
    PhasesApart,
    StandingDate,
    ZeroStop,
)
from tests.support.ocpp.ocpp_site import play
from tests.support.shares import one_in


class HourAhead(ChargePoint):
    """Its clock is an hour ahead, as after a change of summer time."""

    ahead_s = 3_600


class NoLimits(ChargePoint):
    """It refuses all charging profiles (evcc-io/evcc pull request 15659)."""

    def set_profile(self, _payload):
        return "Rejected"

    def remote_start(self, payload):
        if "chargingProfile" in payload:
            return "Rejected"
        return super().remote_start(payload)


class TenWattHours(ChargePoint):
    """Its register counts kWh with two digits (MicroOcpp issue 318 has one in kW)."""

    def sampled(self, plug, context):
        register, *others = super().sampled(plug, context)
        shown = f"{int(register['value']) // 10 / 100:.2f}"
        return [register | {"value": shown, "unit": "kWh"}, *others]


class LosesItsLine(ChargePoint):
    """A bad mobile network: three times it loses its line after a quarter of a minute."""

    lost = 0

    async def samples(self, plug, transaction):
        self.later(self.lose_often(plug, transaction))
        await super().samples(plug, transaction)

    async def lose_often(self, plug, transaction):
        """Lose the line again and again while a transaction runs."""
        while plug.transaction is transaction and self.lost < 3:
            await self.clock.sleep(15)
            self.lost += 1
            self.lose_line()


PAIRS = [
    (HourAhead, FromZero),
    (NoLimits, SmallLetters),
    (SixAtLeast, LateRegister),
    (HourAhead, DefaultAlone),
    (PhasesApart, LosesItsLine),
    (TenWattHours, StationState),
    (StandingDate, NoProfileAtStart),
    (ZeroStop, NoId),
    (OwnTag, HourAhead),
    (ReportedTwice, FromZero),
    (AsksFirst, StandingDate),
    (NoTransaction, LosesItsLine),
    (LateRegister, StandingDate),
]


@pytest.mark.parametrize(
    "habits",
    one_in(7, [pytest.param(pair, id=f"{pair[0].__name__}-{pair[1].__name__}") for pair in PAIRS]),
)
def test_sale_completes_with_two_station_quirks_combined(habits):
    """The car gets all in one sale."""
    bench = play(type("Both", habits, {}))
    bench.check(wanted_wh=180)
    assert len(bench.sold["odd"].ends) == 1


def test_sale_completes_with_a_wrong_clock_rare_readings_and_a_coarse_kwh_register():
    """A clock an hour off, a value a minute, and a register in kWh with two digits."""
    bench = play(type("All", (TenWattHours, HourAhead, Minute), {}), slice_wh=367, limit_s=400)
    bench.check(wanted_wh=180)


class OutOfOrder(ChargingStation):
    """Events come in pairs, the later one first (lbbrhzn/ocpp issue 2135 orders by `seqNo`)."""

    held = None

    async def report_event(self, plug, kind, trigger, **more):
        if kind != "Updated":
            return await super().report_event(plug, kind, trigger, **more)
        payload = self.event_payload(plug, kind, trigger)
        if self.held is None:
            self.held = payload
            return None
        before, self.held = self.held, None
        await self.report("TransactionEvent", payload)
        return await self.report("TransactionEvent", before)


class UpdatedFirst(ChargingStation):
    """The first `Updated` comes before `Started`."""

    async def report_event(self, plug, kind, trigger, **more):
        if kind == "Started":
            token = more.pop("token")
            start = self.event_payload(plug, kind, trigger, **more) | {"idToken": token}
            later = self.event_payload(plug, "Updated", "ChargingStateChanged")
            await self.report("TransactionEvent", later)
            return await self.report("TransactionEvent", start)
        return await super().report_event(plug, kind, trigger, **more)


class Gaps(ChargingStation):
    """Each event skips some numbers, and is called one of a queue."""

    def event_payload(self, plug, kind, trigger, **info):
        plug.transaction.sequence += 3
        return super().event_payload(plug, kind, trigger, **info) | {"offline": True}


class Nameless(ChargingStation):
    """No event names token, remote start or EVSE (all optional; lbbrhzn/ocpp issue 2135)."""

    async def report_event(self, plug, kind, trigger, **more):
        more.pop("token", None)
        more.pop("remoteStartId", None)
        return await super().report_event(plug, kind, trigger, **more)

    def event_payload(self, plug, kind, trigger, **info):
        said = super().event_payload(plug, kind, trigger, **info)
        del said["evse"]
        return said


class MeterBeside(ChargingStation):
    """Events have no values; those come in MeterValues messages of EVSE 0."""

    def event_payload(self, plug, kind, trigger, **info):
        said = super().event_payload(plug, kind, trigger, **info)
        del said["meterValue"]
        return said

    async def report_event(self, plug, kind, trigger, **more):
        answer = await super().report_event(plug, kind, trigger, **more)
        value = {"timestamp": self.date(), "sampledValue": self.sampled(plug, "Sample.Clock")}
        await self.report("MeterValues", {"evseId": 0, "meterValue": [value]}, attempts=1)
        return answer


class EndsWithoutValue(Gaps):
    """Its last event has no value, and it knows no TriggerMessage."""

    def event_payload(self, plug, kind, trigger, **info):
        said = super().event_payload(plug, kind, trigger, **info)
        if kind == "Ended":
            del said["meterValue"]
        return said

    async def answer(self, action, payload):
        if action == "TriggerMessage":
            return "NotSupported"
        return await super().answer(action, payload)


class KiloHourAhead(ChargingStation):
    """Its clock is an hour ahead, and it counts kWh with two digits."""

    ahead_s = 3_600

    def sampled(self, plug, context):
        self.run()
        value = int(plug.register_wh / 10) / 100
        unit = {"unitOfMeasure": {"unit": "kWh"}}
        return [{"value": value, "context": context, "measurand": REGISTER} | unit]


@pytest.mark.parametrize(
    "kind",
    one_in(
        4,
        [OutOfOrder, Gaps, Nameless, UpdatedFirst, EndsWithoutValue, KiloHourAhead, MeterBeside],
    ),
)
def test_sale_completes_with_incomplete_or_out_of_order_transaction_events(kind):
    """OCPP 2.0.1: only energy that no event has reported is unpaid."""
    bench = play(kind)
    bench.check(wanted_wh=180)
    assert len(bench.sold["odd"].ends) == 1


def test_offline_events_arriving_newest_first_are_billed_once():
    """OCPP 2.0.1: the connection is lost for twenty seconds, then all arrive marked `offline`."""

    class NewestFirst(ChargingStation):
        """What has waited is told from its end."""

        def __init__(self, *where):
            super().__init__(*where)
            self.kept = []

        async def report_event(self, plug, kind, trigger, **more):
            if kind != "Updated":
                return await super().report_event(plug, kind, trigger, **more)
            payload = self.event_payload(plug, kind, trigger)
            if not self._ready.is_set():
                self.kept.append(payload | {"offline": True})
                return None
            while self.kept:
                await self.report("TransactionEvent", self.kept.pop())
            return await self.report("TransactionEvent", payload)

    async def offline(bench):
        await bench.until(lambda: bench.plug.delivered_wh > 50)
        bench.station.stay_away(20)

    play(NewestFirst, offline).check()
