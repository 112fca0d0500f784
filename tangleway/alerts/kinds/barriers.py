"""Car parks and toll gates."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

BARRIER_FAULT = AlertKind(
    code="barrier-fault",
    sales=Sales.STOP_THERE,
    cause="it has not answered yet",
    remedy="check the device",
    meaning="A barrier's relay or sensor is offline, or reports a problem. The site keeps trying;"
    " drivers may be waiting.",
    steps="Follow the alert's text, and check the device's power and network. Let waiting cars"
    " through at the barrier itself.",
)

EXIT_SHUT = AlertKind(
    code="exit-shut",
    sales=Sales.LIMITED,
    cause="does not open for cars that may leave ({bays})",
    remedy="go there",
    meaning="A driver has paid, and cannot leave the car park.",
    steps="Go to the exit, and let the car out: `tangleway gate open exit --who BAY`, or at the"
    " barrier itself. Then check the barrier and its sensor.",
)
DRIVER_LOCKED_IN = EXIT_SHUT.worded(
    "a driver who has paid gets no opening", "go there, and check the car"
)

EXIT_BLOCKED = AlertKind(
    code="exit-blocked",
    sales=Sales.LIMITED,
    cause="a car waits, and nobody pays for it",
    remedy="go there, and check your kiosk",
    meaning="A car has stood at the exit for minutes without a payment, and blocks the others. Its"
    " driver may be unable to pay.",
    steps="Go to the exit, and help the driver to pay, or let the car out with"
    " `tangleway gate open exit --who BAY`; `tangleway gate show` lists the bays. Without `--who`,"
    " the car's session may go on paying. Check that the kiosk's page opens.",
)

SENSOR_FAULT = AlertKind(
    code="sensor-fault",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="its sensor did not detect the last {count} cars",
    remedy="check the sensor",
    meaning="The sensor of a barrier or a bay is offline, misses cars, or always sees one. The"
    " count of free bays may become wrong.",
)
SENSOR_STUCK = SENSOR_FAULT.worded("its sensor always detects a car")

CAMERA_FAULT = AlertKind(
    code="camera-fault",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="its camera is offline, so cars are only counted",
    remedy="check its power and broker",
    meaning="A camera reads no plates. A car park only counts cars meanwhile, and a gantry cannot"
    " list unpaid crossings.",
    steps="Check the camera's power, its connection to the broker, and its view of the lane.",
)
CAMERA_READS_NOTHING = CAMERA_FAULT.worded(
    "its camera has not read the plates of the last {count} cars", "check its view and its options"
)
GANTRY_CAMERA_OFFLINE = CAMERA_FAULT.worded("it is offline, so unpaid crossings are not listed")

CROSSINGS_NOT_SAVED = AlertKind(
    code="crossings-not-saved",
    sales=Sales.GO_ON,
    cause="{reason}",
    remedy="check its disk",
    meaning="A gantry cannot write its list of unpaid crossings. It keeps trying.",
    steps="Check the file that the alert names, its owner and its disk.",
)

RELAY_SHARED = AlertKind(
    code="relay-shared",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="{other} also uses {device}, so both open the same barrier",
    remedy="give each barrier its own relay in the settings, and restart the site",
    meaning="The settings of two barriers name the same relay. A driver who pays at one of them"
    " may find it closed.",
    steps="Compare the options of the two, and correct the device's name or the number of its"
    " relay. Then restart the site.",
)

WIRING_UNKNOWN = AlertKind(
    code="wiring-unknown",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="its settings omit `opens_on_fault`, so it may close when a driver pays",
    remedy="set that to true if the barrier opens while its relay has no power, or else to false,"
    " and restart the site",
    meaning="The site does not know which state of the relay opens this exit.",
    steps="Cut the relay's power. If the barrier opens, set `opens_on_fault = true` for this exit,"
    " or else `false`. Then restart the site.",
)

_ONLY_ONE = " Without `--seller`, a site's car park and its toll gate would both sell again."

SITE_CLOSED = AlertKind(
    code="site-closed",
    severity=Severity.SOON,
    sales=Sales.STOP_THERE,
    cause="this site is closed by staff{why}",
    remedy="to sell again, run {command}",
    meaning="Staff have closed an outlet, a car park or a gate. This lasts through restarts. The"
    " faults of a closed outlet are hidden, and do not count as repaired.",
    steps="When the reason is gone, run `tangleway site resume OUTLET --reason TEXT` for an outlet,"
    " and otherwise `tangleway gate resume --seller NAME`." + _ONLY_ONE,
    impersonal="this place is closed by staff: to sell again, resume it",
)
OUTLET_CLOSED = SITE_CLOSED.worded("it is closed by staff{why}", "to sell again, run {command}")

ALL_HELD_OPEN = AlertKind(
    code="barriers-held-open",
    sales=Sales.STOP_THERE,
    cause="staff hold all barriers open in an emergency{why}",
    remedy="to sell again, run {command}",
    meaning="Staff have opened all barriers, so cars pass for free. This lasts through restarts.",
    steps="When the emergency is over, run `tangleway gate resume --seller NAME`." + _ONLY_ONE,
    impersonal="staff hold all barriers open in an emergency: see tangleway gate show",
)

CARS_TO_CHECK = AlertKind(
    code="cars-to-check",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{cars} a check",
    remedy="see the dashboard (key 0) or tangleway gate show",
    meaning="The car park's list may not match the cars inside: a car has probably left without"
    " paying, or has not paid for a long time.",
    steps="Press `0` in the dashboard, or run `tangleway gate show`. Look at the bays, and confirm"
    " each car that is gone with `g` or `tangleway gate left SESSION`. Name it by the id in its"
    " line, because its bay may have another car by now.",
)

HOLIDAYS_UNUSED = AlertKind(
    code="holidays-unused",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="all dates in pricing.holidays are past",
    remedy="add the coming holidays",
    meaning="Holidays cost as much as other days, although the settings list some.",
    steps='List the coming dates in `pricing.holidays`, add a rate with `days = ["holiday"]`, and'
    " restart the site.",
)
HOLIDAYS_WITHOUT_RATE = HOLIDAYS_UNUSED.worded(
    "pricing.holidays has no effect, so holidays cost as much as other days",
    'add a rate with days = ["holiday"]',
)

UNEXPLAINED_CARS = AlertKind(
    code="unexplained-cars",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="{cars} passed a barrier without a known parking session",
    remedy="see the dashboard (key 0) or tangleway gate show",
    meaning="A car has followed another, or has used a second opening or a lost ticket. It is"
    " not known which car, so a free bay may seem taken.",
    steps="If you know the car, end its session with `tangleway gate left BAY`. Otherwise run"
    " `tangleway gate dismiss TIME`, or select the line in the dashboard and press `g`. After a"
    " lost ticket, the car's session goes on paying until you end it. Then refund that session with"
    " `tangleway gate refund RECEIPT`, because the ticket has paid for its time.",
)

UNMATCHED_TOLLS = AlertKind(
    code="unmatched-tolls",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="{payments} no crossing",
    remedy="see tangleway gate unpaid",
    meaning="A visitor has paid a gantry by phone for a plate without an unpaid crossing. The plate"
    " may be mistyped or misread, or its toll was paid twice.",
    steps="`tangleway gate unpaid` lists these payments. If one was meant for a listed crossing,"
    " run `tangleway gate settle PLATE`, and `tangleway gate dismiss ID` for the payment."
    " Otherwise refund it with `tangleway gate refund RECEIPT`.",
)
