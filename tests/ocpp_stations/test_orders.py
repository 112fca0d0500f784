"""What stations answer to orders: profiles refused, questions unanswered, late answers."""

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.charging_station import ChargingStation
from tests.support.ocpp.habits import CoreAlone, DefaultAlone, NoProfileAtStart, SixAtLeast
from tests.support.ocpp.ocpp_site import play
from tests.support.ocpp.plug import TX, TX_DEFAULT

LATE_STOP_WH = 100
"""What flows while a slow station takes two orders. [Wh]"""


class FewKeys(ChargePoint):
    """GetConfiguration is answered for up to four keys, and never for all of them.

    Entratek Power Dot Pro (evcc-io/evcc issue 15869); 1.6 has GetConfigurationMaxKeys for it.
    """

    async def answer(self, action, payload):
        if action == "GetConfiguration" and not 0 < len(payload.get("key", [])) <= 4:
            return None
        return await super().answer(action, payload)


def test_sale_works_at_a_station_that_does_not_list_all_configuration_keys():
    """It is asked for the few that are needed, or used without."""
    play(FewKeys).check()


def test_remote_start_rejected_with_a_profile_is_retried_without_it():
    """The limit comes right after the start instead."""
    play(NoProfileAtStart).check()


def test_default_profile_is_used_if_the_station_rejects_transaction_profiles():
    bench = play(DefaultAlone)
    bench.check()
    assert any(each.purpose == TX_DEFAULT for each in bench.plug.profiles)


class FollowsDefault(ChargePoint):
    """It accepts a TxProfile, and drops it."""

    def set_profile(self, payload):
        purpose = payload["csChargingProfiles"]["chargingProfilePurpose"]
        return "Accepted" if purpose == TX else super().set_profile(payload)


def test_sale_works_with_limits_configured_to_be_sent_as_default_profiles():
    play(FollowsDefault, limits="default").check()


class CoreOnce(CoreAlone):
    """After a stop the cable has to come out (evcc-io/evcc pull request 15659)."""

    starts = 0

    def remote_start(self, payload):
        self.starts += 1
        return "Rejected" if self.starts > 1 else super().remote_start(payload)


@pytest.mark.parametrize("kind", [CoreAlone, CoreOnce])
def test_station_that_cannot_pause_charges_in_one_sale_and_warns_once_of_the_risk(kind):
    """The station is not stopped for a voucher that is still in transit.

    Only the agent can end its power, which is logged as soon as that is known.
    """
    bench = play(kind, wanted_wh=400, slice_wh=200)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1
    warnings = [each["event"] for _, _, each in bench.log]
    assert len([each for each in warnings if "367 Wh a minute, 8.80 tokens" in each]) == 1


class SaysNothingOfProfiles(CoreAlone):
    """It claims to take profiles, and needs half a second to answer that it has none."""

    configuration, answer_delay_s = ChargePoint.configuration, 0.5

    async def answer(self, action, payload):
        if action == "RemoteStartTransaction":
            payload.pop("chargingProfile", None)
        is_unknown = action.endswith("ChargingProfile")
        return "NotImplemented" if is_unknown else await super().answer(action, payload)


def test_station_that_rejects_profiles_is_not_asked_repeatedly_and_still_sells():
    bench = play(SaysNothingOfProfiles, wanted_wh=400, slice_wh=200)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1
    assert sum(each.action == "SetChargingProfile" for each in bench.station.asked) <= 2


class LimitAtStart(ChargePoint):
    """The profile of a remote start is obeyed, and none is taken afterwards."""

    def set_profile(self, payload):
        return "Rejected" if self.plug.transaction else super().set_profile(payload)


def test_sale_works_at_a_station_that_accepts_a_profile_only_with_the_start():
    """That limit would cut the power on expiry, so the station is only switched on and off."""
    play(LimitAtStart).check()


