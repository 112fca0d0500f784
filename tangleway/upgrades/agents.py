"""Format 4: converts what charging sites, car parks and buyers have saved in other fields."""

import msgspec

from tangleway.upgrades.stored_notes import Fields, StoredNotes

WAYS_IN_ONE_UNIT = 12
"""A way to send limits is an index. Those with the unusual unit follow this many with the usual."""


def convert_station_quirks(notes: StoredNotes) -> None:
    """Make a station's unit a part of its way, and try limits again if it refused only tenths."""
    for _, quirks in notes.editing("driver/ocpp habits/", is_binary=True):
        if quirks.pop("takes_amperes", False):
            quirks["way"] = quirks.get("way", 0) % WAYS_IN_ONE_UNIT + WAYS_IN_ONE_UNIT
        if not quirks.pop("refuses_whole_amperes", False):
            quirks.pop("takes_no_limits", None)


def convert_whereabouts(notes: StoredNotes) -> None:
    """Replace the `place` of a parked car that may have left by the facts that it stands for."""
    for _, stay in notes.editing("parked/", is_binary=True):
        place = stay.pop("place", None) or {}
        if place.get("type") == "SaidLeft":
            stay["said_left_us"] = place["at_us"]
            stay["is_word_unconfirmed"] = place.get("departure", "claimed") == "claimed"
        elif place.get("type") in {"InDoubt", "PresumedGone"}:
            stay["may_have_left_us"] = place["at_us"]
            stay["is_presumed_gone"] = place["type"] == "PresumedGone"


def convert_purchase(notes: StoredNotes) -> None:
    """Make a visit of a card's purchase in progress, of which only the sums were saved."""
    if (value := notes.get("purchase")) is None:
        return
    notes.changes["purchase"] = None
    if notes.get("card_visit") is not None:
        return

    saved = msgspec.json.decode(value, type=Fields)
    sums = saved["before"]
    visit = {
        "order": sums["order"],
        "began_us": sums["began_us"],
        "agreements": [saved["dialogue"]],
        "earlier": sums,
        "stay": {"entry": sums["stay"]} if sums.get("stay") else None,
    }
    notes.set_json("card_visit", visit)


def complete_car_visit(notes: StoredNotes) -> None:
    """Let a real car's reports end its charge, unless they have proved the cable already."""
    for key, visit in notes.editing("home_visit"):
        if not key and visit.get("is_checked") is None:
            visit["is_checked"] = not visit.get("is_proved")
