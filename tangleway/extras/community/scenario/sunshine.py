"""The chart of a street's surplus and of the cars that wait for it.

The *surplus* is what the homes' solar roofs produce beyond the use of all homes together.
"""

from ledger_core.units import US_PER_S
from scenarios.reporting.figures import Figure, chart_over_time, seconds
from scenarios.reporting.picture import Picture
from scenarios.schema.actor_settings import StreetTable
from tangleway.extras.community.months import QUARTER_S
from tangleway.extras.community.scenario.checks import quarter_energies_wh
from tangleway.extras.community.scenario.street import net_use_wh

KW_PER_WH = 4 / 1000
"""The average power of a quarter hour with one Wh. [kW]"""


def surplus_wh(street: StreetTable, seed: int) -> list[int]:
    """Return the surplus in each quarter hour of the day."""
    return [max(0, -int(each)) for each in net_use_wh(street, seed).sum(axis=0)]


def sun_figure(picture: Picture) -> Figure:
    flows = ((p.from_us, p.until_us, p.energy_wh) for s in picture.sessions for p in s.pieces)
    cars_wh = quarter_energies_wh(flows, story_us=picture.story_us, speed=picture.speed).tolist()
    middles_us = (
        picture.story_us + (quarter + 0.5) * QUARTER_S / picture.speed * US_PER_S
        for quarter in range(len(cars_wh))
    )
    shown = {
        at: us for at, us in enumerate(middles_us) if picture.from_us <= us <= picture.until_us
    }

    highest_kw = max(*picture.surplus_wh, *cars_wh, 1) * KW_PER_WH
    chart = chart_over_time("Surplus and cars", picture, highest_kw * 1.05)
    # A look is only the style of a line: the surplus borrows that of tolls.
    for look, energies_wh in (("toll", picture.surplus_wh), ("charge", cars_wh)):
        places = [(seconds(picture, us), energies_wh[at] * KW_PER_WH) for at, us in shown.items()]
        chart.line(places, look=look)

    solar_wh = sum(map(min, cars_wh, picture.surplus_wh))
    return Figure(
        "The street's surplus, and the cars [kW]",
        f"Cars in a hurry charge at once, the others wait for the sun: {solar_wh / 1000:,.1f} of"
        f" their {sum(cars_wh) / 1000:,.1f} kWh came from the neighbours' roofs. The lines show the"
        " average of each quarter hour.",
        chart.svg(),
        (("toll", "surplus of the homes"), ("charge", "cars")),
    )
