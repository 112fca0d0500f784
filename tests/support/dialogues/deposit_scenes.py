"""Scenes of dialogues in which a seller asks for a deposit."""

import dataclasses

from tangleway.negotiation import Confirm, Voucher
from tangleway.negotiation.bill import deposit_bill
from tests.support.dialogues.bills import RESERVED, TERMS_KEPT
from tests.support.dialogues.cast import HOLD, HOLD_ID, HOLD_UNTIL_US, SPEED, voucher
from tests.support.dialogues.scenes import accepted_buyer, accepted_seller
from tests.support.dialogues.transcript import Does, Receives, Transcript

BILL = deposit_bill(RESERVED)
CONFIRM = Confirm(terms_digest=TERMS_KEPT.digest(), deposit=RESERVED)
KEPT_HOLD = dataclasses.replace(HOLD, digest=TERMS_KEPT.digest())


def pays(**changes: object) -> bytes:
    """Return the signed voucher over the deposit, or one with something else in it."""
    return voucher(60_000, 0, over=BILL, **changes)  # type: ignore[arg-type]


DEPOSIT = Voucher(index=0, record=pays())


def asked_seller() -> Transcript:
    """Return a seller that has asked for a deposit."""
    return (accepted_seller(TERMS_KEPT) >> Does("reserved", reserved_s=600)).played()


def secured_seller() -> Transcript:
    """Return a seller that has one."""
    return (
        asked_seller() >> Receives(DEPOSIT, reply_s=60) >> Does("hold_seen", KEPT_HOLD)
    ).played()


def held_buyer() -> Transcript:
    """Return a buyer that has put its money on hold for a deposit."""
    scene = accepted_buyer(TERMS_KEPT)
    scene.play.dialogue.speed = SPEED  # type: ignore[attr-defined]
    scene = scene >> Receives(CONFIRM, reply_s=60) >> Does("prepared", HOLD_ID, HOLD_UNTIL_US)
    return (scene >> Does("held")).played()


def secured_buyer() -> Transcript:
    """Return a buyer that has handed the deposit over."""
    return (held_buyer() >> Does("secure") >> Does("voucher_signed", pays())).played()
