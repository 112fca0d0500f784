"""Moved packages can still be imported by their released paths."""

import subprocess
import sys
from importlib import import_module

import pytest

from vehicle_agent.old_names.moved_modules import MOVED_MODULES

MOVED = {
    "tangleway.till": "tangleway.extras.till",
    "tangleway.till.token_store": "tangleway.extras.till.token_store",
    "tangleway.channels.readers": "tangleway.extras.channels.readers",
    "tangleway.community.bills": "tangleway.extras.community.bills",
    "tangleway.grid.charging_plan": "vehicle_agent.simulated.market.charging_plan",
    "scenarios.replay.ways": "tangleway.session_replay.ways",
    "tangleway.extras.replay": "tangleway.session_replay",
    "tangleway.extras.replay.study": "tangleway.session_replay.study",
    "charger_agent.operator_record": "tangleway.extras.channels.operator_record",
    "charger_agent.sun": "tangleway.extras.community.sun",
    "vehicle_agent.bay_data": "tangleway.extras.channels.bay_data",
    "tangleway.records.table_readers": "tangleway.table_readers",
    "tangleway.records.table_readers.times": "tangleway.table_readers.times",
    **MOVED_MODULES,
}


@pytest.mark.parametrize(("old", "new"), MOVED.items())
def test_old_and_new_import_path_give_the_same_module_object(old, new):
    """A second copy would have other classes, so `except` and `isinstance` would miss."""
    module = import_module(old)
    assert module is import_module(new)
    assert module.__spec__.name == new


def test_modules_that_moved_to_the_core_still_import():
    from tangleway.grid import quarters

    assert quarters is import_module("tangleway.capacity.quarters")


def test_past_file_error_can_be_caught_by_its_old_import_path():
    from tangleway.records.errors import PastFileError
    from tangleway.table_readers import read_sessions

    with pytest.raises(PastFileError):
        read_sessions("")


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError, match=r"tangleway\.till\.drawer"):
        import_module("tangleway.till.drawer")


@pytest.mark.parametrize(
    ("module", "role"), [("tangleway.till", "till"), ("tangleway.grid", "feeder")]
)
def test_programs_start_by_their_old_names(module, role):
    command = [sys.executable, "-W", "error", "-m", module, "--help"]
    assert f"Run a {role}" in subprocess.check_output(command, text=True)
