"""The reasons for refusals and for the end of a sale, as codes that pages translate.

A `Reason` is stored in the journal, and raised in errors, as its English sentence. That sentence is
also its key in the catalogues. Beside its own sentence, a site sends a code for a refusal (`Cause`)
or for the end of a delivery (`StopReason`). `reason_of` returns the `Reason` for both.
"""

from enum import StrEnum

from ledger_core import TanglewayError, UnavailableError
from tangleway.buying import (
    OfferRefusedError,
    OverLimitError,
    PrepaymentError,
    PurchaseProgress,
    SellerNameError,
    SellerUnavailableError,
)
from tangleway.kiosk.uncoded_reasons import obstacle_in, reason_named_in
from tangleway.negotiation import AnyReason, Cause, Ending, StopReason, cause_of


def translatable(text: str) -> str:
    """Mark an English text for the catalogues; the page that shows it translates it."""
    return text


class Reason(StrEnum):
    """Why the kiosk or a site has refused something, or why a sale has ended."""

    # The end of a sale. Journals contain these sentences: do not change them.
    ENDED = translatable("the site has ended it")
    LEAVES = translatable("you have left")
    RESTARTED = translatable("the kiosk was restarted")
    STILL_SHUT = translatable("the exit has not opened")
    STOPPED = "you have stopped it"
    RESTED = translatable("your car has taken no power for a day")

    # Only journals of earlier releases contain these.
    UNPROVED = translatable("nobody confirmed that the right car is charging")
    OTHER_CAR_WAITS = translatable(
        "your card was held up again while another car was waiting for payment"
    )
    EARLIER_CAR = translatable(
        "a car has been in this bay for a while: scan the code again if it is yours"
    )
    LATE_CABLE = translatable(
        "no cable was plugged in within three minutes after the payment: tap to charge again, then"
        " pull out the cable and plug it in again"
    )

    # Prepaid cards.
    NO_CODE = translatable("type the code on your prepaid card")
    UNKNOWN_CODE = translatable("this code is not known here: check it")
    UNKNOWN_CARD = translatable("this card is not known here")
    EMPTY_CARD = translatable("this card holds nothing")
    MONEY_RESERVED = translatable(
        "the money on this card is reserved for a running purchase: end that first, or use another"
        " card"
    )
    BLOCKED_CARD = translatable("this card is blocked: ask the staff of this site")
    WAS_BLOCKED = translatable("staff had blocked your card")
    CLOSED_CARD = translatable("this card is closed: use another card")
    JOINED_CARD = translatable(
        "the money, links and receipts of this card have moved to another card: use that one"
    )
    LOW_CARD = translatable("your card holds too little for this: use another card")
    CARD_USED_UP = translatable("your card holds too little to charge any more")
    CARD_RAN_OUT = translatable("the money on your card ran out")
    DAILY_LIMIT = translatable("your linked card or car had reached its daily limit")
    TWO_LOW_CARDS = translatable("this card holds too little to pay alone")
    KEPT_FOR_EXIT = translatable(
        "your card needs its money for the exit of the car park: use another card"
    )
    EXIT_FIRST = translatable("your card needed its money for the exit of the car park")
    CARD_IN_USE = translatable("your card pays for another charge: stop that first")
    OTHER_CAR_PARKED = translatable(
        "this card has another car in this car park: let that one leave first, or use another card"
    )
    NO_CAR_OF_CARD = translatable(
        "this card pays for no car at %(seller)s now: use the card that does"
    )
    NO_CAR_AT_OUTLET = translatable(
        "this card pays for no car at this outlet, and has not for a day: scan the code on your own"
        " charger, or use the phone that has paid"
    )
    NO_DEBT = translatable(
        "the card on this phone owes no car park anything: use the other card itself"
    )
    UNKNOWN_CAR = translatable("this phone does not know whose car this is")
    LINK_NEEDS_CODE = translatable("type your prepaid card's code again, then link others")
    LINK_NEEDS_MONEY = translatable("your prepaid card is empty: link others to a new one")
    NOT_THE_OTHER_CARD = translatable("this is not the code of the other prepaid card: check it")
    NO_LIMIT = translatable("this is no daily limit: type a number above 0")
    UNCLEAR_LIMIT = translatable(
        "this sum is unclear: type it without a separator for thousands, and with at most two"
        " decimals"
    )

    # Bank cards.
    BANK_OFFLINE = translatable(
        "bank cards cannot be used now: try again later, use a prepaid card, or ask the staff"
    )
    BANK_OFFLINE_AT_EXIT = translatable(
        "bank cards cannot be used now: use a prepaid card, or call the staff to open the exit"
    )
    DIGITS_NEED_OUTLET = translatable(
        "four digits find only a charge, at its outlet, for a day: scan the code there, or use the"
        " phone that has paid"
    )
    TOO_MANY_DIGITS = translatable(
        "too many wrong digits were typed at this outlet: use the phone that has paid, or ask the"
        " staff"
    )
    PAYMENT_PAGE_EXPIRED = translatable("this payment page has expired: scan the code again")
    LATE_PAYMENT = translatable("your payment has arrived too late: scan the code again")
    AUTHORISATION_ENDS = translatable("your bank does not reserve the money any longer")

    # Forms and prices.
    OLD_PAGE = translatable("this page is too old, or was opened on another phone: load it again")
    OLD_PRICE = translatable("the price was shown too long ago: load the page again")
    NEW_PRICE = translatable("this page was too old: check the price, then tap again")
    TIME_PASSED = translatable("this time has passed: choose another one")
    TIME_TOO_SHORT = translatable(
        "your car cannot be ready in time: choose a later time, or tap again to charge now"
    )
    OLD_SCAN = translatable("this page is too old: scan your card again")
    SALE_IS_OVER = translatable("this purchase has ended: begin a new one")
    PRICE_CHANGED = translatable("the price has changed: check the new one")
    MORE_IS_DUE = translatable("more is due by now: check the new price")
    OVER_LIMIT = translatable(
        "this costs more than one purchase may: choose a shorter parking session"
    )
    NO_PLATE = translatable("type the number plate of your vehicle")
    BEING_PAID = translatable("this parking session is being paid already")

    # Places.
    NO_TOLLS = translatable("the kiosk only sells charging, parking and tolls")
    NO_OUTLET = translatable("scan the code on your charger")
    NO_SUCH_PLACE = translatable("this site has no such place: scan the code again")
    IN_USE = translatable("this place is in use now")
    OTHER_CAR_HERE = translatable("this place is in use by another car")
    OTHER_CAR_CAME = "another car has come meanwhile: load the page again"
    STILL_PLUGGED_IN = translatable(
        "the car that charged here before is still plugged in; if it is yours, unplug it and plug"
        " it in again"
    )
    REPLUG = translatable("the charger does not start: pull out the cable, and plug it in again")
    QUICKER = translatable("somebody else was quicker at this outlet")
    SECOND_DRIVER = translatable("another driver has paid at this outlet, so you pay nothing more")
    USED_CABLE = translatable("another purchase has charged the car at this outlet")

    # Outages.
    NO_MONEY = translatable("the kiosk cannot pay now: tell the staff of this site")
    SITE_OFFLINE = translatable(
        "this site is offline now: try again in a moment, or tell its staff"
    )
    SITE_BUSY = translatable("the site is busy: try again in a moment")
    NO_ANSWER = translatable("there is no answer now: try again in a minute")

    # Only sites give these reasons.
    OUT_OF_ORDER = translatable("this outlet is out of order: use another one")
    OUT_OF_SERVICE = translatable("a device of this site does not work: tell the staff")
    RESERVED = translatable("this place is reserved: use another one")
    FULL = translatable("this car park is full: all bays are taken")
    CLOSED = translatable("this site is closed")
    EMERGENCY = translatable("this site is open in an emergency: do not drive in")
    LOW_POWER = translatable("this outlet has too little power now: try again later")
    NO_CABLE = translatable("no cable was plugged in")
    CABLE_PULLED = translatable("the cable was pulled")
    CHARGED = translatable("the charge is complete")
    CAR_IDLE = translatable("your car takes no power now: it gets power again when it asks")
    METER_STOPPED = translatable(
        "the charger's meter is not counting: your car can go on charging, and you pay only for the"
        " energy that the meter counts"
    )
    CHARGER_OFFLINE = translatable(
        "the charger does not answer, so these figures may be old: leave the cable in"
    )
    CHARGER_STOPPED = translatable("the charger or the car has ended the charge")
    AMOUNT_REACHED = translatable("the agreed amount is reached")
    TIME_IS_OVER = translatable("the agreed time is over")
    NO_CAR_AT_BARRIER = translatable("no car is detected: drive up to the barrier")
    GATE_STAYED_SHUT = translatable("the gate did not open, so the toll was given back")
    NOT_ENTERED = translatable("this car has not entered")
    HAS_STAY = translatable(
        "this car already has a parking session here: pay for it, or call the staff"
    )
    LET_OUT = translatable("staff have let this car out")
    EXIT_OPENED = translatable(
        "the exit has opened for this car: call the staff if it is still inside"
    )
    INTERRUPTED = translatable("the connection to the site was interrupted")
    PLACE_CHANGED = translatable(
        "the operator has removed or changed this place: you pay only what you got until then"
    )
    CAR_PARK_REMOVED = translatable(
        "the operator has closed this car park for good: ask the staff to open the exit"
    )
    LEDGER_MOVED = translatable("the site has had to replace its payment system")
    REFUSED = translatable("the site cannot sell this now: try again, or tell its staff")


