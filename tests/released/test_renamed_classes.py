"""A renamed public class stays importable from each module whose released signatures mention it."""

import json
import re
from importlib import import_module

from tests.released.offered import PACKAGES, ROOT
from tests.released.releases import DATA

MENTIONED = dict(map(json.loads, (DATA / "mentioned.jsonl").read_bytes().splitlines()))
"""Recorded by `mentioned.py`."""

REMOVED = {"CarNotes"}
"""A protocol that has no successor, and that no package has offered."""


def present_classes():
    folders = {ROOT / package.partition(".")[0] for package in PACKAGES}
    files = (
        file for each in folders for file in each.rglob("*.py") if "old_names" not in file.parts
    )
    return {
        name for file in files for name in re.findall(r"(?m)^class (\w+)", file.read_text("utf-8"))
    }


def test_old_names_import_from_the_modules_that_still_exist():
    """If this fails, add the module to `tangleway/basics/old_names/renamed_classes.py`."""
    present, missing = present_classes() | REMOVED, []
    roots = {package.partition(".")[0] for package in PACKAGES}
    for name, classes in MENTIONED.items():
        if name.partition(".")[0] not in roots or not (renamed := set(classes) - present):
            continue
        try:
            module = import_module(name)
        except ModuleNotFoundError:  # Inner modules may move.
            continue
        missing += [f"{module.__name__}: {each}" for each in renamed if not hasattr(module, each)]
    assert not missing, "\n".join(sorted(set(missing)))


def test_old_class_name_resolves_to_the_renamed_class_of_its_own_module():
    from charger_agent.agent import ChargingSeller, ChargingTrade
    from tangleway.buying.trip_accounts import AccountGroup, Purse
    from vehicle_agent import settings

    assert ChargingTrade is ChargingSeller
    assert Purse is AccountGroup
    assert settings.Purse is settings.SpendingLimits
    assert not hasattr(settings, "ChargingTrade")
