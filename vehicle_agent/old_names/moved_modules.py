"""The modules that releases had directly in `vehicle_agent`, and the folders that have them now."""

_FOLDERS = {
    "real": "charge_request home_charging_agent requested_energy",
    "simulated": """agent callers car needs node_outage own_itinerary progress promises
        released_notes repeated_refusals restored_journal trip""",
    "simulated.market": """appraisal attempts bargaining charging_plan choice_news own_bids patience
        policy""",
    "simulated.roads": "consumption gantry_tolls journey road road_map tolls ways",
    "simulated.steps": "selling stays taper",
}

MOVED_MODULES = {
    f"vehicle_agent.{name}": f"vehicle_agent.{folder}.{name}"
    for folder, names in _FOLDERS.items()
    for name in names.split()
}
"""The new name of each, by its old one."""
