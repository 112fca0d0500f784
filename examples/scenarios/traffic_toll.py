"""A toll follows the traffic. In the rush, drivers to whom time is worth less go round it."""

import tangleway as tw


def toll(request):
    """Ask 0.20, and 0.10 more for each car that has crossed in the last ten minutes."""
    return tw.priced(flat=0.20 + 0.10 * len(request.sales(600)))


def driver(number):
    """Return a driver who values an hour at 5 to 24. Twenty leave a minute apart, four later."""
    hour_value = 5 + number * 7 % 20
    return {
        "place": "west",
        "policy": lambda offer, _: offer.price / 1e6 + hour_value * offer.duration_s / 3_600,
        "starts_s": 60 * number if number < 20 else 900 * (number - 18),
        "itinerary": [{"step": "drive", "to": "east"}],
    }


places = {"west": [0, 0], "ring": [2_500, 4_330], "east": [5_000, 0]}
town = {
    "begins_at": "08:00",
    "place": [{"name": name, "position_m": at} for name, at in places.items()],
    "road": [{"ends": ends} for ends in (["west", "east"], ["west", "ring"], ["ring", "east"])],
    "toll_gate": [
        {"road": ["west", "east"], "at_m": 200, "price": "0.20", "pricing": {"hook": toll}}
    ],
    "vehicle": [driver(number) for number in range(24)],
}
run = tw.simulate(town)
for step in sorted(run.steps, key=lambda step: step["start_h"]):
    choice = f"pays {step['paid']:.2f}" if step["paid"] else "takes the ring road"
    print(f"minute {60 * (step['start_h'] - 8):2.0f}: {step['vehicle']} {choice}")
