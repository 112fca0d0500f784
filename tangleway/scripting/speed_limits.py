"""Reads the values of OpenStreetMap's key `maxspeed`: numbers, and words such as `DE:rural`.

The words are defined at https://wiki.openstreetmap.org/wiki/Key:maxspeed. The limits for cars are
mostly those that OSMnx 2.1 lists. Where it assumes a lower speed than the law allows, as on German
rural roads, the legal limit applies. A road without a limit gets the German advisory speed.
"""

import re

KMH_PER_MPH = 1.609344

_COUNTRIES = {
    "urban": {
        30: "be-bru ph",
        40: "ar",
        50: "at be-vlg be-wal bg ca-bc ca-mb ca-on ca-qc ch cz de dk ee es fi fr gr hu it lt nl no"
        " pl pt ro rs se si sk tr ua",
        60: "by ru",
        70: "uz",
    },
    "rural": {
        70: "be-bru be-vlg se",
        80: "ca-bc ca-on ch dk fi fr nl no ph rs",
        90: "be-wal bg by ca-mb cz ee es gr hu it lt pl pt ro ru si sk tr ua",
        100: "at de uz",
        110: "ar",
    },
    "trunk": {90: "es sk", 100: "at ch fi pt ro rs", 110: "cz gr hu it si tr ua", 120: "be bg"},
    "motorway": {
        100: "ca-qc",
        110: "by ru uz",
        113: "gb uk",
        120: "be ch es fi pt",
        130: "at cz de dk fr gr hu it ro rs si sk tr ua",
        140: "bg pl",
    },
    "living_street": {7: "at de", 10: "rs", 20: "be bg by cz es hu ru sk tr ua", 30: "uz"},
    "bicycle_road": {30: "at de"},
    "cyclestreet": {30: "be"},
    "express": {100: "jp ph"},
    "nsl": {60: "jp", 80: "ca-sk"},
    "nsl_restricted": {48: "gb uk"},
    "nsl_single": {97: "gb uk"},
    "nsl_dual": {113: "gb uk"},
}
"""The countries with each limit in km/h, by the kind of road."""

_WORDS_KMH = {"none": 130, "walk": 7} | {
    f"{country}:{kind}": kmh
    for kind, limits in _COUNTRIES.items()
    for kmh, countries in limits.items()
    for country in countries.split()
}

_NUMBER = re.compile(r"(\d+(?:\.\d+)?) ?(mph|knots)?")
_KMH_PER_UNIT = {"mph": KMH_PER_MPH, "knots": 1.852}
_SEPARATOR = re.compile(r"""[][()'";|]|,(?!\d\b)""")
_MISSING = frozenset({"", "None", "nan", "NaN", "<NA>"})


def tag_values(tag: object) -> list[str]:
    """Return the values in a tag. An edge that joins several ways or lanes has more than one."""
    text = ";".join(map(str, tag)) if isinstance(tag, list | tuple | set) else str(tag)
    return [value for each in _SEPARATOR.split(text) if (value := each.strip()) not in _MISSING]


def speed_kmh(value: str) -> float | None:
    """Return the speed that one value stands for; None if it is unknown, like `signals`."""
    value = value.lower()
    if (found := _NUMBER.search(value)) is None:
        return _WORDS_KMH.get(value)
    unit = "mph" if value.startswith(("gb:", "uk:", "us:")) else found[2]  # As in `GB:zone20`.
    return float(found[1]) * _KMH_PER_UNIT.get(unit, 1)
