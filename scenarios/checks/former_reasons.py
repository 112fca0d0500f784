"""Earlier releases' wordings of the reasons why dialogues ended.

A scenario may require a reason by some of its words (`must.reasons`), so those words stay valid.
"""

import re

RELEASED_REASONS = {
    "no longer exists": "is no longer there",
    "could not switch off its power": "its power could not be switched off",
    "has no record of this session: the agent was restarted": (
        "knows nothing of this session: it was restarted"
    ),
    "its device ignored a command": "its device did not do what it should",
    "the device ignored a command": "the device does not do what it should",
    "the device has failed": "the device fails",
    "its driver has failed": "its driver has made a mistake",
    "a bug in the seller's program": "a mistake of the seller's program",
    "this meter reading is impossible": "its registers are no reading",
    "its meter shows impossible values": "its meter shows what can not be",
    "somebody has pressed the emergency stop": "somebody has hit the emergency stop",
    "agreement for this parking session is not closed": "agreement on this stay is not closed",
    "staff have let this car out": "somebody has let this car out",
    "no car has entered for bay": "nobody has come in for bay",
    "this car is already inside: let it leave before it enters again": (
        "this car is inside already: let it leave before it comes again"
    ),
    "this car has not entered: check which car is at the exit": (
        "this car never came in: see who stands before the way out"
    ),
    "it has signed another payment with the same number": (
        "it has handed over another payment of the same number"
    ),
    "tolls are not negotiable": "a toll is not bargained for",
    "this gate does not open while the node is offline": (
        "this gate opens for nobody while it has no link to the node"
    ),
    "no car has arrived for this negotiation yet": (
        "no car was seen for this dialogue: let it arrive first"
    ),
    "the toll cannot be paid now": "the toll can not be paid now",
    "no offer fits this request": "nothing can be sold for such a call",
    "for this place, and they have not arrived": "for the place, and they have not come",
    "a meter reading is older than": "a reading is older than",
    "the deposit is not for the reservation": (
        "a deposit is asked for something else than the reservation"
    ),
    "the offer is for another buyer or seller": "the offer is between other parties",
    "the hold is for another buyer or seller": "the hold is between other parties",
    "the offer would lock the money": "the offer locks the money",
    "the message belongs to another negotiation": "the message belongs to somebody else's dialogue",
    "the transfer's amount differs from the agreed amount": (
        "the transfer is not over the agreed amount"
    ),
    "the transaction was issued by another account, not by the buyer": (
        "the record is not issued by the buyer"
    ),
    "the transaction names the same parent twice": "the record names one parent twice",
    "it may cost more than the account has": "it may cost more than there is",
    "it is above this car's limit": "that is more than I pay",
    "no data has arrived": "no count has come",
    "a key that differs from the signed one": "another key than he has signed for",
    "the bill is empty, or has changed after the final meter reading": (
        "a meter reading without a chunk, or after the final one"
    ),
    "closed the hold itself, and paid ": "closed the hold itself, ",
    "the request had expired when it arrived": "the call came after its time",
    "a record must have": "a record has",
    "its program was offline for too long": "its program was away for too long",
    "the voucher expires before its hold": "the voucher ends before its hold",
    "the voucher names parents that the ledger does not have": (
        "the voucher names parents nobody knows"
    ),
    "the hold is for terms that differ from the agreed ones": "the hold names other terms",
    "the hold expires too early: the terms require a later time": (
        "the hold ends before the terms allow"
    ),
    "the voucher is not for this session's hold": "the voucher is for another hold",
    "the voucher is not for the latest bill": "the voucher is for another bill",
    "the voucher has number": "the voucher has another number",
    "the transfer does not go to the seller's account": "the transfer goes to another account",
    "the transfer is for terms that differ from the agreed ones": "the transfer names other terms",
    "it gives no reason": "without a reason",
    "the place cannot be reserved": "the place can not be kept",
    ", but by the tariff it should be": " where the tariff says",
    "the bill already has": "a bill has at most",
    "the ledger does not have this hold, or it is closed": "the ledger knows no such open hold",
}
"""For each reason in today's wording, its wording in the released version (commit 86395d08)."""

MEASURED = re.compile(r", but (?:only )?(\S+ (?:Wh|W|s|messages)\b|\S+ have arrived)")
"""Finds the second value in reasons such as `the meter jumped by 900 Wh, but only 20 Wh are
possible`. The released version has the word `where` before this value."""

SHORTFALL = re.compile(r"(?<=\d) \S+ too little\b")
"""Finds the end of `paid 0.2 tokens too little`, whatever the currency. The released version has
the word `short` there."""


SENT_UNTIL_0_5 = {
    "parking session": "stay",
    "the crossing is free in": "passage is free in",
    "crossing": "passage",
    "negotiation": "dialogue",
    "transaction": "record",
    "list price": "posted price",
    "spending limits": "purse's limits",
}
"""Words that reasons had until version 0.5, by today's words."""

SHOWN_BY_0_5 = {
    "has a stay here": "has a parking session here",
    "this stay costs": "this parking session costs",
}
"""How the screens of version 0.5 showed the two phrases that stay, because kiosks match them."""


def wordings(reason: str) -> tuple[str, ...]:
    """Return a reason as it is sent today, and as each earlier release sent or showed it."""
    earlier = (_replaced(reason, words) for words in (SENT_UNTIL_0_5, SHOWN_BY_0_5))
    return reason, *earlier, released_words(reason)


def _replaced(reason: str, words: dict[str, str]) -> str:
    for now, before in words.items():
        reason = reason.replace(now, before)
    return reason


def released_words(reason: str) -> str:
    """Return a reason in the words of the first releases.

    >>> released_words("tolls are not negotiable")
    'a toll is not bargained for'
    >>> released_words("the meter jumped by 900 Wh, but only 20 Wh are possible")
    'the meter jumped by 900 Wh where 20 Wh are possible'
    """
    reason = _replaced(_replaced(reason, RELEASED_REASONS), SENT_UNTIL_0_5)
    return MEASURED.sub(r" where \1", SHORTFALL.sub(" short", reason))
