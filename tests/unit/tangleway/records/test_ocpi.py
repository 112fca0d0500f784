"""A charging session is written as OCPI 2.3.0 has it, and corrected by credit CDRs alone."""

import datetime as dt
import math
from decimal import ROUND_CEILING, Decimal
from typing import Any

import msgspec
import pytest
from jsonschema import Draft202012Validator

from tangleway.negotiation import Element, ElementKind, Limits, SignedValue, Tariff
from tangleway.records import RecordSettings, TaxSettings, charge_records
from tangleway.records.errors import RecordSettingsError
from tangleway.records.ocpi import PARTS
from tests.support.records.shapes import CDR
from tests.support.records.sold import CHARGED, SETTINGS, as_json, reading, sold
from tests.support.shares import one_in

FREE = msgspec.structs.replace(SETTINGS, taxes=())
SHAPE = Draft202012Validator(CDR)


def written(
    settings: RecordSettings = FREE,
    **changes: Any,
) -> list[dict[str, Any]]:
    """Return the CDRs of a session as their reader sees them, their shape checked."""
    records = as_json(charge_records(sold(**changes), settings))
    for record in records:
        SHAPE.validate(record)
    found: list[dict[str, Any]] = records
    return found


def test_charge_becomes_one_cdr_with_its_times_quantities_and_ids() -> None:
    [record] = written()
    assert record["start_date_time"] == "2027-01-01T08:55:00Z", "the reservation began before"
    assert record["end_date_time"] == "2027-01-01T09:25:00Z"
    assert record["id"] == record["session_id"] == bytes(range(16)).hex()
    assert (record["total_energy"], record["total_time"], record["total_parking_time"]) == (
        5.001,
        0.4167,
        0.0833,
    )
    assert record["cdr_location"]["evse_id"] == "NL*TWY*E1*1"
    assert record["meter_id"] == "M-1"
    assert "credit" not in record


def test_cdr_breaks_the_total_cost_down_by_component() -> None:
    """Flat, energy, time, idle time and reservation sum up to the total."""
    [record] = written()
    parts = {key: value["before_taxes"] for key, value in record.items() if key.endswith("_cost")}
    assert parts.pop("total_cost") == 1.5252
    assert parts == {
        "total_fixed_cost": 0.25,
        "total_energy_cost": 1.0002,
        "total_time_cost": 0.1667,
        "total_parking_cost": 0.0833,
        "total_reservation_cost": 0.025,
    }


def test_amount_paid_is_exported_as_including_tax() -> None:
    [record] = written(SETTINGS)
    cost = record["total_cost"]
    assert cost["before_taxes"] + cost["taxes"][0]["amount"] == pytest.approx(1.5252)
    assert cost["taxes"][0]["percentage"] == 21
    assert record["tariffs"][0]["tax_included"] == "YES"


def test_cdr_has_one_charging_period_per_bill_line_after_the_reservation() -> None:
    """Each period has its usage and the tariff's id."""
    [record] = written()
    used = [
        (
            period["start_date_time"][11:19],
            {each["type"]: each["volume"] for each in period["dimensions"]},
        )
        for period in record["charging_periods"]
    ]
    assert used == [
        ("08:55:00", {"RESERVATION_TIME": 0.0833}),
        ("09:00:00", {"ENERGY": 2.5, "TIME": 0.1667}),
        ("09:10:00", {"ENERGY": 2.501, "TIME": 0.1666}),
        ("09:20:00", {"PARKING_TIME": 0.0833}),
    ]
    assert {period["tariff_id"] for period in record["charging_periods"]} == {
        record["tariffs"][0]["id"]
    }


