"""Cars without power, overloads and stuck cars, and stations with unreliable limits."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

NO_POWER = AlertKind(
    code="no-power",
    sales=Sales.LIMITED,
    cause="a paid car has had no power for 15 minutes ({reason})",
    remedy="{remedy}",
    meaning="A paid car has had no power for 15 minutes, and no urgent alert explains that. Full"
    " cars, timers, planned waits and fair turns do not count.",
    steps="If the text names a limit, correct it if it is wrong, and restart the site. If other"
    " cars keep the power, stop one of their charges. Otherwise, look at the charger, and run"
    " `tangleway site messages OUTLET`.",
)

OVERLOAD = AlertKind(
    code="overload",
    sales=Sales.GO_ON,
    cause="the measured load has been above the limit for five minutes ({reason})",
    remedy="{remedy}",
    meaning="The meters show over 10 % more than the grid connection, a circuit or the grid"
    " operator allows, and the site has not been able to end that. A breaker may trip.",
    steps="Stop a charge, or switch off another load. Then check each outlet's `phases` and"
    " `power_w_max`, the site's power, and the unit of the building's meter. Restart the site after"
    " a correction.",
)

CAR_STUCK = AlertKind(
    code="car-stuck",
    sales=Sales.LIMITED,
    cause="a car still waits two minutes after its paid opening",
    remedy="go there, and check the barrier and its sensor",
    meaning="The relay has confirmed an opening, but the lane's sensor has seen a car ever since."
    " The barrier may be jammed. The alert ends when the lane is empty.",
    steps="Go to the lane, and let the driver through. Check the barrier and its wiring. If the"
    " lane is empty, check the sensor.",
)

# Lasting facts. Each is a warning, until `CAR_HELD_UP` or `FUSE_AT_RISK` takes its place.

_WHOLE_RATING = "so a car waits until the whole rating of its outlet is free"

TAKES_NO_LIMITS = AlertKind(
    code="station-without-limits",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="station {station!r} takes no power limits, " + _WHOLE_RATING,
    remedy="install newer firmware",
    meaning="The station refuses charging profiles, or they have no effect. Cars charge there at"
    " the outlet's whole rating.",
    steps="Install newer firmware. Until then, the site lets the cars take turns by itself.",
)
EXCEEDS_LIMITS = TAKES_NO_LIMITS.worded(
    "station {station!r} exceeds its power limits, however they are sent",
    "update its firmware",
)

IGNORES_LIMITS_OFFLINE = AlertKind(
    code="station-ignores-limits-offline",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="station {station!r} ignores limits while offline, " + _WHOLE_RATING,
    remedy="clear IgnoredProfilePurposesOffline",
    meaning="The station is set to give its whole rating when its connection drops, so the site"
    " keeps that much free while a car charges there.",
    steps="Clear the setting `IgnoredProfilePurposesOffline` in the station.",
)

LOSES_LIMITS = AlertKind(
    code="station-loses-limits",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="station {station!r} keeps no default limit, so a power cut can lift its limits, and cars"
    " at such outlets take turns unless their whole ratings fit",
    remedy="update its firmware, or limit the current in the device and lower power_w_max",
    meaning="After a power cut, the station may give its whole rating until it reaches the site.",
    steps="Update its firmware. Or limit the current in the device, lower `power_w_max`, and"
    " restart the site; this warning then stays unless the site has power for the whole ratings"
    " of all outlets. If you have set the station not to resume a charge, run"
    " `tangleway doctor charger --power-cut`: a passed test ends the turns.",
)
FORGETS_LIMITS = LOSES_LIMITS.worded(
    "station {station!r} forgets its limits in a power cut, so cars at such outlets take turns"
    " unless their whole ratings fit",
    LOSES_LIMITS.remedy,
)

PROFILE_CONFLICT = AlertKind(
    code="station-profile-conflict",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="station {station!r} refuses the site's default limit, because it has another charging"
    " profile at stack level {level}",
    remedy="remove that profile",
    meaning="Without the site's default limit, a power cut can lift the station's limits.",
    steps="Remove the other charging profile from the station.",
)

IGNORES_LIMIT = AlertKind(
    code="limit-ignored",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="this outlet draws more than its limit, so others get less",
    remedy="see whether another program sets its limits, or stop this charge",
    meaning="An outlet draws or allows more than the site has set, but overloads nothing. The other"
    " cars share the rest.",
)
KEEPS_OTHER_LIMIT = IGNORES_LIMIT.worded(
    "its wallbox keeps a limit of {limit} instead of the site's",
    "check which other program controls it",
)

CAR_HELD_UP = AlertKind(
    code="car-held-up",
    sales=Sales.LIMITED,
    cause="a paid car is waiting, because {fact}",
    remedy="{remedy}",
    meaning="A station cannot be limited reliably, so a car gets no power although the site could"
    " share it. At a station that takes no limits at all, a wait counts after ten minutes. A fair"
    " turn does not count. This becomes a warning again when no car waits.",
    steps="To serve the waiting car now, stop another charge. For a lasting fix, do what the text"
    " says about the station.",
)

FUSE_AT_RISK = AlertKind(
    code="fuse-at-risk",
    sales=Sales.GO_ON,
    cause="the fuse is at risk, because {fact}",
    remedy="{remedy}",
    meaning="A car charges at a station that can lose its limits, and the outlet's rating is more"
    " than the site has now. If the limits are lost, a breaker may trip.",
    steps="Limit the current in the device, lower `power_w_max`, and restart the site. Or do what"
    " the text says about the station.",
)

WITHHOLDS_POWER = AlertKind(
    code="station-withholds-power",
    sales=Sales.LIMITED,
    cause="station {station!r} gives no power although its limit allows it, however that is sent",
    remedy="switch off its own schedule and load management",
    meaning="The station keeps a paid car waiting for a reason of its own.",
)
