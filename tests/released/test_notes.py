"""Every field of the small values in released journals can still be read."""

import base64
import json

import msgspec
import pytest

from charger_agent.drivers.ocpp import learned_quirks
from charger_agent.drivers.ocpp.v16.transaction_book import StartedTransaction
from charger_agent.power import power_sharing
from parking_agent.car_parks import stays
from tangleway.extras.grid import agent as feeder
from tangleway.extras.till import token_store
from tangleway.extras.till.messages import Token
from tangleway.negotiation import SignedValue
from tangleway.negotiation.memory import DialogueState
from tangleway.runtime.journal import journal, receipt_notes
from tangleway.runtime.sessions.seller import customers
from tests.released.releases import record_file
from vehicle_agent.simulated import progress, step_sums

KEPT = [
    json.loads(line) for line in record_file("notes", "86395d08").read_text("utf-8").splitlines()
]
"""One value of each kind, recorded with 86395d08."""

KEPT = [each for each in KEPT if not each[0].startswith(("refund/", "owed_stay/"))]
"""Those become debts: see `test_debts.py`."""

KINDS = {
    "dialogue": DialogueState,
    "ocpp16/": StartedTransaction,
    feeder.CREDIT_NOTE: dict[str, float],
    journal.FORGOTTEN_NOTE: journal.ForgottenSales,
    receipt_notes.RECEIPT_NOTE: receipt_notes.ReceiptNote,
    receipt_notes.SIGNED_NOTE: tuple[SignedValue, ...],
    learned_quirks.NOTE: learned_quirks.LearnedQuirks,
    power_sharing.LIMIT_NOTE: power_sharing.SavedLimit,
    progress.NOTE: progress.Progress,
    token_store.ASKED_NOTE: token_store._PendingRequest,
    token_store.HELD_NOTE: Token,
    token_store.TILL_NOTE: token_store._KnownTill,
    customers.BLOCKED_NOTE: customers.BlockedNote,
    stays.PARKED_NOTE: stays.ParkedCar,
}
"""Today's type of each value, by the prefix of its name."""


def keeps(before, now):
    """Return whether all old fields are unchanged; there may be new ones."""
    match before:
        case dict():
            return all(name in now and keeps(each, now[name]) for name, each in before.items())
        case list():
            return len(before) <= len(now) and all(map(keeps, before, now))
    return before == now


@pytest.mark.parametrize(("name", "text"), KEPT, ids=[name for name, _ in KEPT])
def test_value_stored_by_an_old_release_keeps_all_its_fields_when_reencoded(name, text):
    """Reading and writing a value loses no field, so none has been renamed."""
    value = base64.b64decode(text)
    (kind,) = (kind for beginning, kind in KINDS.items() if name.startswith(beginning))
    form = msgspec.json if value[:1] in b"[{" else msgspec.msgpack
    written = form.decode(form.encode(form.decode(value, type=kind)))
    if kind is DialogueState:  # The name is translated.
        written = form.decode((memory := kind.decode(value)).encode()) | {"state": memory.state}
    if kind is progress.Progress:  # These fields are converted into a visit.
        written |= msgspec.to_builtins(form.decode(value, type=step_sums.StepSums))
    assert keeps(form.decode(value), written)