def recomputed(record: dict[str, Any]) -> tuple[Decimal, Decimal]:
    """Return what a partner comes to before and after taxes, by the rules of OCPI 2.3.0.

    mod_tariffs: the first component of a dimension counts; `vat` that is missing is none; both
    limits apply. mod_cdrs: steps count once for energy, and once for the last kind of time.
    """
    [tariff] = record["tariffs"]
    volumes: dict[str, Decimal] = {"FLAT": Decimal(1)}
    for period in record["charging_periods"]:
        assert period["tariff_id"] == tariff["id"]
        for each in period["dimensions"]:
            volumes[each["type"]] = volumes.get(each["type"], Decimal(0)) + Decimal(
                str(each["volume"])
            )
    is_taxed = tariff["tax_included"] == "YES"
    before = after = Decimal(0)
    seen = set()
    for element in tariff["elements"]:
        for component in element["price_components"]:
            kind = "RESERVATION_TIME" if "restrictions" in element else component["type"]
            if kind in seen or kind not in volumes:
                continue
            seen.add(kind)
            unit = Decimal(1000 if kind == "ENERGY" else 3600)
            volume = volumes[kind]
            if kind != "FLAT" and not (kind == "TIME" and "PARKING_TIME" in volumes):
                steps = round(volume * unit, 0) / component["step_size"]
                volume = steps.to_integral_value(ROUND_CEILING) * component["step_size"] / unit
            cost = Decimal(str(component["price"])) * volume
            vat = Decimal(str(component.get("vat", 0)))
            after += cost
            before += cost / (1 + vat / 100) if is_taxed else cost
    for name, bound in (("min_price", max), ("max_price", min)):
        if limit := tariff.get(name):
            before = bound(before, Decimal(str(limit["before_taxes"])))
            after = bound(after, Decimal(str(limit.get("after_taxes", limit["before_taxes"]))))
    return before, after


def energy(price: int, step: int = 1) -> Element:
    """Return a price for energy. [base units/kWh]"""
    return Element(kind=ElementKind.ENERGY, price=price, step=step)


ODD = (reading(0), reading(1_130, time_s=1_130, energy_wh=5_017))
"""A charge that ends in the middle of each step."""

LONG = tuple(reading(at_s, time_s=at_s, energy_wh=at_s * 3) for at_s in range(0, 7_001, 7))
"""Two hours in a thousand short periods, none of which is a round part of an hour."""


@pytest.mark.heavy
@pytest.mark.parametrize(
    "taxes", one_in(2, map(pytest.param, [(), ("21",), ("5", "9.975"), ("0",)]))
)
@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"readings": ODD},
        {"readings": LONG},
        {"readings": ODD, "tariff": Tariff(elements=(energy(460_000, 500),))},
        {"tariff": Tariff(elements=(energy(460_000),), minimum=9_000_000)},
        {"tariff": Tariff(elements=(energy(460_000),), maximum=1_000_000)},
        {"credited": 1_000_000},
        {"limits": Limits(amount_max=700_000, power_w_max=22_000)},
    ],
    ids=["all", "odd", "long", "steps", "minimum", "maximum", "credited", "limit"],
)
def test_recomputing_a_cdr_from_tariff_and_periods_gives_its_total(
    taxes: tuple[str, ...], changes: dict[str, Any]
) -> None:
    """This holds with and without taxes."""
    settings = msgspec.structs.replace(
        SETTINGS, taxes=tuple(TaxSettings(percentage=each) for each in taxes)
    )
    records = written(settings, **changes)
    for record in (each for each in records if not each.get("credit")):
        cost = record["total_cost"]
        before, after = recomputed(record)
        paid = cost["before_taxes"] + sum(tax["amount"] for tax in cost.get("taxes", ()))
        assert float(before) == pytest.approx(cost["before_taxes"], abs=2e-4)
        assert float(after) == pytest.approx(paid, abs=2e-4)


CAR_THAT_STAYS = tuple(
    reading(
        at_s, energy_wh=min(at_s, 9_000) * 2, time_s=min(at_s, 9_000), idle_s=max(0, at_s - 9_000)
    )
    for at_s in range(0, 20_401, 1_200)
)
"""Two and a half hours of charging and more than three after it, read each twenty minutes."""


def recomputed_by_length(record: dict[str, Any]) -> Decimal:
    """Return what a partner comes to who goes through the periods, by the rules of OCPI 2.3.0.

    mod_tariffs: of each dimension the first element counts whose restrictions hold when a period
    begins; steps count for the last kind of time, by the last element.
    """
    [tariff] = record["tariffs"]
    begins = dt.datetime.fromisoformat(record["start_date_time"])
    total, fees, last = Decimal(0), set(), None
    lengths: dict[str, Decimal] = {}
    for period in record["charging_periods"]:
        length_s = (dt.datetime.fromisoformat(period["start_date_time"]) - begins).total_seconds()
        active: dict[str, dict[str, Any]] = {}
        for element in tariff["elements"]:
            limits = element.get("restrictions", {})
            if limits.get("min_duration", 0) <= length_s < limits.get("max_duration", math.inf):
                for component in element["price_components"]:
                    active.setdefault(component["type"], component)
        if "FLAT" in active and not fees:
            fees.add("FLAT")
            total += Decimal(str(active["FLAT"]["price"]))
        for each in period["dimensions"]:
            kind, volume = each["type"], Decimal(str(each["volume"]))
            lengths[kind] = lengths.get(kind, Decimal(0)) + volume
            if kind in active:
                total += volume * Decimal(str(active[kind]["price"]))
            if kind != "ENERGY":
                last = (kind, active.get(kind))
    if last is not None and last[1] is not None:
        kind, component = last
        over_s = -round(lengths[kind] * 3600) % component["step_size"]
        total += Decimal(over_s) / 3600 * Decimal(str(component["price"]))
    return total


