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


def test_a_station_that_does_not_tell_all_its_keys_is_used():
    """It is asked for the few that are needed, or used without."""
    play(FewKeys).check()


def test_a_start_is_tried_without_its_profile():
    """The limit comes right after the start instead."""
    play(NoProfileAtStart).check()


def test_a_default_profile_limits_where_that_of_a_transaction_is_refused():
    """The limit that it obeys is the one that it is told."""
    bench = play(DefaultAlone)
    bench.check()
    assert any(each.purpose == TX_DEFAULT for each in bench.plug.profiles)


class FollowsDefault(ChargePoint):
    """It accepts a TxProfile, and drops it."""

    def set_profile(self, payload):
        purpose = payload["csChargingProfiles"]["chargingProfilePurpose"]
        return "Accepted" if purpose == TX else super().set_profile(payload)


def test_an_owner_can_have_limits_sent_as_the_default():
    play(FollowsDefault, limits="default").check()


class CoreOnce(CoreAlone):
    """After a stop the cable has to come out (evcc-io/evcc pull request 15659)."""

    starts = 0

    def remote_start(self, payload):
        self.starts += 1
        return "Rejected" if self.starts > 1 else super().remote_start(payload)


@pytest.mark.parametrize("kind", [CoreAlone, CoreOnce])
def test_one_charge_is_one_transaction(kind):
    """A station that can not pause is not stopped for a voucher that is on its way.

    Nothing but the agent ends its power, which is said as soon as it shows that.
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


def test_a_station_without_profiles_is_believed():
    bench = play(SaysNothingOfProfiles, wanted_wh=400, slice_wh=200)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1
    assert sum(each.action == "SetChargingProfile" for each in bench.station.asked) <= 2


class LimitAtStart(ChargePoint):
    """The profile of a remote start is obeyed, and none is taken afterwards."""

    def set_profile(self, payload):
        return "Rejected" if self.plug.transaction else super().set_profile(payload)


def test_a_limit_that_can_not_be_renewed_is_taken_back():
    """It would end the power when it dies, so the station is only switched on and off."""
    play(LimitAtStart).check()


@pytest.mark.parametrize("seconds", [2, 5])
def test_slow_answers_cut_no_power(seconds):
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


def test_a_lost_answer_ends_no_session():
    """What counts is that the station goes on."""
    play(SilentLimits, slice_wh=200).check()


class SilentOnce(ChargePoint):
    """The first limit after its start is never answered."""

    profiles_reported = 0

    async def answer(self, action, payload):
        said = await super().answer(action, payload)
        self.profiles_reported += action == "SetChargingProfile"
        return None if action == "SetChargingProfile" and self.profiles_reported == 1 else said


def test_a_station_that_was_silent_once_is_asked_again():
    """It need not call anew before it serves somebody."""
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
def test_what_a_station_refuses_costs_no_session(kind):
    """What it does take is enough to sell and to stop."""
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
def test_an_answer_that_never_comes_is_no_refusal(actions):
    """What the station does shows whether it was heard."""
    bench = play(silent(*actions))
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


class Silent201(ChargingStation):
    """2.0.1: the same."""

    async def answer(self, action, payload):
        said = await super().answer(action, payload)
        is_open = action in {"SetVariables", "SetChargingProfile", "TriggerMessage", "CostUpdated"}
        return None if is_open else said


def test_a_silent_station_of_201_does_as_it_is_told():
    """One session, whole."""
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


def test_lost_answers_end_no_session():
    """A network may lose many."""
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
def test_a_limit_that_counts_late_ends_no_sale(kind):
    """The car gets all in one session."""
    bench = play(kind, limit_s=300)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1


def test_a_slow_station_delays_only_itself():
    """Each of its answers takes seven seconds; its neighbour charges without a break."""
    bench = play(Slower16, neighbour=ChargePoint)
    bench.check(risk_wh=LATE_STOP_WH)
    assert bench.plugs["plain"].idle_s < 1
