"""Notes that the first release has kept about stations are read as they were written."""

import msgspec
from structlog import get_logger

from charger_agent.devices import PrefixedNotes
from charger_agent.drivers import MemoryNotes
from charger_agent.drivers.ocpp.learned_quirks import NOTE, LearnedQuirksStore
from charger_agent.drivers.ocpp.limits.limit_ways import WAYS, Dated, LimitWay
from charger_agent.drivers.ocpp.v16.transaction_book import TransactionBook
from charger_agent.drivers.ocpp.v201.transaction_events import OpenTransactions
from tangleway.runtime import MemoryJournal, SystemClock
from tests.support.ocpp.socket_point import NOW, TOKEN, open_driver, point_at
from tests.support.old_journals import convert

NUMBER = 222_163_206

STARTED = {
    "id": NUMBER,
    "connector": 1,
    "token": TOKEN,
    "meter_start": 1_000,
    "timestamp": NOW,
    "status": "Accepted",
    "at_us": 1_772_359_200_000_000,
    "stop": None,
}
"""A transaction of 1.6 as it stands in the journal."""


async def kept(*, name, value):
    """Return notes with one that an earlier run has left."""
    notes = MemoryNotes()
    await notes.note(name, value)
    return notes


async def test_stored_open_ocpp_16_transaction_is_loaded_and_stopped_remotely():
    value = msgspec.msgpack.encode(STARTED)
    notes = await kept(name=f"ocpp16/CP1/{NUMBER}", value=value)
    book = TransactionBook("CP1", clock=SystemClock(), notes=notes, shared_ids={})
    (found,) = await book.open_transactions()
    assert msgspec.to_builtins(found) == STARTED | {"is_dropped": False}
    async with open_driver(notes=notes) as charger, point_at(charger) as point:
        await charger._station.provisioning.wait_until_done()
        assert await point.until_asked("RemoteStopTransaction") == {"transactionId": NUMBER}


async def test_stored_ocpp_201_transaction_is_loaded_with_its_token():
    notes = await kept(name="ocpp201/CS1/T1", value=TOKEN.encode())
    assert await OpenTransactions("CS1", notes).load() == {"T1": TOKEN}


async def test_evse_of_an_open_transaction_is_stored_across_restarts_and_deleted_at_its_end():
    notes = await kept(name="ocpp201/CS1/T1", value=TOKEN.encode())
    await OpenTransactions("CS1", notes).add("T2", "", 2)

    restarted = OpenTransactions("CS1", notes)
    await restarted.load()
    assert [restarted.evse_of(each) for each in ("T1", "T2")] == [0, 2]
    await restarted.remove("T2")
    assert list(await notes.notes("ocpp201")) == ["ocpp201/CS1/T1"]


async def test_stored_message_for_the_upstream_csms_is_still_queued_after_a_restart():
    frame = f'[2,"{NUMBER}","StartTransaction",{{"connectorId":1,"idTag":"{TOKEN}"}}]'
    notes = await kept(name="forward/CP1/queue/000000000001", value=frame.encode())
    async with open_driver(notes=notes, forward="ws://127.0.0.1:9/csms") as charger:
        message = await charger._station.proxy._forwarder._outbox.next_message()
        assert (message.action, message.started_id, message.is_kept) == (
            "StartTransaction",
            NUMBER,
            True,
        )


async def converted_quirks(**saved):
    journal = MemoryJournal()
    await journal.note(f"driver/{NOTE}CP1", msgspec.msgpack.encode(saved))
    quirks = LearnedQuirksStore(
        "CP1", notes=PrefixedNotes(await convert(journal)), log=get_logger()
    )
    await quirks.load("")
    return quirks


async def test_stored_note_that_a_station_refuses_limits_counts_only_if_whole_amperes_failed_too():
    for is_proved in (False, True):
        quirks = await converted_quirks(takes_no_limits=True, refuses_whole_amperes=is_proved)
        assert quirks.known.takes_no_limits is is_proved


async def test_limit_format_saved_without_a_unit_loads_as_the_same_format():
    quirks = await converted_quirks(way=5, takes_amperes=True, obeys_late=True)
    assert WAYS[quirks.known.way] == LimitWay(True, False, Dated.BY_BEGIN, "TxDefaultProfile")
    assert quirks.known.obeys_late
