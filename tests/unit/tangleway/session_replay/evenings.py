"""Charges of a street's evenings, to be replayed."""

import random

from tangleway.table_readers import EnergyPrices, PastSession, PastSessions

DAY_S = 86_400
BEGIN_S = 20_000 * DAY_S
LIMIT_W = 40_000


def street(seed: int, *, cars: int = 40, days: int = 3) -> tuple[PastSessions, EnergyPrices]:
    """Return evenings at which cars come home, and prices that are low at night and at noon."""
    chance = random.Random(seed)
    sessions = []
    for day in range(days):
        for car in range(cars):
            start_s = BEGIN_S + day * DAY_S + round(chance.gauss(18, 2) * 3600)
            end_s = start_s + round(chance.uniform(6, 15) * 3600)
            energy_wh = min(chance.uniform(2, 18) * 1000, 10_000 * (end_s - start_s) / 3600)
            sessions.append(PastSession(start_s, end_s, energy_wh, f"{car}"))
    sessions.sort(key=lambda each: each.start_s)
    times_s = tuple(range(BEGIN_S - DAY_S, BEGIN_S + (days + 2) * DAY_S, 3600))
    per_kwh = tuple(
        0.1 + 0.05 * ((at // 3600 % 24 - 3) % 12 - 6) / 6 * chance.random() for at in times_s
    )
    prices = EnergyPrices(times_s=times_s, per_kwh=per_kwh, currency="EUR", is_zoned=False)
    past = PastSessions(sessions=tuple(sessions), columns={}, is_zoned=False)
    return past, prices
