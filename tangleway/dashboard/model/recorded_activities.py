"""The activities of cars of earlier releases, whose telemetry has only a sentence."""

from tangleway.basics.vehicle_activity import VehicleActivity

_BY_BEGINNING = {
    ("driv", "turning"): VehicleActivity.DRIVING,
    ("look", "ask", "bargain"): VehicleActivity.SEEKING,
    ("charg",): VehicleActivity.CHARGING,
    ("sell",): VehicleActivity.SELLING,
    ("park",): VehicleActivity.PARKING,
    ("gave up",): VehicleActivity.GAVE_UP,
    ("closing",): VehicleActivity.CLOSING,
    ("done",): VehicleActivity.DONE,
}


def activity_in(doing: str) -> VehicleActivity:
    """Return the activity that a car's sentence reports."""
    if doing.endswith(", round a toll"):
        return VehicleActivity.AVOIDING_TOLL
    for beginnings, activity in _BY_BEGINNING.items():
        if doing.startswith(beginnings):
            return activity
    return VehicleActivity.OTHER
