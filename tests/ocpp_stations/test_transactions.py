"""Starts and stops as real stations tell them: empty fields, words and ids of their own.

OCPP 1.6, 4.8 and 4.10: whatever a sanity check says of them, they are answered, or come for ever.
What flows between the order to stop and the stop is in the stop's register, so it is sold as well.
"""

import pytest

from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.habits import CoreAlone, NoId, OwnTag, ReportedTwice, SmallLetters
from tests.support.ocpp.ocpp_site import WAIT_S, play

STOP_WH = 10
"""What may flow between the order to stop and the stop. [Wh]"""


class MinusOne(NoId):
    """The same with -1: KEBA (steve-community/steve issue 292), EVerest/libocpp issue 495."""

    number = -1


class OwnId(NoId):
    """A stop names an id that nobody gave."""

    number = 77


@pytest.mark.parametrize("kind", [NoId, MinusOne, OwnId])
def test_a_stop_without_an_id_is_that_of_the_running_transaction(kind):
    """There is only one that it can mean, and nobody waits for another end."""
    bench = play(kind)
    bench.check(risk_wh=STOP_WH)
    assert bench.waited_s < WAIT_S


class OwnWord(ChargePoint):
    """The reason of a stop is a word of the maker's own."""

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"reason": "Remotely"}


def test_an_unknown_reason_stops_as_well():
    """The stop is taken at once, and its register billed."""
    bench = play(OwnWord)
    bench.check(risk_wh=STOP_WH)
    assert not bench.station.refused


class Empty(ChargePoint):
    """Optional fields are there and empty: null, where they should be left out."""

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"reservationId": None}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"idTag": None, "transactionData": None}


def test_an_empty_field_is_none():
    """A field without a value is a field that is not there."""
    play(Empty).check(risk_wh=STOP_WH)


class LongTag(ChargePoint):
    """A tag of 20 characters comes back with 22, and power flows until the stop is taken.

    Ocular LTE Plus V3 (lbbrhzn/ocpp issue 2030).
    """

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"idTag": plug.transaction.tag + "\x10\x0e"}

    async def stop(self, plug, reason):
        for _ in range(4):
            if plug.transaction is None:
                return
            self.run()
            payload = self.stop_payload(plug, reason)
            if await self.report("StopTransaction", payload, attempts=1) is not None:
                break
            await self.clock.sleep(5)
        self.close_transaction(plug, reason)
        await self.report_state(plug, "Finishing")


def test_a_stop_is_taken_whatever_its_tag():
    """The tag of a stop is optional, so it can not be what a stop depends on."""
    bench = play(LongTag)
    bench.check(risk_wh=STOP_WH)
    assert bench.waited_s < WAIT_S
    assert not bench.station.refused


def test_a_tag_has_no_case():
    """It is the same tag."""
    play(SmallLetters).check(risk_wh=STOP_WH)


def test_another_tag_is_served_or_named():
    """Either the session begins, or whoever reads the log sees which tag came instead."""
    bench = play(OwnTag)
    bench.check(wanted_wh=0)
    assert bench.sold["odd"].wh or "REMOTE" in str(bench.log)


def test_a_message_told_twice_counts_once():
    """The same start has the same id, the same stop is paid once."""
    play(ReportedTwice).check(risk_wh=STOP_WH)


class NoZone(ChargePoint):
    """Dates without a zone, and reservation 0 for none (Growatt THOR, evcc issue 10399)."""

    def date(self, at_s=None):
        return super().date(at_s).removesuffix("Z")

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"reservationId": 0}


class ShortZone(ChargePoint):
    """Dates with hours alone as zone, `+00` (monta-app/ocpp-emulator issue 5)."""

    def date(self, at_s=None):
        return super().date(at_s).replace("Z", "+00")


class NoDate(ChargePoint):
    """The clock is not set when the transaction begins: 1970 (matth-x/MicroOcpp pull 354)."""

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"timestamp": "1970-01-01T00:00:12Z"}


class MissingDate(ChargePoint):
    """A start without its timestamp (matth-x/MicroOcpp issue 88)."""

    def start_payload(self, plug, tag):
        said = super().start_payload(plug, tag)
        del said["timestamp"]
        return said


class Floats(ChargePoint):
    """Whole numbers are written with a fraction, as programs in JavaScript and Lua do."""

    def start_payload(self, plug, tag):
        said = super().start_payload(plug, tag)
        return said | {"meterStart": float(said["meterStart"]), "connectorId": 1.0}

    def stop_payload(self, plug, reason):
        self.run()
        return super().stop_payload(plug, reason) | {"meterStop": round(plug.register_wh, 2)}


@pytest.mark.parametrize(
    "kind",
    [
        NoZone,
        ShortZone,
        NoDate,
        MissingDate,
        Floats,
    ],
)
def test_a_start_is_taken_however_it_is_written(kind):
    """It is about money, and what it means is clear."""
    play(kind).check(risk_wh=STOP_WH)


class NoRegister(ChargePoint):
    """Its stop does not say what the meter shows."""

    def stop_payload(self, plug, reason):
        said = super().stop_payload(plug, reason)
        del said["meterStop"]
        return said


class NoNumber(ChargePoint):
    """It says something that is no number."""

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"meterStop": "unknown"}


@pytest.mark.parametrize("kind", [NoRegister, NoNumber])
def test_a_stop_without_a_register_is_followed_by_a_question(kind):
    """The meter is read once more, so that what flowed since its last value is sold."""
    play(kind).check(risk_wh=2)


def test_a_stop_without_an_id_ends_no_other_session():
    """Where two run at a station, the register tells which of them it is."""

    class Twin(NoId):
        """Two connectors."""

        plugs_number = 2

    play(Twin, is_twin=True).check(risk_wh=STOP_WH)


class RefusesToStop(CoreAlone):
    """It refuses to end a transaction for some minutes, and gives full power meanwhile."""

    refusals = 5

    async def answer(self, action, payload):
        if action == "RemoteStopTransaction" and self.refusals:
            self.refusals -= 1
            return {"status": "Rejected"}
        return await super().answer(action, payload)


def test_a_station_that_does_not_stop_is_asked_until_it_does():
    """Nobody pays for what flows after a sale, so its outlet is out of service until then."""
    faults = []

    async def look(bench):
        await bench.until(lambda: bench.station.refusals == 1)
        await bench.clock.sleep(2)
        faults.append(bench.backend.status["faults"].get("odd", ""))
        await bench.until(lambda: not bench.station.refusals and bench.plug.transaction is None)
        assert await bench.until(lambda: "odd" not in bench.backend.status["faults"])

    bench = play(RefusesToStop, look, wanted_wh=200, slice_wh=100, limit_s=60)
    assert not bench.station.refusals
    assert bench.plug.transaction is None
    assert "does not end an unpaid transaction" in faults[0]
