"""What a charge point of OCPP 1.6J is answered, and its words to numbers and back."""

import asyncio
import base64
import json
import math
from collections.abc import AsyncIterator
from typing import Any

import pytest

from charger_agent.drivers.ocpp.connection.payloads import format_time, parse_time
from charger_agent.drivers.ocpp.limits.charging_profiles import (
    Allowance,
    limit_profile,
    power_in_unit,
)
from charger_agent.drivers.ocpp.transactions.sessions import TransactionStep
from charger_agent.drivers.ocpp.v16.charge_point import Ocpp16Charger, samples_of, written_profile
from charger_agent.drivers.ocpp.v16.configuration import Configuration
from charger_agent.drivers.ocpp.v16.model_quirks import PLAIN, Quirks, quirks_of
from charger_agent.errors import DriverImplausibleError
from tangleway.negotiation import SignedValue
from tests.support.ocpp.socket_point import NOW, TOKEN, Point, open_driver, point_at


@pytest.fixture
async def charger() -> AsyncIterator[Ocpp16Charger]:
    """Return a driver that lets CP1 come in."""
    async with open_driver() as charger:
        yield charger


@pytest.fixture
async def point(charger: Ocpp16Charger) -> AsyncIterator[Point]:
    """Return a charge point that has just connected."""
    async with point_at(charger, boots=False) as point:
        yield point


VALUE = {"timestamp": NOW, "sampledValue": [{"value": "1"}]}
START = {"connectorId": 1, "idTag": "TAG", "meterStart": 0, "timestamp": NOW}
STOP = {"transactionId": 1, "meterStop": 0, "timestamp": NOW}

ANSWERS: list[tuple[str, dict[str, Any], dict[str, Any]]] = [
    ("Authorize", {"idTag": "TAG"}, {"idTagInfo": {"status": "Invalid"}}),
    ("Authorize", {"idTag": ""}, {"idTagInfo": {"status": "Invalid"}}),
    ("DataTransfer", {"vendorId": "maker"}, {"status": "UnknownVendorId"}),
    ("DataTransfer", {"vendorId": "m", "data": "x" * 900}, {"status": "UnknownVendorId"}),
    ("DiagnosticsStatusNotification", {"status": "Idle"}, {}),
    ("FirmwareStatusNotification", {"status": "Installed"}, {}),
    ("LogStatusNotification", {"status": "Idle", "requestId": 1}, {}),
    ("SignedFirmwareStatusNotification", {"status": "Idle", "requestId": 1}, {}),
    ("SecurityEventNotification", {"type": "TamperDetectionActivated", "timestamp": NOW}, {}),
    ("SignCertificate", {"csr": "-----"}, {"status": "Rejected"}),
    ("StatusNotification", {"connectorId": 0, "errorCode": "NoError", "status": "Available"}, {}),
    ("StatusNotification", {"connectorId": 9, "errorCode": "NoError", "status": "Charging"}, {}),
    ("MeterValues", {"connectorId": 0, "meterValue": [VALUE]}, {}),
    ("MeterValues", {"connectorId": 1, "transactionId": 77, "meterValue": [VALUE]}, {}),
    ("StopTransaction", STOP, {}),
    ("StopTransaction", STOP | {"transactionId": -1}, {}),
    ("StopTransaction", STOP | {"idTag": "T"}, {}),
    ("StopTransaction", STOP | {"timestamp": "1970-01-01T00:00:00Z", "meterStop": -5}, {}),
]


@pytest.mark.parametrize(("action", "payload", "answer"), ANSWERS)
async def test_each_charge_point_request_gets_the_expected_response(
    point: Point, action: str, payload: dict[str, Any], answer: dict[str, Any]
) -> None:
    """This covers every request that the specification allows."""
    assert await point.say(action, **payload) == answer


