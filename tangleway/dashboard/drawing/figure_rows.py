"""The figures of each seller and of the whole town, as rows with their history."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import fmean
from typing import NamedTuple, TypeVar

from msgspec.structs import replace

from tangleway.dashboard.model import Model, ShownAgent, price
from tangleway.dashboard.model.amounts import money_unit
from tangleway.dashboard.model.figures import QUARTER_S, DayClock, QuarterFigures, present_figures
from tangleway.negotiation import SELLERS

CHARGER = "charger"
CAR_PARK = "car_park"
FEEDER = "feeder"

ALL = "all sellers"
GRID = "shared limit"

_Number = TypeVar("_Number", int, float)


class FigureRow(NamedTuple):
    """A seller, or the sum of several."""

    name: str
    rank: int
    """Sums come first, and then the sellers by their kind."""
    role: str
    """The role of the sellers whose price it has."""
    state: str
    """`offline`, `closed`, or empty."""
    places: int
    now: QuarterFigures
    quarters: Mapping[int, QuarterFigures]
    pending: int
    """The cost of the open sales so far, which is not revenue yet. [base units]"""


def price_unit(role: str) -> str:
    """Return what the price of a seller with this role is for."""
    noun = SELLERS[role].noun if role in SELLERS else "item"
    return {CHARGER: "kWh", CAR_PARK: "hour"}.get(role, noun)


def price_text(amount: int | None, role: str, *, has_currency: bool = False) -> str:
    """Return a price with what it is for, such as `0.34/kWh`; `?` if it is unknown."""
    if amount is None:
        return "?"
    currency = f" {money_unit()}".rstrip() if has_currency else ""
    return f"{price(amount)}{currency}/{price_unit(role)}"


def figure_rows(model: Model) -> list[FigureRow]:
    """Return the whole town, the sites under a shared limit, and each seller."""
    pending = Counter[str]()
    for session in model.under_way():
        pending[session.seller] += session.cost
    sellers = [
        _seller_row(model, agent, pending=pending[agent.name])
        for agent in model.agents.values()
        if "seller" in agent.news or agent.name in model.figures.sellers
    ]
    if not sellers:
        return []
    figures = model.figures
    parts = [each for each in sellers if each.role != FEEDER]  # It carries the sites' load again.
    members = [each for each in parts if each.name in figures.grid_sites]
    if not members or not figures.grid_limits_w:
        return [_sum_row(ALL, 0, parts), *sellers]

    grid = _sum_row(GRID, 1, members)
    run = model.run
    now_s = DayClock.of(run, now_us=model.now_us).time_s(run.story_at_us)
    times_s = [(now_s, grid.now), *((QUARTER_S * at, it) for at, it in grid.quarters.items())]
    for time_s, each in times_s:
        limit_w = figures.grid_limit_w(time_s)
        each.limit_w = limit_w if each.limit_w is None else min(limit_w, each.limit_w)

    town = _sum_row(ALL, 0, parts)
    others = [each for each in parts if each.name not in figures.grid_sites]
    town.now.limit_w = _sum(each.now.limit_w for each in (grid, *others))
    for at, each in town.quarters.items():
        rows = (it for it in (grid, *others) if at in it.quarters)
        each.limit_w = _sum(it.quarters[at].limit_w for it in rows)
    return [town, grid, *sellers]


def _seller_row(model: Model, agent: ShownAgent, *, pending: int) -> FigureRow:
    now = present_figures(agent, model.run)
    state = "closed" if agent.is_closed else ""
    if model.is_away(agent):
        state = "offline"
        now = QuarterFigures(revenue=now.revenue)
    roles = [*SELLERS, agent.role]
    quarters = model.figures.sellers.get(agent.name, {})
    rank = 2 + roles.index(agent.role)
    return FigureRow(agent.name, rank, agent.role, state, agent.places, now, quarters, pending)


def _sum_row(name: str, rank: int, parts: Sequence[FigureRow]) -> FigureRow:
    """Add up sellers. The price is the mean of one kind of them, because the units differ."""
    role = min(parts, key=lambda each: each.rank).role if parts else ""
    numbers = sorted({number for each in parts for number in each.quarters})
    histories = zip(*(_history(each, numbers) for each in parts), strict=True)
    is_priced = [each.role == role for each in parts]
    quarters = {at: _added(it, is_priced) for at, it in zip(numbers, histories, strict=True)}
    now = _added([each.now for each in parts], is_priced)
    places = sum(each.places for each in parts)
    return FigureRow(name, rank, role, "", places, now, quarters, sum(it.pending for it in parts))


def _history(row: FigureRow, numbers: Iterable[int]) -> Iterator[QuarterFigures]:
    """Yield a seller's quarter hours. It keeps its revenue while it is offline."""
    revenue = None
    for number in numbers:
        quarter = row.quarters.get(number) or QuarterFigures()
        if quarter.revenue is None and revenue is not None:
            quarter = replace(quarter, revenue=revenue)
        revenue = quarter.revenue
        yield quarter


def _added(parts: Sequence[QuarterFigures], is_priced: Sequence[bool]) -> QuarterFigures:
    """Return the sums, and the mean price in whole cents."""
    priced = (each.price for each, counts in zip(parts, is_priced, strict=True) if counts)
    prices = [each for each in priced if each is not None]
    return QuarterFigures(
        power_w=_sum([each.power_w for each in parts]),
        limit_w=_sum([each.limit_w for each in parts]),
        price=round(round(fmean(prices), -4)) if prices else None,
        taken=_sum([each.taken for each in parts]),
        queue=_sum([each.queue for each in parts]),
        revenue=_sum([each.revenue for each in parts]),
    )


def _sum(values: Iterable[_Number | None]) -> _Number | None:
    known = [each for each in values if each is not None]
    return sum(known) if known else None
