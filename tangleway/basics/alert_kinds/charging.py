"""Outlets and charging stations."""

from tangleway.basics.alert_kinds.kind import AlertKind, Sales

EVCC_NO_CONTROL = AlertKind(
    code="evcc-no-control",
    sales=Sales.STOP_THERE,
    cause="evcc confirms commands, but applies none, as when its grid meter fails",
    remedy="fix the errors that evcc shows; only the wallbox's own switch stops the power now",
    meaning=(
        "evcc is running, but has not controlled this wallbox for three turns, because it cannot"
        " read one of its meters or the wallbox. A car that is charging goes on, whatever the site"
        " or evcc's mode says."
    ),
    steps=(
        "If a car charges, unplug it or switch the wallbox off at its own switch. Then fix the"
        " errors in evcc's log. The outlet returns to service by itself."
    ),
)

EVCC_LOST_WALLBOX = EVCC_NO_CONTROL.worded(
    "evcc cannot read the wallbox, or the wallbox has a fault",
    "check the wallbox and evcc's errors; only the wallbox's own switch stops the power now",
)