@pytest.mark.parametrize("seconds", [2, 5])
def test_slow_responses_to_charging_profiles_do_not_interrupt_the_power(seconds):
    """A station takes seconds to take a profile, and charges meanwhile.

    steve-community/steve issue 1388: a session ended for it.
    """

    class Slow(ChargePoint):
        """It answers late where it has to ask its controller."""

        async def answer(self, action, payload):
            if action == "SetChargingProfile":
                await self.clock.sleep(seconds)
            return await super().answer(action, payload)

    bench = play(Slow, slice_wh=200)
    bench.check()
    assert bench.plug.idle_s < 2, "power was cut"
    assert len(bench.sold["odd"].ends) == 1


class SilentLimits(ChargePoint):
    """Each tenth SetChargingProfile is obeyed and never answered."""

    profiles_reported = 0

    async def answer(self, action, payload):
        said = await super().answer(action, payload)
        self.profiles_reported += action == "SetChargingProfile"
        is_lost = action == "SetChargingProfile" and self.profiles_reported % 10 == 0
        return None if is_lost else said


def test_unanswered_charging_profile_does_not_end_the_session():
    play(SilentLimits, slice_wh=200).check()


class SilentOnce(ChargePoint):
    """The first limit after its start is never answered."""

    profiles_reported = 0

    async def answer(self, action, payload):
        said = await super().answer(action, payload)
        self.profiles_reported += action == "SetChargingProfile"
        return None if action == "SetChargingProfile" and self.profiles_reported == 1 else said


def test_station_that_missed_one_response_still_sells_without_reconnecting():
    play(SilentOnce, leaves_s=30).check()


class TransactionAlone(ChargePoint):
    """Only a TxProfile is taken, no other purpose (Schneider, lbbrhzn/ocpp issue 877)."""

    def set_profile(self, payload):
        purpose = payload["csChargingProfiles"]["chargingProfilePurpose"]
        return super().set_profile(payload) if purpose == TX else "Rejected"


class NoRemoteStop(ChargePoint):
    """RemoteStopTransaction is refused, limits are obeyed; it ends when the cable is out.

    lbbrhzn/ocpp issue 1491, apostoldevel/ocpp-cs issue 12.
    """

    def remote_stop(self, number):
        self.later(self.unplug())
        return "Rejected"

    async def unplug(self):
        """Let the driver take the cable after a minute."""
        await self.clock.sleep(60)
        await self.stop(self.plug, "EVDisconnected")


class UnknownAnswers(ChargePoint):
    """What it does not know it answers with an error's code of its own."""

    async def answer(self, action, payload):
        known = await super().answer(action, payload)
        return "GenericError" if known == "NotImplemented" or action == "TriggerMessage" else known


@pytest.mark.parametrize(
    "kind",
    [
        TransactionAlone,
        SixAtLeast,
        NoRemoteStop,
        UnknownAnswers,
    ],
)
def test_sale_works_at_stations_that_reject_some_commands(kind):
    """The commands that they accept are enough to sell and to stop."""
    play(kind, slice_wh=200).check()


def silent(*actions):
    """Return a kind of station that does what it is asked, and never answers some of it."""

    class Silent(ChargePoint):
        async def answer(self, action, payload):
            said = await super().answer(action, payload)
            return None if action in actions else said

    return Silent


@pytest.mark.parametrize(
    "actions",
    [
        ("RemoteStartTransaction",),
        ("RemoteStopTransaction",),
        ("SetChargingProfile",),
        ("TriggerMessage",),
        ("ChangeConfiguration",),
        ("RemoteStartTransaction", "SetChargingProfile", "TriggerMessage", "ChangeConfiguration"),
    ],
    ids=lambda actions: "+".join(actions),
)
def test_command_that_is_obeyed_but_never_answered_does_not_end_the_sale(actions):
    """The station's behaviour shows whether the command has arrived."""
    bench = play(silent(*actions))
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class Silent201(ChargingStation):
    """2.0.1: the same."""

    async def answer(self, action, payload):
        said = await super().answer(action, payload)
        is_open = action in {"SetVariables", "SetChargingProfile", "TriggerMessage", "CostUpdated"}
        return None if is_open else said


