"""The meaning of reasons that come without a code.

A seller need not send a code, and the kiosk's old journals have only the sentence. These
sentences never change. A new reason gets a `Cause`, not a line here.
"""

import re

from tangleway.negotiation import Cause

SITE_PHRASES = {
    "EMERGENCY": ["open in an emergency"],
    "CLOSED": ["this site is closed", "the seller closes"],
    "OUT_OF_ORDER": ["outlet .* is faulted", r"no outlet is free, \d+ out of service"],
    "OUT_OF_SERVICE": [
        "is faulted",
        "out of service",
        "(device|driver) (has|does|did|ignored)",
        "the meter",
        "emergency stop",
        "has delivered nothing",
        "none of the lanes",
    ],
    "FULL": ["all bays are taken"],
    "STILL_PLUGGED_IN": ["unplug it and plug it in again"],
    "REPLUG": ["pull out its cable"],
    "OTHER_CAR_HERE": [
        "is occupied",
        "is taken by",
        "another account",
        "are taken",
        "has a car: name",
    ],
    "RESERVED": ["is reserved"],
    "NO_SUCH_PLACE": ["there is no (outlet|bay) ", "no longer exists"],
    "LOW_POWER": ["too little power"],
    "NO_CABLE": ["no cable was plugged in", "your car is not plugged in"],
    "CABLE_PULLED": ["the cable was pulled"],
    "CHARGED": ["the agreed energy is delivered", "the car takes no more power"],
    "CHARGER_STOPPED": ["the charger has ended the session"],
    "AMOUNT_REACHED": ["the agreed amount is reached"],
    "TIME_IS_OVER": ["the agreed time is over"],
    "NO_CAR_AT_BARRIER": ["drive up to", "no car is at the exit"],
    "NOT_ENTERED": ["has not entered", "no car has entered", "did not come in time"],
    "HAS_STAY": ["already has a stay here"],
    "LET_OUT": ["staff have let this car out"],
    "EXIT_OPENED": ["the exit has opened for this car", "the way out opens"],
    "OTHER_CAR_CAME": ["another car may have come"],
    "MORE_IS_DUE": ["this stay costs"],
    "SITE_OFFLINE": [
        "no seller .* is online",
        "does not answer: try again",
        "cannot connect to",
    ],
    "NO_ANSWER": ["ask again", "try again (later|soon)", "does not answer", "no answer came"],
    "INTERRUPTED": ["has restarted", "was restarted", "offline for too long", " in time$"],
    "LOW_CARD": ["^your card holds"],
    "NO_MONEY": ["the account needs", "you owe", "the ledger refused the hold"],
}
"""For the name of each `Reason`, regular expressions for its sentences. The first match counts."""

OBSTACLES = {
    "the device does not answer": Cause.DEVICE_SILENT,
    "the car takes no more power": Cause.CAR_RESTS,
}
"""The phrases with which a site says that a charge only waits."""


def reason_named_in(sentence: str) -> str:
    """Return the name of the `Reason` that words a sentence for visitors; empty if none does."""
    for name, phrases in SITE_PHRASES.items():
        if any(re.search(phrase, sentence) for phrase in phrases):
            return name
    return ""


def obstacle_in(sentence: str) -> Cause | None:
    """Return the cause of a waiting charge, if the site's sentence has one of `OBSTACLES`."""
    return next((cause for phrase, cause in OBSTACLES.items() if phrase in sentence), None)