REWORDED = {
    Reason.STOPPED: translatable("you stopped the charge"),
    Reason.OTHER_CAR_CAME: translatable(
        "another car may have come meanwhile: pay again if yours is plugged in"
    ),
}
"""What pages show instead of a sentence that journals contain."""

_STOPS: dict[str, Reason] = {
    StopReason.CREDIT: Reason.AMOUNT_REACHED,
    StopReason.ENERGY: Reason.CHARGED,
    StopReason.TIME: Reason.TIME_IS_OVER,
    StopReason.CABLE: Reason.CABLE_PULLED,
    StopReason.FAULT: Reason.OUT_OF_SERVICE,
    StopReason.METER: Reason.OUT_OF_SERVICE,
    StopReason.EMERGENCY: Reason.OUT_OF_SERVICE,
    StopReason.LOCAL: Reason.CHARGER_STOPPED,
    StopReason.UNPAID: Reason.INTERRUPTED,
    StopReason.RESTART: Reason.INTERRUPTED,
}
"""The `Reason` for each `StopReason`. Codes that say only who has ended a delivery are left out, so
that its `Cause` decides."""

_CAUSES = {
    Cause.NO_SUCH_PLACE: Reason.NO_SUCH_PLACE,
    Cause.IN_USE: Reason.OTHER_CAR_HERE,
    Cause.RESERVED: Reason.RESERVED,
    Cause.FULL: Reason.FULL,
    Cause.CLOSED: Reason.CLOSED,
    Cause.EMERGENCY: Reason.EMERGENCY,
    Cause.OUT_OF_ORDER: Reason.OUT_OF_ORDER,
    Cause.DEVICE_FAULT: Reason.OUT_OF_SERVICE,
    Cause.DEVICE_SILENT: Reason.OUT_OF_SERVICE,
    Cause.LOW_POWER: Reason.LOW_POWER,
    Cause.NO_CABLE: Reason.NO_CABLE,
    Cause.REPLUG: Reason.REPLUG,
    Cause.STILL_PLUGGED_IN: Reason.STILL_PLUGGED_IN,
    Cause.CAR_RESTS: Reason.CHARGED,
    Cause.METER_STOPPED: Reason.OUT_OF_SERVICE,
    Cause.OTHER_CAR_CAME: Reason.OTHER_CAR_CAME,
    Cause.NO_CAR_AT_BARRIER: Reason.NO_CAR_AT_BARRIER,
    Cause.NOT_ENTERED: Reason.NOT_ENTERED,
    Cause.HAS_STAY: Reason.HAS_STAY,
    Cause.LET_OUT: Reason.LET_OUT,
    Cause.EXIT_OPENED: Reason.EXIT_OPENED,
    Cause.MORE_IS_DUE: Reason.MORE_IS_DUE,
    Cause.NO_MONEY: Reason.NO_MONEY,
    Cause.ASK_AGAIN: Reason.NO_ANSWER,
    Cause.INTERRUPTED: Reason.INTERRUPTED,
    Cause.PLACE_CHANGED: Reason.PLACE_CHANGED,
}
"""The `Reason` for each `Cause`."""

