"""Today's agents resume the dialogues in the journals of each release."""

import base64
import json

import msgspec
import pytest

from tangleway.negotiation import BuyerDialogue, Role, SellerDialogue
from tangleway.negotiation.memory import DialogueState
from tests.released.dialogues import resumed
from tests.released.releases import record_files
from tests.support.dialogues.cast import BUYER, SELLER, toll_transfer
from tests.support.dialogues.transcript import Play

LEFT = {
    f"{commit} {row[0]}": row
    for commit, file in record_files("dialogues").items()
    for row in map(json.loads, file.read_text("utf-8").splitlines())
}
"""The output of `dialogues.py` for each release, by commit and case."""

OPEN = ["Deliver", {"demand_w": 0, "after_voucher": False}]
SUBMIT = ["Submit", {"record": base64.b64encode(toll_transfer()).decode()}]
STAY = {"performative": "stop", "reason": "the buyer has restarted", "stays": True}

BETTER = {
    "parked buyer": [[["Stop", STAY]], "stopping"],
    "parked seller": [[OPEN], "delivering"],
    "seller of a toll on trust": [[OPEN, SUBMIT], "closing"],
    "gate that waits to open": [[OPEN], "closing"],
}
"""Intended differences: a parked car stays in its bay, and a gate that was paid opens."""


@pytest.mark.parametrize(("name", "snapshot", "at_us", "follows", "state"), LEFT.values(), ids=LEFT)
def test_negotiation_saved_by_an_old_release_resumes(name, snapshot, at_us, follows, state):
    """No saved field is lost, and the next commands are the same as in the release."""
    written = base64.b64decode(snapshot)
    memory = DialogueState.decode(written)
    kept = msgspec.msgpack.decode(memory.encode()) | {"state": memory.state}
    known = msgspec.msgpack.decode(written)
    known.pop("ended_by", None)  # The name of the state says the same.
    assert {name: kept[name] for name in known} == known
    is_buyer = memory.role is Role.BUYER
    play = Play(BuyerDialogue(BUYER, memory) if is_buyer else SellerDialogue(SELLER, memory))
    play.at_us = at_us
    assert resumed(play) == BETTER.get(name, [follows, state])
