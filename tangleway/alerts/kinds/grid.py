"""The grid connection and its limits."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

BUILDING_METER_SILENT = AlertKind(
    code="building-meter-silent",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="it sends nothing, or repeats an old value, so the outlets get {amount}",
    remedy="check its power, its network and its options",
    meaning="The site does not know the building's load, so the outlets share only `silent_w`.",
    steps="Check the meter's power and network, and the table `[meter]` in the settings. Restart"
    " the site after a correction.",
)

BUILDING_METER_WRONG = AlertKind(
    code="building-meter-wrong",
    sales=Sales.GO_ON,
    cause="{reason}",
    remedy="correct its options",
    meaning="The building's meter is reversed, lacks a phase or the outlets, or has the wrong unit"
    " or topic. Cars may get too little power, or none.",
    steps="Correct the table `[meter]` as the alert says, and restart the site at once.",
)

GRID_OPERATOR_FAULT = AlertKind(
    code="grid-operator-fault",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="it does not answer, so the outlets get {amount}",
    remedy="check its relay or server, and the network",
    meaning="The grid operator's signal is missing or unusable, so cars may charge more slowly.",
)

FEEDER_SILENT = AlertKind(
    code="feeder-silent",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="it does not answer, so the outlets get {amount}",
    remedy="check its agent, and the network",
    meaning="The site cannot book power from its feeder, so it may charge more slowly.",
)

FEEDER_INPUT_SILENT = AlertKind(
    code="feeder-input-missing",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="nothing arrives, so {instead}",
    remedy="check the sender, the topic and silent_s",
    meaning="A feeder gets no readable power from its meter or its grid operator, so it assumes the"
    " worst. Sites keep their `minimum_w`.",
    steps="Let the sender publish a number more often than every `silent_s`. For JSON or kW, set"
    " `others_format`, `limit_format` or `load_format`, and restart the feeder.",
)

FEEDER_INPUT_UNREADABLE = FEEDER_INPUT_SILENT.worded(
    "its message is not a power, so {instead}", "send a number, or set {name}_format"
)

FEEDER_INPUT_IMPLAUSIBLE = FEEDER_INPUT_SILENT.worded(
    "its value is an error code or far beyond limit_w, so {instead}",
    "check the meter, and the unit in {name}_format",
)

FEEDER_ZONE_UNKNOWN = AlertKind(
    code="feeder-zone-unknown",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="its time zone is unknown, so its highest value applies all day",
    remedy="set pricing.time_zone, and restart the feeder",
    meaning="A feeder has a daily profile in `others_w`, but does not know the local time. It sells"
    " less capacity than it could.",
)

PHASES_UNKNOWN = AlertKind(
    code="phases-unknown",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="its {rated_kw} kW fit one phase as well as three",
    remedy="set phases = 1 or phases = 3 in the outlet's options, and restart the site",
    meaning=(
        "The settings do not name the outlet's phases. Each car starts as if there were three, and"
        " gets more current only after the meter has shown one phase."
    ),
    steps="Set `phases` in the outlet's `options`, and restart the site.",
)

PHASES_UNMEASURED = AlertKind(
    code="phases-unmeasured",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="it has {phases} phases, but measures and bills only one",
    remedy="set cars_use_all_phases = true or false in the outlet's options, and restart the site",
    meaning=(
        "An OpenEVSE measures only one phase, so a car on three pays for a third of its energy."
        " Limits count all wired phases. Below"
        " 11 kW and without `phases`, they count three, so a single-phase unit gives a third of its"
        " power. Below 4.14 kW, it is then not sold."
    ),
    steps=(
        "Set `phases` to the wiring. With three, set `cars_use_all_phases = true` if every car"
        " there charges on all phases: a single-phase car would then pay three times its energy."
        " Otherwise set it to `false`. Then restart the site."
    ),
)
PHASES_UNMEASURABLE = PHASES_UNMEASURED.worded(
    "its {rated_kw} kW fit one phase as well as three, and its meter cannot tell, so its power or"
    " its bills may be wrong",
    PHASES_UNKNOWN.remedy,
)

PHASES_NEEDED = PHASES_UNMEASURED.worded(
    "it is not sold, because its power is too low for three phases, and its meter cannot show that"
    " it has only one",
    PHASES_UNKNOWN.remedy,
)

PHASES_WRONG = AlertKind(
    code="phases-wrong",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="it counts as one phase of {rated_kw} kW, but has drawn {drawn_kw} kW",
    remedy="if it has three phases, set phases = 3 in its options, check power_w_max, and restart"
    " the site",
    meaning=(
        "A wallbox limits the current of each phase, so with three phases it draws three times the"
        " limit for one. Until it restarts, the site divides this outlet's limits among three"
        " phases. No car then charges with less than 4.14 kW."
    ),
    steps=(
        "Correct `phases` and `power_w_max`, and restart the site. If the outlet has only one"
        " phase, it ignores its limits: limit the current in the device."
    ),
)