def line(kind: ElementKind, price: int, **changes: Any) -> Element:
    """Return a line of a tariff that goes by lengths of time."""
    return Element(kind=kind, price=price, **changes)


@pytest.mark.parametrize(
    ("lines", "cost"),
    [
        ([line(ElementKind.TIME, 6_000_000, step=60, from_s=14_400, whole_stay=True)], 10_000_000),
        ([line(ElementKind.PARKING_TIME, 6_000_000, from_s=900)], 17_500_000),
        (
            [
                line(ElementKind.FLAT, 1_000_000, until_s=3_600),
                line(ElementKind.FLAT, 2_500_000, from_s=3_600),
            ],
            2_500_000,
        ),
        (
            [
                line(ElementKind.TIME, 1_000_000, until_s=3_600),
                line(ElementKind.TIME, 2_000_000, from_s=3_600),
                line(ElementKind.PARKING_TIME, 3_000_000, step=900),
            ],
            4_000_000 + 9_750_000,
        ),
    ],
    ids=["blocking fee", "grace", "bands", "dearer later"],
)
def test_recomputing_a_cdr_with_duration_based_prices_gives_the_amount_paid(
    lines: list[Element], cost: int
) -> None:
    """Periods end where a price does, so that restrictions lead to what was paid."""
    tariff = Tariff(elements=(energy(400_000), *lines))
    session = sold(readings=CAR_THAT_STAYS, tariff=tariff)
    assert session.paid == cost + 7_200_000
    [record] = written(readings=CAR_THAT_STAYS, tariff=tariff)
    assert record["total_cost"]["before_taxes"] == session.paid / 2_000_000
    assert float(recomputed_by_length(record)) == pytest.approx(session.paid / 2_000_000, abs=2e-3)
    used = {"ENERGY": 0.0, "TIME": 0.0, "PARKING_TIME": 0.0}
    for period in record["charging_periods"]:
        for each in period["dimensions"]:
            used[each["type"]] += each["volume"]
    assert used == pytest.approx({"ENERGY": 18, "TIME": 2.5, "PARKING_TIME": 3.1667})


def test_cdr_omits_a_tariff_that_rounds_charging_and_idle_time_together() -> None:
    """OCPI cannot express a started hour that covers both charging and idle time."""
    whole = line(ElementKind.TIME, 1_000_000, step=3_600, whole_stay=True)
    readings = (reading(0), reading(1_800, time_s=1_800), reading(2_400, time_s=1_800, idle_s=600))
    [record] = written(readings=readings, tariff=Tariff(elements=(whole,)))
    assert record["total_cost"] == {"before_taxes": 0.5}
    assert record["tariffs"] == []


def test_cost_components_add_up_exactly_to_the_net_total_and_each_tax() -> None:
    taxes = tuple(TaxSettings(name=f"tax {each}", percentage=each) for each in ("5", "9.975"))
    for last_s in range(1_100, 1_120):
        readings = (reading(0), reading(last_s, time_s=last_s, energy_wh=last_s * 5))
        [record] = charge_records(
            sold(readings=readings), msgspec.structs.replace(SETTINGS, taxes=taxes)
        )
        parts = [record[name] for name in PARTS if name in record]
        assert len(parts) == 3
        total = record["total_cost"]
        assert sum(part["before_taxes"] for part in parts) == total["before_taxes"]
        for index, tax in enumerate(total["taxes"]):
            assert sum(part["taxes"][index]["amount"] for part in parts) == tax["amount"]


