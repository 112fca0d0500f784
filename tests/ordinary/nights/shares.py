"""When real cars arrive, how long they stay and how much they charge, in sessions per thousand.

Derived from the 5,256 completed sessions of at least 1 kWh at private outlets in: Å. L. Sørensen,
K. B. Lindberg, I. Sartori, I. Andresen, "Residential electric vehicle charging datasets from
apartment buildings", Data in Brief 36 (2021) 107105, CC BY 4.0.

Values beyond the outer edges count in the nearest class. So the 8 % of sessions that last longer
than a day end within 30 hours here.
"""

ARRIVAL_EDGES_H = (7, 12, 15, 18, 21, 24, 31)
DURATION_EDGES_H = (0.5, 2, 4, 8, 12, 16, 24, 30)
ENERGY_EDGES_KWH = (1, 5, 10, 20, 30, 60)

DURATIONS_BY_ARRIVAL = (
    (14, 14, 15, 4, 1, 3, 7),
    (25, 24, 17, 2, 0, 31, 18),
    (79, 54, 23, 1, 85, 82, 33),
    (32, 19, 6, 69, 87, 46, 19),
    (6, 1, 8, 95, 28, 14, 6),
    (1, 1, 7, 14, 7, 2, 1),
)

ENERGIES_BY_DURATION = (
    (107, 42, 7, 0, 0),
    (25, 58, 25, 5, 0),
    (12, 24, 31, 4, 3),
    (31, 56, 67, 17, 14),
    (25, 61, 84, 19, 19),
    (29, 65, 50, 19, 15),
    (16, 29, 28, 7, 4),
)


def drawn_session(dice):
    """Return the hours of a car's arrival and departure, and its energy in kWh."""
    row, comes = _draw(dice, ARRIVAL_EDGES_H, [sum(each) for each in DURATIONS_BY_ARRIVAL])
    row, hours = _draw(dice, DURATION_EDGES_H, DURATIONS_BY_ARRIVAL[row])
    _, kwh = _draw(dice, ENERGY_EDGES_KWH, ENERGIES_BY_DURATION[row])
    return comes, comes + hours, round(kwh, 1)


def _draw(dice, edges, shares):
    """Return the index of a class, and a value within it."""
    (index,) = dice.choices(range(len(shares)), shares)
    return index, dice.uniform(edges[index], edges[index + 1])
