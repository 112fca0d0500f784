"""Decoders of the files of an energy community."""

import msgspec

from tangleway.extras.community.bills import month_bills
from tangleway.extras.community.checks import parse_bill
from tangleway.extras.community.meter_files import KnownMeters, read_meter_file
from tangleway.extras.community.months import BillingMonth
from tangleway.extras.community.readings import MonthReadings
from tangleway.extras.community.settings import CommunitySettings, Direction, MeterFileOptions
from tangleway.extras.community.usual_surplus import UsualSurplus
from tests.fuzz.target import Target

__all__ = ["community_targets"]

MONTH = BillingMonth("2026-10", "Europe/Vienna")

TABLES = (
    "Street\ntime;a1 (kWh);b1\n25.10.2026 02:45;0,25;1,5\n25.10.2026 02:00;0,5;\nSumme;0,75;1,5\n",
    "date,from,meter,value,unit\n2026-10-01,00:00,a1,250,Wh\n2026-10-01,00:15,b1,1e3,Wh\n",
    (
        "MeteringpointID;a1;MM;a1\nEnergy direction;CONSUMPTION;;CONSUMPTION\n"
        "Metercode;Gesamtverbrauch;;Eigendeckung gemeinschaftliche\n2026-10-01T00:00Z;0.5;L3;0.25\n"
    ),
)


def community_targets() -> list[Target]:
    meters = KnownMeters([("a1", Direction.DRAWS), ("b1", Direction.FEEDS)], are_all_own=False)
    members = {"anna": {"draws": ["a1"], "feeds": ["b1"]}}
    table = {"name": "x", "time_zone": "Europe/Vienna", "price": 1, "members": members}

    def readings(data: bytes) -> MonthReadings:
        file = read_meter_file(
            data, "a.csv", month=MONTH, meters=meters, options=MeterFileOptions()
        )
        return MonthReadings(MONTH, [file])

    settings = msgspec.convert(table, CommunitySettings)
    [bill] = month_bills(settings, readings(TABLES[0].encode()), {}).bills
    usual = UsualSurplus(MONTH, tuple(range(96)))
    return [
        Target(name="meter file", read=readings, samples=[each.encode() for each in TABLES]),
        Target(name="community bill", read=parse_bill, samples=[msgspec.json.encode(bill)]),
        Target(name="usual surplus", read=UsualSurplus.parse, samples=[usual.encode()]),
    ]
