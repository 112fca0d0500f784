"""What `ledger run` prints while its node waits. Scripts start validators after "is open"."""

import asyncio

import pytest

from tangleway.node.process.clock import CLOCK_WARNING_FILE
from tangleway.node.store.copy_mark import note_waiting
from tangleway.operations.networks import town_services
from tests.released.releases import record_file
from tests.released.sites import put_folders_back
from tests.support.patience import beside, until


@pytest.mark.parametrize(
    ("is_single", "is_restored", "line"),
    [
        (True, True, "street is open only to its validators: city"),
        (False, True, "street waits for its validators: city"),
        (False, False, "street is open only to its validators: city"),
    ],
)
async def test_restored_cluster_announces_that_it_waits_for_its_validators_not_that_it_is_open(
    is_single, is_restored, line, *, tmp_path, monkeypatch
):
    put_folders_back(record_file("town", "53238072"), tmp_path, home=tmp_path)
    data, printed, has_broker = tmp_path / "street/node/data", [], asyncio.Event()
    monkeypatch.setattr(town_services, "emit", printed.append)
    note_waiting(data, ["city"] if is_restored else [])
    if not is_restored:  # It was switched off for over a day.
        (data / CLOCK_WARNING_FILE).touch()

    has_broker.set()
    opening = town_services.announce_opening(
        tmp_path / "street", data, has_broker=has_broker, is_single=is_single
    )
    async with beside(opening):
        await until(lambda: bool(printed))
    assert printed == [line]