TAKEN: list[tuple[str, dict[str, Any]]] = [
    ("StartTransaction", START | {"connectorId": "1"}),
    ("StartTransaction", START | {"meterStart": 1.5, "reservationId": None}),
    ("StartTransaction", START | {"timestamp": "soon", "colour": "red"}),
    ("StartTransaction", {}),
    ("StopTransaction", STOP | {"reason": "Bored", "idTag": None, "transactionData": None}),
    ("StopTransaction", {"transactionId": 1}),
    ("StopTransaction", {}),
    ("MeterValues", {"connectorId": 1, "meterValue": []}),
    ("MeterValues", {"connectorId": 1, "meterValue": {}}),
    ("MeterValues", {"meterValue": [{"sampledValue": [{"value": 1, "unit": "Hz"}]}]}),
    ("MeterValues", {"meterValue": [{"sampledValue": [{"value": float("nan")}]}]}),
]
"""About transactions, and not as the schemas have it."""


@pytest.mark.parametrize(("action", "payload"), TAKEN)
async def test_transaction_messages_never_get_an_error_response(
    point: Point, action: str, payload: dict[str, Any]
) -> None:
    """After an error, a station would either resend them forever or drop them."""
    answer = await point.say(action, **payload)
    assert isinstance(answer, dict)
    assert ("transactionId" in answer) == (action == "StartTransaction")


REFUSED: list[tuple[str, dict[str, Any], str]] = [
    ("BootNotification", {}, "OccurenceConstraintViolation"),
    ("BootNotification", {"chargePointVendor": "M"}, "OccurenceConstraintViolation"),
    (
        "BootNotification",
        {"chargePointVendor": "M" * 21, "chargePointModel": "B"},
        "PropertyConstraintViolation",
    ),
    (
        "BootNotification",
        {"chargePointVendor": 1, "chargePointModel": "B"},
        "TypeConstraintViolation",
    ),
    (
        "BootNotification",
        {"chargePointVendor": "M", "chargePointModel": "B", "colour": "red"},
        "FormationViolation",
    ),
    ("Heartbeat", {"x": 1}, "FormationViolation"),
    ("Authorize", {"idTag": "T" * 21}, "PropertyConstraintViolation"),
    ("Authorize", {"idTag": None}, "TypeConstraintViolation"),
    (
        "StatusNotification",
        {"connectorId": 1, "errorCode": "NoError", "status": "Bored"},
        "PropertyConstraintViolation",
    ),
    ("Dance", {}, "NotImplemented"),
    ("heartbeat", {}, "NotImplemented"),
    ("", {}, "NotImplemented"),
    ("BootNotificationResponse", {}, "NotImplemented"),
    ("RemoteStartTransaction", {"idTag": "T"}, "NotSupported"),
    ("Reset", {"type": "Soft"}, "NotSupported"),
    ("GetConfiguration", {}, "NotSupported"),
]


@pytest.mark.parametrize(("action", "payload", "code"), REFUSED)
async def test_invalid_request_gets_the_specified_error_code_and_the_connection_stays_open(
    point: Point, action: str, payload: dict[str, Any], code: str
) -> None:
    assert await point.say(action, **payload) == code
    assert "currentTime" in await point.say("Heartbeat")


async def test_boot_and_heartbeat_responses_carry_the_current_time(
    charger: Ocpp16Charger, point: Point
) -> None:
    """A charge point without a clock of its own takes ours."""
    boot = await point.say("BootNotification", chargePointVendor="M", chargePointModel="B")
    assert (boot["status"], boot["interval"]) == ("Accepted", 300)
    beat = await point.say("Heartbeat")
    for reported in (boot["currentTime"], beat["currentTime"]):
        at_us = parse_time(reported)
        assert at_us is not None
        assert abs(at_us - charger._clock.now_us()) < 5_000_000