_WHILE_CHARGING: dict[Cause, Reason] = {
    Cause.DEVICE_SILENT: Reason.CHARGER_OFFLINE,
    Cause.CAR_RESTS: Reason.CAR_IDLE,
    Cause.METER_STOPPED: Reason.METER_STOPPED,
}
"""The causes that read differently while a charge only waits."""

WITH_POWER = frozenset({Reason.CAR_IDLE, Reason.METER_STOPPED})
"""The obstacles during which a connected car is still offered power."""

_BY_SENTENCE = {each.value: each for each in Reason}


def reason_of(why: TanglewayError | AnyReason, *, stopped: str = "") -> Reason | None:
    """Return the `Reason` for an error, or for the sentence of an ended sale; None if unknown.

    Args:
        why: The error or the sentence.
        stopped: The site's code for the end of the delivery, if any.
    """
    sentence = str(why)
    if sentence in _BY_SENTENCE:
        return _BY_SENTENCE[sentence]
    if cause := cause_of(why):
        return _CAUSES[cause]
    if stopped in _STOPS:
        return _STOPS[stopped]
    match why:
        case SellerUnavailableError(is_busy=True):
            return Reason.SITE_BUSY
        case SellerUnavailableError() | SellerNameError():
            return Reason.SITE_OFFLINE
        case OverLimitError():
            return Reason.OVER_LIMIT
        case PrepaymentError():
            return Reason.LOW_CARD
        case UnavailableError():
            return Reason.NO_ANSWER
        case OfferRefusedError(why=Ending.EXIT_IS_FREE | Ending.PAYS_LATER):
            return Reason.EXIT_OPENED
    return _of_released(sentence)


def obstacle_of(progress: PurchaseProgress) -> Reason | None:
    """Return the `Reason` for what a site says about a running charge; None if it says nothing."""
    if not progress.obstacle:
        return None
    if cause := progress.obstacle_cause or obstacle_in(progress.obstacle):
        return _WHILE_CHARGING.get(cause, _CAUSES[cause])
    return _of_released(progress.obstacle) or Reason.OUT_OF_SERVICE


def _of_released(sentence: str) -> Reason | None:
    """Return the `Reason` for a sentence that has come without a code."""
    name = reason_named_in(sentence)
    return Reason[name] if name else None
