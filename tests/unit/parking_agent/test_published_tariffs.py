"""Tariffs that towns, hospitals and tunnels have published, billed as an operator would write them.

Each test names where the prices were read. A token is worth the unit of the currency. What needs a
permit or an account (residents, concessions, Blue Badges) is left out.
"""

import datetime as dt
import zoneinfo
from itertools import pairwise
from pathlib import Path

import msgspec
import pytest

from parking_agent import ParkingPricing, TollPricing, toll_tariff
from parking_agent.policy import parking_tariff
from tangleway.negotiation import Tariff, Usage
from tangleway.settings import load

TOKEN = 1_000_000


class Site(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A settings file with prices alone."""

    pricing: ParkingPricing


class Gate(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The same of a toll gate."""

    pricing: TollPricing


def us(pricing: ParkingPricing | TollPricing, clock: str) -> int:
    """Return a time that the clock of the place shows. [µs since the Unix epoch]"""
    shown = dt.datetime.fromisoformat(clock)
    zone = zoneinfo.ZoneInfo(pricing.time_zone)
    return round(shown.replace(tzinfo=zone).timestamp()) * 1_000_000


def agreed(pricing: ParkingPricing, arrival: str, minutes: float) -> Tariff:
    """Return the tariff in the terms of a stay; a buyer sees what it reads from the wire."""
    tariff = parking_tariff(
        pricing,
        occupancy=1.0,
        at_s=0.0,
        arrival_us=us(pricing, arrival),
        stay_s=round(minutes * 60),
    )
    return msgspec.msgpack.decode(msgspec.msgpack.encode(tariff), type=Tariff)


def price(pricing: ParkingPricing, arrival: str, minutes: float) -> float:
    """Return what a stay costs that lasts as long as it was booked. [tokens]"""
    return agreed(pricing, arrival, minutes).cost(Usage(time_s=round(minutes * 60))) / TOKEN


def site(folder: Path, text: str) -> ParkingPricing:
    """Return the pricing that an operator has written."""
    file = folder / "site.toml"
    file.write_text(text, "utf-8")
    return load(file, Site, environment={}).pricing


def gate(folder: Path, text: str) -> TollPricing:
    """Return the tolls that an operator has written."""
    file = folder / "gate.toml"
    file.write_text(text, "utf-8")
    return load(file, Gate, environment={}).pricing


SECOND = 1 / 60
"""[min]"""

ZWEIBRUECKEN = """
[pricing]
published = true
time_zone = "Europe/Berlin"
rates = [
    { from_time = "07:00", until_time = "13:00", maximum = "3" },
    { from_time = "13:00", until_time = "19:30", maximum = "3" },
    { from_time = "19:30", until_time = "07:00", maximum = "3" },
]
tariff = { elements = [{ kind = "time", price = "1", step = 1800, whole_stay = true }] }
"""


@pytest.mark.parametrize(
    ("arrival", "minutes", "cost"),
    [
        ("2026-03-02 08:00", 1, 0.5),
        ("2026-03-02 08:00", 30, 0.5),
        ("2026-03-02 08:00", 30 + SECOND, 1.0),
        ("2026-03-02 08:00", 180, 3.0),
        ("2026-03-02 08:00", 300, 3.0),
        ("2026-03-02 08:00", 300 + SECOND, 3.5),
        ("2026-03-02 08:00", 600, 6.0),
        ("2026-03-02 08:00", 720, 6.5),
        ("2026-03-02 08:00", 24 * 60, 10.0),
        ("2026-03-02 12:45", 30, 0.5),
        ("2026-03-02 12:45", 30 + SECOND, 1.0),
        ("2026-03-02 20:00", 10 * 60, 3.0),
    ],
)
def test_zweibruecken_garage_tariff_with_period_caps_gives_its_published_prices(
    tmp_path: Path, arrival: str, minutes: float, cost: float
) -> None:
    """Half hours, 3.00 at most until 13:00, until the evening, and for the night.

    Source: https://www.parkhaus-zw.de/preise/. A half hour that has begun before 13:00 is served
    out: the page does not say so, but charges for started half hours.
    """
    assert price(site(tmp_path, ZWEIBRUECKEN), arrival, minutes) == cost


DRESDEN = """
[pricing]
published = true
time_zone = "Europe/Berlin"
tariff = { elements = [{ kind = "time", price = "1.5", step = 1200, whole_stay = true }] }
rates = [
    { from_time = "08:00", until_time = "20:00", maximum = "6" },
    { from_time = "20:00", until_time = "08:00", elements = [{ kind = "time", price = "0" }] },
]
"""


@pytest.mark.parametrize(
    ("arrival", "minutes", "cost"),
    [
        ("2019-04-10 10:00", 1, 0.5),
        ("2019-04-10 10:00", 20, 0.5),
        ("2019-04-10 10:00", 20 + SECOND, 1.0),
        ("2019-04-10 10:00", 60, 1.5),
        ("2019-04-10 10:00", 240, 6.0),
        ("2019-04-10 08:00", 600, 6.0),
        ("2019-04-10 08:00", 2 * 24 * 60, 12.0),
        ("2019-04-10 07:00", 60, 0.0),
        ("2019-04-10 07:00", 60 + SECOND, 0.5),
        ("2019-04-10 21:00", 600, 0.0),
    ],
)
def test_dresden_street_tariff_with_a_daily_cap_gives_its_published_prices(
    tmp_path: Path, arrival: str, minutes: float, cost: float
) -> None:
    """Twenty minutes each, 6.00 a day, the night free.

    Sources: dnn.de, April 2019 (prices); saechsische.de, July 2021 (free from 20 to 8 o'clock, as
    before).
    """
    assert price(site(tmp_path, DRESDEN), arrival, minutes) == cost


SWINDON = """
[pricing]
published = true
time_zone = "Europe/London"
tariff = { elements = [
    { kind = "flat", price = "1.10", from_s = "20 min", until_s = "1 h" },
    { kind = "flat", price = "2.20", from_s = "1 h", until_s = "2 h" },
    { kind = "flat", price = "3.30", from_s = "2 h", until_s = "3 h" },
    { kind = "flat", price = "4.40", from_s = "3 h", until_s = "4 h" },
    { kind = "flat", price = "7.20", from_s = "4 h", until_s = "6 h" },
    { kind = "flat", price = "8.80", from_s = "6 h" },
] }

[[pricing.rates]]
from_time = "06:00"
until_time = "18:00"
lasts_s = "24 h"

[[pricing.rates]]
from_time = "18:00"
until_time = "06:00"
elements = [
    { kind = "flat", price = "1", until_s = "2 h" },
    { kind = "flat", price = "2", from_s = "2 h" },
]
"""


@pytest.mark.parametrize(
    ("arrival", "minutes", "cost"),
    [
        ("2026-03-02 10:00", 15, 0.0),
        ("2026-03-02 10:00", 20, 0.0),
        ("2026-03-02 10:00", 21, 1.1),
        ("2026-03-02 10:00", 60, 1.1),
        ("2026-03-02 10:00", 61, 2.2),
        ("2026-03-02 10:00", 100, 2.2),
        ("2026-03-02 10:00", 170, 3.3),
        ("2026-03-02 10:00", 230, 4.4),
        ("2026-03-02 10:00", 300, 7.2),
        ("2026-03-02 10:00", 360, 7.2),
        ("2026-03-02 10:00", 420, 8.8),
        ("2026-03-02 10:00", 24 * 60, 8.8),
        ("2026-03-02 10:00", 24 * 60 + 30, 9.9),
        ("2026-03-02 19:00", 120, 1.0),
        ("2026-03-02 19:00", 121, 2.0),
        ("2026-03-02 19:00", 600, 2.0),
    ],
)
def test_great_western_hospital_banded_tariff_gives_its_published_prices(
    tmp_path: Path, arrival: str, minutes: float, cost: float
) -> None:
    """Twenty minutes free, then bands up to a day; another tariff in the evening.

    Source: gwh.nhs.uk, parking charges. The page does not say when the evening is; here it is from
    18:00 to 06:00.
    """
    assert price(site(tmp_path, SWINDON), arrival, minutes) == cost


STOKE = """
[pricing]
published = true
time_zone = "Europe/London"
tariff = { elements = [
    { kind = "flat", price = "1.40", from_s = "20 min", until_s = "1 h" },
    { kind = "flat", price = "2.80", from_s = "1 h", until_s = "2 h" },
    { kind = "flat", price = "4.20", from_s = "2 h", until_s = "3 h" },
    { kind = "flat", price = "4.40", from_s = "3 h", until_s = "4 h" },
    { kind = "flat", price = "6", from_s = "4 h" },
] }
rates = [
    { days = ["sunday"], ends_time = "24:00", elements = [{ kind = "flat", price = "3" }] },
    { from_time = "07:00", until_time = "07:30", maximum = "4", ends_time = "07:00" },
    { from_time = "07:30", until_time = "09:30", maximum = "6", ends_time = "07:00" },
    { from_time = "09:30", until_time = "16:00", maximum = "5", ends_time = "07:00" },
    { from_time = "16:00", until_time = "17:00", maximum = "4.50", ends_time = "07:00" },
    { from_time = "17:00", until_time = "18:00", maximum = "4", ends_time = "07:00" },
    { from_time = "18:00", until_time = "19:00", maximum = "3.50", ends_time = "07:00" },
    { from_time = "19:00", until_time = "07:00", elements = [{ kind = "flat", price = "3" }] },
]
"""


@pytest.mark.parametrize(
    ("arrival", "minutes", "cost"),
    [
        ("2026-03-02 10:00", 15, 0.0),
        ("2026-03-02 10:00", 20, 0.0),
        ("2026-03-02 10:00", 45, 1.4),
        ("2026-03-02 10:00", 60, 1.4),
        ("2026-03-02 10:00", 100, 2.8),
        ("2026-03-02 10:00", 170, 4.2),
        ("2026-03-02 10:00", 230, 4.4),
        ("2026-03-02 07:10", 540, 4.0),
        ("2026-03-02 07:30", 540, 6.0),
        ("2026-03-02 09:29", 540, 6.0),
        ("2026-03-02 09:30", 540, 5.0),
        ("2026-03-02 16:00", 840, 4.5),
        ("2026-03-02 17:00", 840, 4.0),
        ("2026-03-02 18:00", 780, 3.5),
        ("2026-03-02 19:30", 600, 3.0),
        ("2026-03-01 10:00", 45, 3.0),
        ("2026-03-01 10:00", 600, 3.0),
    ],
)
def test_stoke_tariff_by_arrival_time_gives_its_published_prices(
    tmp_path: Path, arrival: str, minutes: float, cost: float
) -> None:
    """Bands by day, a price for the day and for the evening by the hour of arrival, Sundays.

    Source: stokeontrentcitycentre.co.uk, John Street multi-storey. Whoever could buy a cheaper
    ticket for the same stay pays that one.
    """
    assert price(site(tmp_path, STOKE), arrival, minutes) == cost


MANCHESTER = """
[pricing]
published = true
time_zone = "Europe/London"
holidays = [2026-05-04]
longest_s = "2 h"
grace_s = "10 min"
tariff = { elements = [
    { kind = "flat", price = "1.45", until_s = "30 min" },
    { kind = "flat", price = "2.90", from_s = "30 min", until_s = "1 h" },
    { kind = "flat", price = "4.30", from_s = "1 h", until_s = "90 min" },
    { kind = "flat", price = "5.80", from_s = "90 min", until_s = "2 h" },
] }
rates = [
    { from_time = "20:00", until_time = "08:00", elements = [{ kind = "time", price = "0" }] },
    { days = ["holiday"], elements = [{ kind = "time", price = "0" }] },
]
"""


@pytest.mark.parametrize(
    ("arrival", "minutes", "cost"),
    [
        ("2026-03-02 10:00", 1, 1.45),
        ("2026-03-02 10:00", 30, 1.45),
        ("2026-03-02 10:00", 31, 2.9),
        ("2026-03-02 10:00", 60, 2.9),
        ("2026-03-02 10:00", 90, 4.3),
        ("2026-03-02 10:00", 120, 5.8),
        ("2026-03-01 19:30", 120, 1.45),
        ("2026-03-02 20:00", 120, 0.0),
        ("2026-03-02 07:00", 90, 1.45),
        ("2026-05-04 10:00", 120, 0.0),
        ("2026-05-05 10:00", 120, 5.8),
    ],
)
def test_manchester_street_tariff_with_free_holidays_gives_its_published_prices(
    tmp_path: Path, arrival: str, minutes: float, cost: float
) -> None:
    """Half hours that are not all alike, free at night and on bank holidays.

    Source: manchester.gov.uk, on-street parking, zone 2.
    """
    assert price(site(tmp_path, MANCHESTER), arrival, minutes) == cost


def test_manchester_tariff_has_a_two_hour_maximum_and_ten_minutes_of_grace(tmp_path: Path) -> None:
    """More than the longest stay is refused; ten minutes after the paid time cost nothing.

    Sources: manchester.gov.uk, zone 2; the ten minutes are those that English councils owe.
    """
    pricing = site(tmp_path, MANCHESTER)
    with pytest.raises(
        ValueError, match="a parking session is limited to 120 minutes here: book less time"
    ):
        price(pricing, "2026-03-02 10:00", 121)
    tariff = agreed(pricing, "2026-03-02 10:00", 60)
    costs = [tariff.cost(Usage(time_s=3600, idle_s=idle_s)) for idle_s in (0, 600, 601, 1801)]
    assert costs == [2_900_000, 2_900_000, 4_300_000, 5_800_000]


HOURLY = """
[pricing]
published = true
tariff = {{ elements = [{lines}] }}
rates = [{rates}]
"""
"""Prices by length, and rates; the time zone does not matter to what follows."""

FREE = 'elements = [{ kind = "time", price = "0" }]'

THREE = 'elements = [{ kind = "flat", price = "3" }]'

OTHERS = {
    # stgeorges.nhs.uk, car parking charges: by the hour, 25.00 beyond eight, free from 22 to 6.
    "London, St George's": (
        """{ kind = "time", price = "2.50", step = 3600, until_s = "8 h", whole_stay = true },
        { kind = "flat", price = "5", from_s = "8 h" }""",
        f'{{ from_time = "22:00", until_time = "06:00", {FREE} }}',
        [
            ("2026-03-02 09:00", 60, 2.5),
            ("2026-03-02 09:00", 61, 5.0),
            ("2026-03-02 09:00", 480, 20.0),
            ("2026-03-02 09:00", 481, 25.0),
            ("2026-03-02 22:00", 480, 0.0),
        ],
    ),
    # stadtwerke-singen.de, Tiefgarage Stadthalle: 40 minutes at least, then twenty each, and a cap
    # for a day.
    "Singen, Stadthalle": (
        """{ kind = "flat", price = "1" },
        { kind = "time", price = "1.50", step = 1200, from_s = "40 min", whole_stay = true }""",
        '{ lasts_s = "24 h", maximum = "10" }',
        [
            ("2026-03-02 09:00", 1, 1.0),
            ("2026-03-02 09:00", 40, 1.0),
            ("2026-03-02 09:00", 41, 1.5),
            ("2026-03-02 09:00", 61, 2.0),
            ("2026-03-02 09:00", 600, 10.0),
            ("2026-03-02 09:00", 1_440, 10.0),
            ("2026-03-02 09:00", 1_441, 11.0),
        ],
    ),
    # dnn.de, April 2019: 0.50 for the first 40 minutes, then for each started twenty.
    "Chemnitz, centre": (
        """{ kind = "flat", price = "0.50" },
        { kind = "time", price = "1.50", step = 1200, from_s = "40 min", whole_stay = true }""",
        "",
        [
            ("2019-04-01 09:00", 40, 0.5),
            ("2019-04-01 09:00", 60, 1.0),
            ("2019-04-01 09:00", 120, 2.5),
        ],
    ),
    # rp-online.de, October 2023: an hour free, 0.30 each six minutes; 3.00 at night and on Sundays.
    "Neuss, Hamtor": (
        '{ kind = "time", price = "3", step = 360, from_s = "1 h", whole_stay = true }',
        f"""{{ from_time = "19:00", until_time = "07:00", {THREE} }},
        {{ days = ["sunday"], from_time = "07:00", ends_time = "07:00", {THREE} }}""",
        [
            ("2023-10-09 09:00", 60, 0.0),
            ("2023-10-09 09:00", 61, 0.3),
            ("2023-10-09 09:00", 120, 3.0),
            ("2023-10-09 20:00", 600, 3.0),
            ("2023-10-08 09:00", 1_200, 3.0),
        ],
    ),
    # srcity.org, downtown parking, 3rd Street Garage: an hour free, 1.00 each, 10.00 a day, free
    # from one to six on weekdays.
    "Santa Rosa, 3rd Street": (
        '{ kind = "time", price = "1", step = 3600, from_s = "1 h", whole_stay = true }',
        f"""{{ from_time = "06:00", until_time = "01:00", maximum = "10" }},
        {{ from_time = "01:00", until_time = "06:00", {FREE} }}""",
        [
            ("2026-03-02 09:00", 60, 0.0),
            ("2026-03-02 09:00", 150, 2.0),
            ("2026-03-02 09:00", 900, 10.0),
            ("2026-03-02 01:30", 240, 0.0),
        ],
    ),
    # villerenouvelee-mobilite.fr, tarifs voirie, zone orange: 1.40 the first hour, 0.70 the second;
    # a break at noon.
    "Ville renouvelée, zone orange": (
        """{ kind = "time", price = "1.40", until_s = "1 h", whole_stay = true },
        { kind = "time", price = "0.70", from_s = "1 h", whole_stay = true }""",
        f"""{{ from_time = "12:30", until_time = "14:00", pauses = true }},
        {{ from_time = "18:30", until_time = "09:00", {FREE} }},
        {{ days = ["saturday", "sunday"], {FREE} }}""",
        [
            ("2026-03-02 09:00", 60, 1.4),
            ("2026-03-02 09:00", 120, 2.1),
            ("2026-03-02 12:00", 30, 0.7),
            ("2026-03-02 12:00", 120, 0.7),
            ("2026-03-02 12:00", 150, 1.4),
            ("2026-03-02 12:00", 210, 2.1),
            ("2026-03-07 10:00", 210, 0.0),
        ],
    ),
    # be.streeteo.com, LROW, zone jaune: 1.00 an hour, 5.10 a day, Monday to Saturday from 9 to 19.
    "Streeteo LROW, zone jaune": (
        '{ kind = "time", price = "1", whole_stay = true }',
        f"""{{ from_time = "09:00", until_time = "19:00", maximum = "5.10" }},
        {{ from_time = "19:00", until_time = "09:00", {FREE} }},
        {{ days = ["sunday"], {FREE} }}""",
        [
            ("2026-03-02 09:00", 90, 1.5),
            ("2026-03-02 09:00", 600, 5.1),
            ("2026-03-02 09:00", 1_500, 6.1),
            ("2026-03-07 18:00", 2_400, 2.0),
        ],
    ),
    # stuttgarter-zeitung.de, 2015: 2.50 the first hour, 2.70 each further one, 22.00 a day.
    "Stuttgart, city garages": (
        """{ kind = "time", price = "2.50", step = 3600, until_s = "1 h", whole_stay = true },
        { kind = "time", price = "2.70", step = 3600, from_s = "1 h", whole_stay = true }""",
        '{ lasts_s = "24 h", maximum = "22" }',
        [
            ("2015-10-01 09:00", 60, 2.5),
            ("2015-10-01 09:00", 150, 7.9),
            ("2015-10-01 09:00", 900, 22.0),
        ],
    ),
}
"""Lines of the tariff, rates, and stays with their price, by where they were published."""


@pytest.mark.parametrize("where", OTHERS)
def test_further_real_tariffs_give_their_published_prices_from_settings_alone(
    tmp_path: Path, where: str
) -> None:
    lines, rates, stays = OTHERS[where]
    pricing = site(tmp_path, HOURLY.format(lines=lines, rates=rates))
    found = [(arrival, minutes, price(pricing, arrival, minutes)) for arrival, minutes, _ in stays]
    assert found == stays


MERSEY = """
[pricing]
classes = { class1 = "2.10", class2 = "4.20", class3 = "6.30", class4 = "8.40" }
"""

ELIZABETH = """
[pricing]
time_zone = "America/New_York"
classes = { car = "1.65", heavy = "4.94" }

[[pricing.rates]]
days = ["monday", "tuesday", "wednesday", "thursday", "friday"]
from_time = "05:30"
until_time = "09:00"
classes = { car = "1.95", heavy = "7.79" }

[[pricing.rates]]
days = ["monday", "tuesday", "wednesday", "thursday", "friday"]
from_time = "14:30"
until_time = "19:00"
classes = { car = "1.95", heavy = "7.79" }
"""


def toll(pricing: TollPricing, vehicle: str, clock: str) -> float:
    """Return what a crossing costs. [tokens]"""
    tariff = toll_tariff(pricing, vehicle_class=vehicle, at_s=0.0, arrival_us=us(pricing, clock))
    assert tariff is not None
    return tariff.cost(Usage()) / TOKEN


@pytest.mark.parametrize(
    ("vehicle", "cost"), [("class1", 2.1), ("class2", 4.2), ("class3", 6.3), ("class4", 8.4)]
)
def test_mersey_tunnel_tolls_by_vehicle_class_match_the_published_prices(
    tmp_path: Path, vehicle: str, cost: float
) -> None:
    """One price by class, day and night.

    Source: merseytravel.gov.uk, cash tolls of 2024.
    """
    pricing = gate(tmp_path, MERSEY)
    assert {toll(pricing, vehicle, f"2024-06-03 {hour:02}:00") for hour in range(24)} == {cost}


@pytest.mark.parametrize(
    ("clock", "car", "heavy"),
    [
        ("2017-03-01 03:00", 1.65, 4.94),
        ("2017-03-01 05:29", 1.65, 4.94),
        ("2017-03-01 05:30", 1.95, 7.79),
        ("2017-03-01 08:59", 1.95, 7.79),
        ("2017-03-01 09:00", 1.65, 4.94),
        ("2017-03-01 14:30", 1.95, 7.79),
        ("2017-03-01 19:00", 1.65, 4.94),
        ("2017-03-04 07:00", 1.65, 4.94),
    ],
)
def test_elizabeth_river_peak_tolls_match_the_published_prices(
    tmp_path: Path, clock: str, car: float, heavy: float
) -> None:
    """A price by class and hour, each by its own amount; no peak at the weekend.

    Sources: wtkr.com, 27 December 2016 (tolls with a tag); wavy.com, December 2014 (peak hours).
    """
    pricing = gate(tmp_path, ELIZABETH)
    assert (toll(pricing, "car", clock), toll(pricing, "heavy", clock)) == (car, heavy)


def test_hong_kong_toll_rising_every_two_minutes_matches_the_published_prices(
    tmp_path: Path,
) -> None:
    """A toll that rises by 2.00 each two minutes, from 7:30 to 8:08.

    Sources: news.rthk.hk, October 2023; std.stheadline.com, March 2023.
    """
    times = [f"{minute // 60:02}:{minute % 60:02}" for minute in (*range(450, 490, 2), 615)]
    rates = "\n".join(
        f'[[pricing.rates]]\nfrom_time = "{begins}"\nuntil_time = "{ends}"\n'
        f'classes = {{ car = "{22 + 2 * step}" }}'
        for step, (begins, ends) in enumerate(pairwise(times))
    )
    text = f'[pricing]\ntime_zone = "Asia/Hong_Kong"\nclasses = {{ car = "30" }}\n{rates}\n'
    pricing = gate(tmp_path, text)
    clocks = ("07:29", "07:30", "07:40", "07:41", "08:07", "08:08", "10:14", "10:15")
    found = [toll(pricing, "car", f"2023-12-11 {clock}") for clock in clocks]
    assert found == [30, 22, 32, 32, 58, 60, 60, 30]
