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
def test_stop_with_a_missing_or_wrong_id_ends_the_running_transaction(kind):
    """It can mean only that one, so the site does not wait for another stop."""
    bench = play(kind)
    bench.check(risk_wh=STOP_WH)
    assert bench.waited_s < WAIT_S


class OwnWord(ChargePoint):
    """The reason of a stop is a word of the maker's own."""

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"reason": "Remotely"}


def test_stop_with_an_unknown_reason_is_accepted_and_billed():
    bench = play(OwnWord)
    bench.check(risk_wh=STOP_WH)
    assert not bench.station.refused


class Empty(ChargePoint):
    """Optional fields are there and empty: null, where they should be left out."""

    def start_payload(self, plug, tag):
        return super().start_payload(plug, tag) | {"reservationId": None}

    def stop_payload(self, plug, reason):
        return super().stop_payload(plug, reason) | {"idTag": None, "transactionData": None}


def test_empty_fields_are_treated_as_absent():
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


def test_stop_with_an_overlong_id_tag_is_accepted():
    """The tag of a stop is optional, so the stop must not depend on it."""
    bench = play(LongTag)
    bench.check(risk_wh=STOP_WH)
    assert bench.waited_s < WAIT_S
    assert not bench.station.refused


def test_id_tags_are_case_insensitive():
    play(SmallLetters).check(risk_wh=STOP_WH)


def test_start_with_an_unexpected_id_tag_is_served_with_a_warning():
    bench = play(OwnTag)
    bench.check()
    assert "different tag than requested" in str(bench.log)


def test_duplicate_start_and_stop_messages_count_once():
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
def test_start_with_malformed_timestamps_or_float_values_is_accepted(kind):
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
def test_stop_without_a_meter_value_triggers_a_final_meter_reading(kind):
    """The meter is read once more, so that what flowed since its last value is sold."""
    play(kind).check(risk_wh=2)


def test_stop_without_an_id_does_not_end_the_other_connectors_session():
    """The register shows which of the two sessions it ends."""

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


def test_rejected_remote_stop_is_retried_and_the_outlet_is_faulted_meanwhile():
    """Energy that flows after a sale is unpaid."""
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
