"""The colour and the icon of each state of a sale's page."""

from typing import NamedTuple

from tangleway.kiosk.web.sale_states import SaleState


class StateLook(NamedTuple):
    """A class of `style.css`, and a name of `icons.py`."""

    tone: str
    icon: str


_BUSY = StateLook("waiting", "spinner")

_STATES_BY_LOOK = {
    StateLook("active", "bolt"): {SaleState.CHARGING},
    StateLook("active", "parking"): {SaleState.PARKED},
    StateLook("active", "barrier"): {SaleState.EXIT_FREE},
    StateLook("waiting", "sun"): {SaleState.WAITS_FOR_SUN},
    StateLook("waiting", "clock"): {
        SaleState.BEHIND,
        SaleState.WAITS_FOR_POWER,
        SaleState.WAITS_FOR_PRICE,
    },
    StateLook("attention", "plug"): {
        SaleState.PLUG_IN,
        SaleState.CABLE_OUT,
        SaleState.REPLUG,
        SaleState.ASKS_FOR_CAR,
    },
    StateLook("attention", "pause"): {SaleState.PAUSED, SaleState.PRICE_RISEN},
    StateLook("attention", "card"): {SaleState.DUE, SaleState.DUE_AFTER_LEAVING},
    StateLook("attention", "info"): {SaleState.UNMETERED, SaleState.SAID_LEFT},
    StateLook("attention", "alert"): {SaleState.ASKS_FOR_CAR},
    StateLook("done", "check"): {
        SaleState.PAID,
        SaleState.EXIT_PAID,
        SaleState.TOLL_PAID,
        SaleState.LEFT_ON_PROMISE,
        SaleState.LEFT_FOR_FREE,
    },
    StateLook("attention", "refund"): {SaleState.TOLL_REFUNDED},
    StateLook("neutral", "cross"): {SaleState.NOTHING_PAID, SaleState.TICKET_REFUSED},
    StateLook("problem", "offline"): {
        SaleState.CHARGER_SILENT,
        SaleState.SITE_SILENT,
        SaleState.END_UNCONFIRMED,
        SaleState.PARKED_SITE_SILENT,
    },
    StateLook("problem", "alert"): {
        SaleState.BROKEN,
        SaleState.OBSTRUCTED,
        SaleState.STOP_UNANSWERED,
        SaleState.ENTRY_REFUSED,
        SaleState.EXIT_UNKNOWN,
    },
}


def look_of(state: SaleState) -> StateLook:
    """Return the look of a state. The states that are not listed last only for a moment."""
    return next((look for look, states in _STATES_BY_LOOK.items() if state in states), _BUSY)