async def test_start_with_an_unknown_id_tag_is_answered_invalid_and_stopped_remotely(
    charger: Ocpp16Charger, point: Point, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It still gets a transaction ID, as the schema requires."""
    monkeypatch.setattr(
        "charger_agent.drivers.ocpp.transactions.unsold_transactions.END_BY_ITSELF_S", 0.0
    )
    answer = await point.start("STRANGER")
    assert answer["idTagInfo"] == {"status": "Invalid"}
    stopped = await point.until_asked("RemoteStopTransaction")
    assert stopped == {"transactionId": answer["transactionId"]}
    assert charger._connector.transaction is None


async def test_refused_transaction_is_stopped_remotely_only_if_the_station_does_not_end_it(
    charger: Ocpp16Charger, point: Point, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_over = asyncio.Event()
    monkeypatch.setattr(charger._station.clock, "sleep", lambda _: is_over.wait())
    ended, goes_on = [await point.start("STRANGER", meter=meter) for meter in (1, 2)]
    number = ended["transactionId"]
    await point.say("StopTransaction", transactionId=number, meterStop=1, timestamp=NOW)
    is_over.set()
    stopped = await point.until_asked("RemoteStopTransaction")
    assert stopped == {"transactionId": goes_on["transactionId"]}


async def test_a_repeated_start_is_the_same_transaction(
    charger: Ocpp16Charger, point: Point
) -> None:
    """Connector, tag and start register identify a running transaction."""
    charger._connector.begin(TOKEN)
    first = await point.start()
    assert first["idTagInfo"] == {"status": "Accepted"}
    assert await point.start() == first
    assert await point.start(TOKEN.lower()) == first
    assert await point.start(at="2026-03-01T10:00:01Z") == first
    later = await point.start(meter=2_000, at="2026-03-01T10:00:01Z")
    assert later["transactionId"] > first["transactionId"]


async def test_id_tag_is_valid_only_for_its_own_connector_and_session(
    charger: Ocpp16Charger, point: Point
) -> None:
    """Case does not matter."""
    charger._connector.begin(TOKEN)
    assert await point.say("Authorize", idTag=TOKEN.lower()) == {
        "idTagInfo": {"status": "Accepted"}
    }
    elsewhere = await point.say(
        "StartTransaction", connectorId=2, idTag=TOKEN, meterStart=0, timestamp=NOW
    )
    assert elsewhere["idTagInfo"] == {"status": "Invalid"}
    charger._connector.end()
    assert await point.say("Authorize", idTag=TOKEN) == {"idTagInfo": {"status": "Invalid"}}


async def test_values_and_stops_of_other_transactions_do_not_affect_the_session(
    charger: Ocpp16Charger, point: Point
) -> None:
    charger._connector.begin(TOKEN)
    charger._connector.session.is_enabled = True
    mine = (await point.start(meter=1_000))["transactionId"]
    await point.meter("1010", transactionId=mine)
    before = charger._connector.meter.register.energy_wh
    await point.meter("999999", transactionId=mine + 7)
    await point.say("StopTransaction", transactionId=mine + 7, meterStop=5, timestamp=NOW)
    assert charger._connector.meter.register.energy_wh == before
    assert charger._connector.transaction is not None
    assert not charger._connector.meter.counter.is_implausible
    for _ in range(2):
        await point.say("StopTransaction", transactionId=mine, meterStop=1_020, timestamp=NOW)
    assert charger._connector.transaction is None
    assert charger._connector.session.stopped == "local"


@pytest.mark.parametrize("value", ["999999", "500"])
async def test_single_implausible_meter_value_is_ignored(
    charger: Ocpp16Charger, point: Point, value: str
) -> None:
    """The next plausible value counts again."""
    charger._connector.begin(TOKEN)
    charger._connector.session.is_enabled = True
    mine = (await point.start(meter=20_000))["transactionId"]
    assert await point.meter(value, transactionId=mine) == {}
    assert charger._connector.meter.counter.energy_wh == 0
    await point.meter("20012", transactionId=mine)
    assert charger._connector.meter.counter.energy_wh == 12
    assert not charger._connector.meter.counter.is_implausible


async def test_meter_that_keeps_sending_implausible_values_is_distrusted(
    charger: Ocpp16Charger, point: Point
) -> None:
    """None of these values is counted."""
    charger._connector.begin(TOKEN)
    mine = (await point.start(meter=20_000))["transactionId"]
    for number in range(1, 7):
        await point.meter(str(number**3 * 100_003), transactionId=mine)
    with pytest.raises(DriverImplausibleError, match="keeps sending odd values"):
        charger._control.check_plausible()
    assert charger._connector.meter.counter.energy_wh == 0


@pytest.mark.parametrize("number", [0, -1, None])
async def test_stop_without_a_transaction_id_ends_the_only_running_transaction(
    charger: Ocpp16Charger, point: Point, number: int | None
) -> None:
    """Its register is billed."""
    charger._connector.begin(TOKEN)
    charger._connector.session.is_enabled = True
    await point.start(meter=20_000)
    await point.say("StopTransaction", transactionId=number, meterStop=20_020, timestamp=NOW)
    assert charger._connector.transaction is None
    assert charger._connector.meter.counter.energy_wh == 20
    assert await charger._station.book.open_transactions() == []


async def test_message_with_the_previous_transaction_id_applies_to_the_running_one(
    charger: Ocpp16Charger, point: Point
) -> None:
    """Some stations adopt a new ID late. Only a repeated stop belongs to the previous one."""
    charger._connector.begin(TOKEN)
    charger._connector.session.is_enabled = True
    before = (await point.start(meter=20_000))["transactionId"]
    stop = {"transactionId": before, "meterStop": 20_020, "timestamp": NOW}
    await point.say("StopTransaction", **stop)
    charger._connector.session.stopped = (
        None  # as after a pause, when the driver asks for a new start
    )
    await point.start(meter=20_020, at="2026-03-01T10:00:09Z")
    await point.meter("20032", transactionId=before)
    assert charger._connector.meter.counter.energy_wh == 12
    await point.say("StopTransaction", **stop)
    assert charger._connector.transaction is not None
    await point.say("StopTransaction", **stop | {"meterStop": 20_040})
    assert charger._connector.transaction is None
    assert charger._connector.meter.counter.energy_wh == 20
    assert await charger._station.book.open_transactions() == []


async def test_start_with_another_id_tag_is_accepted_only_while_a_remote_start_is_pending(
    charger: Ocpp16Charger, point: Point
) -> None:
    charger._connector.begin(TOKEN)
    assert (await point.start("REMOTE"))["idTagInfo"] == {"status": "Invalid"}
    charger._connector.move(TransactionStep.REQUEST)
    answer = await point.start("REMOTE", at="2026-03-01T11:00:00Z")
    assert answer["idTagInfo"] == {"status": "Accepted"}


NOW = "2026-03-01T10:00:00Z"


def energy_of(*values: dict[str, Any]) -> int | None:
    """Return the energy of one meter value. [Wh]"""
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": list(values)}])
    return int(sample.registers[0].energy_wh) if sample.registers else None


@pytest.mark.parametrize(
    ("values", "energy_wh"),
    [
        ([{"value": "1234"}], 1_234),
        ([{"value": " 1234.9 "}], 1_234),
        ([{"value": "1234,9 Wh"}], 1_234),
        ([{"value": "1.2345", "unit": "kWh"}], 1_234),
        ([{"value": "1E3"}], 1_000),
        ([{"value": "5", "phase": f"L{n}"} for n in (1, 2, 3)], 15),
        ([{"value": "5", "phase": f"L{n}-N"} for n in (1, 2)], 10),
        ([{"value": "5", "phase": "L1"}, {"value": "7"}], 7),
        ([{"value": "9", "location": "Inlet"}], 9),
        ([{"value": "9", "location": "Inlet"}, {"value": "7"}], 7),
        ([{"value": "9", "location": "EV"}], None),
        ([{"value": "5", "context": "Transaction.Begin"}], None),
        ([{"value": "7"}, {"value": "5", "context": "Transaction.Begin"}], 7),
        ([{"value": "1.5", "unit": "kwh"}], 1_500),
        ([{"value": "9", "unit": "Hz"}], None),
        ([{"value": "9", "measurand": "Energy.Active.Export.Register"}], 9),
        ([{"value": "9", "unit": "varh"}], None),
        ([{"value": "abc"}], None),
        ([{"value": "NaN"}], None),
        ([{"value": "Infinity"}], None),
        ([{"value": "-5"}], -5),
        ([{"value": "9" * 400}], None),
        ([{"value": ""}], None),
    ],
)
def test_energy_register_is_parsed_from_varied_units_phases_and_formats(
    values: list[dict[str, Any]], energy_wh: int | None
) -> None:
    """Invalid values give None."""
    assert energy_of(*values) == energy_wh


def test_power_state_of_charge_and_signed_values_are_extracted_from_one_sample() -> None:
    """A signed value does not count as a register."""
    values = [
        {"value": "11.04", "measurand": "Power.Active.Import", "unit": "kW"},
        {"value": "61", "measurand": "SoC", "unit": "Percent"},
        {"value": "OCMF|{}|{}", "format": "SignedData"},
        {"value": "AABB", "format": "SignedData"},
    ]
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": values}])
    assert (sample.registers, sample.power_w, sample.charge_percent) == ((), 11_040, 61)
    assert [each.format for each in sample.signed] == ["OCMF", "SignedData"]


def test_signed_meter_value_is_parsed_together_with_its_public_key() -> None:
    """So the Open Charge Alliance has it for 1.6 ("Signed Meter Values in OCPP", v1.0)."""
    reported = {
        "signedMeterData": base64.b64encode(b"OCMF|{}|{}").decode(),
        "signingMethod": "",
        "encodingMethod": "OCMF",
        "publicKey": "MFkw",
    }
    values = [{"value": json.dumps(reported), "format": "SignedData"}]
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": values}])
    assert sample.signed == (SignedValue(format="OCMF", data="OCMF|{}|{}", public_key="MFkw"),)


@pytest.mark.parametrize(
    ("values", "power_w"),
    [
        ([("Current.Import", "16", f"L{n}") for n in (1, 2, 3)], 11_040),
        ([("Current.Import", "10", "L1"), ("Voltage", "240", "L1-N")], 2_400),
        ([("Current.Import", "10", "L1"), ("Voltage", "400", "L1-L2")], 2_300),
        ([("Current.Import", "16", "")], None),
        ([("Current.Offered", "16", "L1")], None),
    ],
)
def test_power_is_computed_from_phase_currents_if_it_is_not_reported(
    values: list[tuple[str, str, str]], power_w: int | None
) -> None:
    """Currents without a phase are not used."""
    reported = [
        {"measurand": name, "value": value} | ({"phase": phase} if phase else {})
        for name, value, phase in values
    ]
    (sample,) = samples_of([{"timestamp": NOW, "sampledValue": reported}])
    assert sample.power_w == power_w


@pytest.mark.parametrize(
    ("number", "unit", "step_wh"),
    [("1234", "kWh", 1_000), ("1234.5", "kWh", 100), ("1234567", "Wh", 1), ("12.345", "kWh", 1)],
)
def test_register_resolution_is_derived_from_its_digits_and_unit(
    number: str, unit: str, step_wh: float
) -> None:
    (sample,) = samples_of([{"sampledValue": [{"value": number, "unit": unit}]}])
    assert sample.registers[0].step_wh == step_wh


@pytest.mark.parametrize(
    ("power_w", "unit", "phases", "reported"),
    [
        (22_000, "A", 3, 32.0),
        (11_000, "A", 3, 16.0),
        (7_333, "A", 3, 10.0),
        (7_400, "A", 1, 32.0),
        (22_000, "W", 3, 22_000.0),
        (68, "A", 3, 0.0),
    ],
)
def test_power_limit_is_converted_to_whole_amperes(
    power_w: int, unit: str, phases: int, reported: float
) -> None:
    assert power_in_unit(power_w, unit=unit, voltage_v=230 * phases) == reported


def test_permanent_limit_has_one_schedule_period_and_an_expiring_one_has_two() -> None:
    """The schedule starts a minute in the past, and the second period never starts at once."""
    forever = written_profile(limit_profile(1, Allowance(0.0, math.inf, 6.0, "A")))
    now_us = parse_time(NOW)
    assert now_us is not None
    limit = limit_profile(1, Allowance(16.0, 0.2, 6.0, "A"), transaction="7", station_now_us=now_us)
    short = written_profile(limit)
    assert len(forever["chargingSchedule"]["chargingSchedulePeriod"]) == 1
    assert short["chargingSchedule"]["chargingSchedulePeriod"][1] == {
        "startPeriod": 61,
        "limit": 6.0,
    }
    assert (short["transactionId"], short["chargingSchedule"]["startSchedule"]) == (
        7,
        "2026-03-01T09:59:00.000Z",
    )


@pytest.mark.parametrize(
    ("units", "wanted", "quirks", "unit"),
    [
        ("Current", "", PLAIN, "A"),
        ("Current,Power", "", PLAIN, "A"),
        ("A, W", "", PLAIN, "A"),
        ("Power", "", PLAIN, "W"),
        ("w", "", PLAIN, "W"),
        ("Power", "A", PLAIN, "A"),
        ("Power", "", Quirks(rate_unit="A"), "A"),
        (None, "", PLAIN, "A"),
    ],
)
async def test_rate_unit_follows_the_station_unless_settings_or_model_override_it(
    units: str | None, wanted: str, quirks: Quirks, unit: str
) -> None:
    values = {} if units is None else {"ChargingScheduleAllowedChargingRateUnit": units}
    async with open_driver(rate_unit=wanted) as charger:
        charger._station.features = Configuration(values=values).features(quirks, outlets=1)
        assert charger._station.unit == unit


async def test_dc_station_gets_its_limits_in_watts() -> None:
    """This applies if it accepts both units, because its amperes are those of the battery."""
    both = Configuration(values={"ChargingScheduleAllowedChargingRateUnit": "Current,Power"})
    async with open_driver() as charger:
        charger._station.features = both.features(PLAIN, outlets=1)
        charger._connector.phases = 0
        assert charger._station.unit == "W"


def test_quirks_are_looked_up_by_vendor_and_model() -> None:
    """Case does not matter, and an unknown model has no quirks."""
    assert quirks_of("GO-E Technologies", "charger").no_reservation
    assert quirks_of("Alfen BV", "NG910").extra_fields
    assert quirks_of("Nobody", "") is PLAIN


@pytest.mark.parametrize(
    ("text", "at_us"),
    [
        ("2026-03-01T10:00:00Z", 1_772_359_200_000_000),
        ("2026-03-01T11:00:00.5+01:00", 1_772_359_200_500_000),
        ("2026-03-01T10:00:00", 1_772_359_200_000_000),
        ("1970-01-01T00:00:00Z", 0),
        ("2026-13-01T10:00:00Z", None),
        ("", None),
        ("0001-01-01T00:00:00+14:00", -62_135_647_200_000_000),
        ("20260301", None),
    ],
)
def test_station_timestamps_are_parsed_and_invalid_ones_give_none(
    text: str, at_us: int | None
) -> None:
    assert parse_time(text) == at_us


def test_timestamps_are_formatted_in_utc_with_milliseconds() -> None:
    """With milliseconds, as OCPP has it."""
    assert format_time(1_772_359_200_000_000) == "2026-03-01T10:00:00.000Z"