def test_tariff_is_omitted_if_ocpi_would_round_charging_time_differently() -> None:
    """Unlike us, OCPI does not round the charging time up if idle time follows."""
    stayed = (reading(0), reading(1_130, time_s=1_130), reading(1_430, time_s=1_130, idle_s=300))
    [record] = written(readings=stayed)
    assert record["tariffs"] == []
    [record] = written(readings=stayed[:2])
    assert record["tariffs"]


def test_bill_line_without_usage_becomes_a_period_of_zero_time() -> None:
    [record] = written(readings=(reading(0), reading(1)))
    assert record["charging_periods"][0]["dimensions"] == [{"type": "TIME", "volume": 0}]


def test_cdr_tariff_lists_the_reservation_first_and_has_min_and_max_price() -> None:
    """A reservation is a time component with a restriction."""
    tariff = Tariff(elements=sold().terms.tariff.elements, minimum=1_000_000, maximum=4_000_000)
    [record] = written(tariff=tariff)
    [reported] = record["tariffs"]
    assert reported["elements"][0] == {
        "price_components": [{"type": "TIME", "price": 0.3, "step_size": 1}],
        "restrictions": {"reservation": "RESERVATION"},
    }
    assert {"price_components": [{"type": "TIME", "price": 0.5, "step_size": 60}]} in reported[
        "elements"
    ]
    assert (reported["min_price"], reported["max_price"]) == (
        {"before_taxes": 0.5},
        {"before_taxes": 2},
    )


def test_cost_breakdown_is_omitted_if_a_maximum_price_caps_the_total() -> None:
    tariff = Tariff(elements=sold().terms.tariff.elements, maximum=1_000_000)
    [record] = written(tariff=tariff)
    assert record["total_cost"] == {"before_taxes": 0.5}
    assert "total_energy_cost" not in record


def test_tariff_that_ocpi_cannot_express_is_omitted() -> None:
    """OCPI cannot express two step sizes for one dimension."""
    elements = (
        Element(kind=ElementKind.ENERGY, price=100, step=10),
        Element(kind=ElementKind.ENERGY, price=200, step=20),
    )
    [record] = written(tariff=Tariff(elements=elements))
    assert record["tariffs"] == []
    assert not any("tariff_id" in period for period in record["charging_periods"])


@pytest.mark.parametrize("credited", [1_000_000, None])
@pytest.mark.heavy
def test_refund_credits_the_whole_cdr_and_rebills_the_remainder(credited: int | None) -> None:
    """The original CDR does not change."""
    paid = sold().paid
    [first, credit, *anew] = written(credited=paid if credited is None else credited)
    assert first == written()[0]
    assert (credit["credit"], credit["credit_reference_id"]) == (True, first["id"])
    assert credit["total_cost"] == {"before_taxes": -first["total_cost"]["before_taxes"]}
    changed = {"id", "credit", "credit_reference_id", "total_cost"}
    assert {key: value for key, value in credit.items() if key not in changed} == {
        key: value for key, value in first.items() if key != "id" and key != "total_cost"
    }
    rest = [(record["total_cost"]["before_taxes"], record.get("credit")) for record in anew]
    assert rest == ([] if credited is None else [(1.0252, None)])
    assert len({record["id"] for record in (first, credit, *anew)}) == 2 + len(anew)


def test_signed_meter_values_are_included_unaltered_in_the_cdr() -> None:
    texts = ['OCMF|{"RD":[{"TX":"B"}]}|{"SD":"aa"}', 'OCMF|{"RD":[{"TX":"E"}]}|{"SD":"bb"}']
    values = tuple(SignedValue(format="OCMF", data=each, public_key="ab12") for each in texts)
    [record] = written(signed=values)
    signed = record["signed_data"]
    assert (signed["encoding_method"], signed["public_key"]) == ("OCMF", "ab12")
    assert [each["nature"] for each in signed["signed_values"]] == ["Start", "End"]
    assert signed["signed_values"][0]["plain_data"] == '{"RD":[{"TX":"B"}]}'


def test_export_fails_for_an_outlet_missing_from_the_settings() -> None:
    """A roaming partner needs the outlet's EVSE id."""
    assert SETTINGS.location is not None
    bare = msgspec.structs.replace(SETTINGS.location, outlets={})
    for location in (None, bare):
        settings = msgspec.structs.replace(SETTINGS, location=location)
        with pytest.raises(RecordSettingsError, match="the settings have no outlet 'mill-1'"):
            charge_records(sold(readings=CHARGED), settings)
