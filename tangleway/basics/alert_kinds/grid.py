"""Sources of power limits."""

from tangleway.basics.alert_kinds.kind import AlertKind, Sales

BUILDING_METER_SILENT = AlertKind(
    code="building-meter-silent",
    sales=Sales.LIMITED,
    cause="it sends nothing, or repeats an old value, so the outlets get {amount}",
    remedy="check its power, its network and its options",
    meaning="The site does not know the building's load, so the outlets share only `silent_w`.",
    steps="Check the meter's power and network, and the table `[meter]` in the settings.",
)

BUILDING_METER_WRONG = AlertKind(
    code="building-meter-wrong",
    sales=Sales.GO_ON,
    cause="{reason}",
    remedy="correct its options",
    meaning="The building's meter is reversed, lacks a phase, or has the wrong unit or topic. The"
    " site may overload its fuse.",
    steps="Correct the table `[meter]` as the alert says, and restart the site at once.",
)

GRID_OPERATOR_FAULT = AlertKind(
    code="grid-operator-fault",
    sales=Sales.LIMITED,
    cause="it does not answer, so the outlets get {amount}",
    remedy="check its relay or server, and the network",
    meaning="The grid operator's signal is missing or unusable, so cars may charge more slowly.",
)

FEEDER_SILENT = AlertKind(
    code="feeder-silent",
    sales=Sales.LIMITED,
    cause="it does not answer, so the outlets get {amount}",
    remedy="check its agent, and the network",
    meaning="The site cannot book power from its feeder, so it may charge more slowly.",
)