def test_sale_works_at_an_ocpp201_station_that_obeys_without_answering():
    bench = play(Silent201)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class HalfDeaf(ChargePoint):
    """Only every second call is answered, and all are obeyed."""

    calls = 0

    async def answer(self, action, payload):
        self.calls += 1
        said = await super().answer(action, payload)
        return said if self.calls % 2 else None


def test_sale_works_if_every_second_response_is_lost():
    play(HalfDeaf).check()


class Slow16(ChargePoint):
    """Each answer takes five seconds, and the car is there from the beginning."""

    answer_delay_s = 5.0


class Slower16(ChargePoint):
    """Seven seconds."""

    answer_delay_s = 7.0


class SlowToBegin(Slow16):
    """Five for each answer, and nine more until it begins."""

    start_delay_s = 9.0


class Slow201(ChargingStation):
    """2.0.1: five seconds."""

    answer_delay_s = 5.0


@pytest.mark.parametrize("kind", [Slow16, Slower16, SlowToBegin, Slow201])
def test_a_slow_station_sells_at_the_first_attempt(kind):
    """Its car waits while it is configured; its stop is late by two answers at most."""
    bench = play(kind)
    bench.check(risk_wh=LATE_STOP_WH)
    assert len(bench.sold["odd"].ends) == 1


class SlowTwin(Slow16):
    """Two connectors, and one order at a time for both."""

    plugs_number = 2
    configuration = ChargePoint.configuration | {"NumberOfConnectors": "2"}


def test_a_slow_station_serves_two_cars():
    """An order waits for those of the other connector, and no power is cut."""
    bench = play(SlowTwin, is_twin=True, slice_wh=LATE_STOP_WH, limit_s=300)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class ObeysLate(ChargePoint):
    """A limit is taken at once and counts eight seconds later."""

    late_s = 8.0

    def set_profile(self, payload):
        if (plug := self.plug).transaction is None:
            return super().set_profile(payload)
        profile = self.read_profile(payload["csChargingProfiles"])
        self.later(self.obey(plug, plug.transaction, profile))
        return "Accepted"

    async def obey(self, plug, transaction, profile):
        """Do as a profile says after a while."""
        await self.clock.sleep(self.late_s)
        self.run()
        if plug.transaction is transaction:
            plug.keep(profile)


class ObeysLateAlone(ObeysLate):
    """The same, and neither its state nor its power says that nothing flows."""

    measurands = frozenset({"Energy.Active.Import.Register"})

    def state(self, plug):
        return "Charging" if plug.transaction else "Preparing"


class OneInTen(ChargePoint):
    """It takes one limit in ten seconds, and refuses all others."""

    taken_at_s = -10.0

    def set_profile(self, payload):
        if self.now_s - self.taken_at_s < 10:
            return "Rejected"
        self.taken_at_s = self.now_s
        return super().set_profile(payload)


class RefusesAtFirst(ChargePoint):
    """It takes no limit in the first eight seconds of a transaction."""

    def set_profile(self, payload):
        plug = self.plug
        is_new = plug.transaction is not None and self.now_s - plug.began_at_s < 8
        return "Rejected" if is_new else super().set_profile(payload)


@pytest.mark.parametrize("kind", [ObeysLate, ObeysLateAlone, OneInTen, RefusesAtFirst])
def test_limit_applied_late_does_not_end_the_sale(kind):
    """The car gets all in one session."""
    bench = play(kind, limit_s=300)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


def test_a_slow_station_delays_only_itself():
    """Each of its answers takes seven seconds; its neighbour charges without a break."""
    bench = play(Slower16, neighbour=ChargePoint)
    bench.check(risk_wh=LATE_STOP_WH)
    assert bench.plugs["plain"].idle_s < 1
