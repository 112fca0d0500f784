"""Which toll moves how many cars from the bridge to the ring road? Plots it in toll.svg."""

from pathlib import Path

import tangleway as tw


def driver(hour_value):
    """Return a car whose driver would pay so much to save an hour."""

    def score(offer, _conditions):
        return offer.price / 1_000_000 + hour_value * offer.duration_s / 3600

    return {"place": "west", "policy": score, "itinerary": [{"step": "drive", "to": "east"}]}


# The bridge takes 6 minutes, and the ring road 12.
places = {"west": [0, 0], "ring": [2_500, 4_330], "east": [5_000, 0]}
bridge = {"road": ["west", "east"], "at_m": 2_500}
town = {
    "place": [{"name": name, "position_m": at} for name, at in places.items()],
    "road": [{"ends": ends} for ends in (["west", "east"], ["west", "ring"], ["ring", "east"])],
    "toll_gate": [bridge],
    "vehicle": [driver(hour_value) for hour_value in (3, 6, 8, 9, 11, 12, 14, 17, 22, 31)],
}

moved = {}
for toll in (0.0, 0.5, 1.0, 1.5, 2.0, 3.0):
    bridge["price"] = toll
    drives = tw.simulate(town).steps
    moved[toll] = sum(drive["km"] > 6 for drive in drives)
    income = sum(drive["paid"] for drive in drives)
    print(f"toll {toll:.2f}: {moved[toll]} of 10 cars go round, and the bridge earns {income:.2f}")

bars = "".join(
    f'<g transform="translate(10 {30 * row + 10})"><text y="16">toll {toll:.2f}</text>'
    f'<rect x="80" width="{30 * cars}" height="22" fill="steelblue"/>'
    f'<text x="{86 + 30 * cars}" y="16">{cars} of 10 on the ring road</text></g>'
    for row, (toll, cars) in enumerate(moved.items())
)
svg = f'<svg xmlns="http://www.w3.org/2000/svg" width="600" height="200">{bars}</svg>'
Path("toll.svg").write_text(svg, encoding="utf-8")
