"""Outlets and charging stations."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

OUTLET_OFFLINE = AlertKind(
    code="outlet-offline",
    sales=Sales.STOP_THERE,
    cause="station {station!r} is offline since {time}",
    remedy="check its power and network",
    meaning="A charger does not answer. A running charge waits for it, and the outlet is sold again"
    " as soon as it is back.",
    steps="Check the charger's fuse and its network connection.",
    station_steps="A new OCPP station also needs the site's address.",
)

OUTLET_FAULT = AlertKind(
    code="outlet-fault",
    sales=Sales.STOP_THERE,
    cause="{reason}",
    remedy="check the device",
    meaning="A charger reports a fault, refuses a command, or gives no power. The site tests it"
    " again at least every five minutes.",
    steps="Follow the alert's text. Otherwise, unplug the car and restart the charger. If the fault"
    " stays, have it repaired.",
    station_steps="An OCPP station restarts with `R` in the dashboard, or"
    " `tangleway site reset STATION`. That interrupts the charges at its other outlets, and some"
    " stations end them.",
)

ELECTRICAL_FAULT = AlertKind(
    code="electrical-fault",
    sales=Sales.STOP_THERE,
    cause="{reason}",
    remedy="have it checked",
    meaning="A charger has reported a second ground or overcurrent fault with the same cable. The"
    " site does not try again by itself.",
    steps="Unplug the car, and have cable and charger checked. A new cable, or"
    " `tangleway site resume OUTLET`, ends the alert.",
)

CHARGE_NOT_STARTED = AlertKind(
    code="charge-not-started",
    sales=Sales.LIMITED,
    cause="{reason}",
    remedy="ask the driver to plug in again",
    meaning="A car is plugged in, but does not charge: its station refuses to start, or the site"
    " cannot tell whether it is still the car that was paid for.",
    steps="Ask the driver to unplug, plug in again, and start a new charge.",
)

CAR_ASLEEP = AlertKind(
    code="car-asleep",
    sales=Sales.LIMITED,
    cause="its car has taken no power since its planned start, and may be asleep",
    remedy='wake it, and let it charge without "ready by" unless the charger can wake it',
    meaning="Some cars fall asleep while they wait for a planned start, and are not full in time.",
    steps='Wake the car, for example by unlocking it. In future, let it charge without "ready by".',
)

LIMIT_REFUSED = AlertKind(
    code="limit-refused",
    sales=Sales.LIMITED,
    cause="{reason}",
    remedy="check the device",
    meaning="A charger has not accepted its power limit, or was stopped because it drew more. Other"
    " cars may get less power meanwhile.",
    steps="See whether another program sets the charger's limits, and have the charger checked.",
)

OUTLET_TOO_LARGE = AlertKind(
    code="outlet-too-large",
    sales=Sales.STOP_THERE,
    cause="its station cannot be limited, and its rating is more than the site has, so it is not"
    " sold",
    remedy="limit the current in the device, lower power_w_max, and restart the site",
    meaning="The site can only switch this outlet on or off, or a power cut lifts its limits, and"
    " its full power would overload the connection.",
)
FORGETFUL_TOO_LARGE = OUTLET_TOO_LARGE.worded(
    "its station forgets its limits in a power cut, and its rating is more than the site has, so it"
    " begins no new sale",
    OUTLET_TOO_LARGE.remedy,
)

UNSOLD_POWER = AlertKind(
    code="unsold-power",
    sales=Sales.LIMITED,
    cause="power flows without a sale, although the charger was told to switch off",
    remedy="unplug the car, and have the charger and its driver checked",
    meaning="A car charges for free, and the other outlets share less power.",
)

METER_WRONG = AlertKind(
    code="meter-wrong",
    sales=Sales.LIMITED,
    cause="its meter has counted {counted_wh:.0f} Wh, but its power shows {expected_wh:.0f} Wh, so"
    " bills may be wrong",
    remedy="have the meter and its units checked",
    meaning="An outlet's meter sends no values, stands still, shows impossible values, or disagrees"
    " with its power. A silent meter keeps the alert until it reports a value. A disagreement ends"
    " after five minutes of charging in which both agree.",
    steps="Check the meter's units in the settings, and have the meter checked. Until then, close"
    " the outlet with `tangleway site close OUTLET`. That lets a running charge go on, so also end"
    " it with `tangleway site stop OUTLET`.",
)
METER_DEAD = METER_WRONG.worded(
    "its meter is not counting, so the car may charge for free",
    "unless the car is full, run {closing}, then {stopping}, and have the meter checked",
)

DEVICE_SHARED = AlertKind(
    code="device-shared",
    sales=Sales.STOP_THERE,
    cause="outlet {other} also uses {device}, so only that outlet sells",
    remedy="give each outlet its own device in the settings, and restart the site",
    meaning="The settings of two outlets name the same wallbox, connector or meter, whose energy"
    " would be billed twice. The outlet with an open sale keeps the device, or else the first."
    " If the building's meter is an outlet's, that outlet goes on selling.",
    steps="Compare the options of the two, and correct the address, the topic, or the number of"
    " the unit, connector or loadpoint. Then restart the site.",
)
METER_SHARED = DEVICE_SHARED.worded(
    "outlet {other} also uses {device}, so the building's load is not measured",
    "name the meter at the grid connection in the settings, and restart the site",
)

CERTIFICATE_EXPIRES = AlertKind(
    code="certificate-expires",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{file} {expiry}, which locks stations out",
    remedy="renew it",
    meaning="The TLS certificate for stations expires within 14 days (or a quarter of its lifetime,"
    " if that is shorter), or its new files cannot be loaded, so the old one stays in use. Once it"
    " has expired, stations cannot connect.",
    steps="Renew the files that `certificate` and `certificate_key` name. The site loads them"
    " without a restart.",
)
CERTIFICATE_UNUSABLE = CERTIFICATE_EXPIRES.worded(
    "{file} cannot be loaded ({reason}), and the certificate in use {expiry}",
    "check the files of certificate and certificate_key",
)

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
