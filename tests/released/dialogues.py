"""Records the saved state of a release's dialogues, and how they resume, as JSON lines.

Run `PYTHONPATH=. python tests/released/dialogues.py FILE` in a release's source.
"""

import base64
import dataclasses
import json
import sys
from pathlib import Path

import msgspec

from tests.support.dialogues.cast import HOLD, HOLD_ID, TERMS, TOLL, pays, seller, toll_transfer
from tests.support.dialogues.deposit_scenes import asked_seller, secured_buyer, secured_seller
from tests.support.dialogues.scenes import (
    BUYERS,
    SELLERS,
    A,
    B,
    Confirm,
    Start,
    accepted_buyer,
    confirmed_seller,
    final_seller,
    meter,
    offered_buyer,
    paying_toll_buyer,
    settled_seller,
    stopping_buyer,
    voucher,
)
from tests.support.dialogues.transcript import (
    Crashes,
    Does,
    Receives,
    Send,
    Transcript,
    Waits,
    unseal,
)

OFFLINE_S = 1
"""The downtime of the process before it resumes. [real s]"""

PARK = msgspec.structs.replace(TERMS, service=type(TERMS.service)("park"), place="bay 1")
PARK_HOLD = dataclasses.replace(HOLD, digest=PARK.digest())


def parked_buyer():
    """Return a buyer whose car is parked, and which has sent a voucher for one chunk."""
    confirm = Receives(Confirm(terms_digest=PARK.digest()), reply_s=60)
    scene = accepted_buyer(PARK) >> confirm >> Does("prepared", HOLD_ID, PARK.hold_until_us)
    scene = scene >> Does("held") >> Does("start", 0) >> Receives(meter(A, A, terms=PARK))
    return (scene >> Does("voucher_signed", voucher(0, 0))).played()


def parked_seller():
    """Return a car park with a parked car, and a voucher for one chunk."""
    scene = confirmed_seller(PARK) >> Receives(Start(hold=HOLD_ID), reply_s=30)
    scene = scene >> Does("hold_seen", PARK_HOLD) >> Does("metered", A)
    return (scene >> Receives(pays(0, 0))).played()


def tolled_seller():
    """Return a gate that waits for the ledger to confirm its toll."""
    return (confirmed_seller(TOLL) >> Receives(Start(transfer=toll_transfer()))).played()


SCENES = {
    "new seller": lambda: Transcript(seller()),
    **{f"{state} buyer": scene for state, scene in BUYERS.items()},
    **{f"{state} seller": scene for state, scene in SELLERS.items()},
    "countered buyer": lambda: offered_buyer() >> Does("counter", TERMS.tariff),
    "rejected buyer": lambda: offered_buyer() >> Does("reject", "too dear"),
    "buyer with the final chunk": lambda: (
        stopping_buyer() >> Receives(meter(A, A, B, index=1, final=True))
    ),
    "seller with the final chunk": final_seller,
    "seller without its last voucher": lambda: final_seller() >> Waits(30),
    "paid seller": settled_seller,
    "buyer with a deposit": secured_buyer,
    "seller that has asked for a deposit": asked_seller,
    "seller with a deposit": secured_seller,
    "parked buyer": parked_buyer,
    "parked seller": parked_seller,
    "buyer that wants out": lambda: parked_buyer() >> Does("stop", "enough"),
    "seller of a way out": lambda: parked_seller() >> Does("stop", "the car park closes"),
    "buyer of a toll": paying_toll_buyer,
    "seller of a toll": tolled_seller,
    "seller of a toll on trust": lambda: tolled_seller() >> Does("trusted"),
    "seller of a toll that has opened": lambda: (
        tolled_seller() >> Does("trusted") >> Does("gate_opened")
    ),
    "gate that waits to open": lambda: tolled_seller() >> Does("submitted", b"T" * 32, 4),
    "gate that gives the toll back": lambda: (
        tolled_seller()
        >> Does("submitted", b"T" * 32, 4)
        >> Does("gate_jammed", "the barrier is stuck")
        >> Does("credit_signed", toll_transfer())
    ),
}
"""A case for each role, service and important state."""


def reported(command):
    """Return the name and the fields of a command, or of the message in it."""
    if isinstance(command, Send):
        command = unseal(command.frame).body
    return [type(command).__name__, json.loads(msgspec.json.encode(command))]


def resumed(play):
    """Return the commands and the state of a dialogue that resumes after a crash."""
    follows = Crashes(OFFLINE_S).happen(play)
    return [[reported(each) for each in follows], str(play.dialogue.state)]


if __name__ == "__main__":
    lines = []
    for name, scene in SCENES.items():
        play = scene().played().play
        snapshot = base64.b64encode(play.dialogue.memory.encode()).decode()
        lines.append(json.dumps([name, snapshot, play.at_us, *resumed(play)]))
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
