"""Checks that a change fits its scenario and the changes that it has so far."""

from collections import Counter
from collections.abc import Iterator

from ledger_core import InputError, format_money
from ledger_core.units import S_PER_HOUR
from scenarios.errors import ScenarioError
from scenarios.schema.behaviours import HONEST
from scenarios.schema.change_table import ChangeTable
from scenarios.schema.defaults import MEMBER_TABLES
from scenarios.schema.document import AGENTS_MAX, Scenario
from scenarios.schema.finding import suggestion
from scenarios.schema.member_tables import Buyer, Member, VehicleTable
from scenarios.schema.node_names import NODE
from scenarios.schema.roster import added_agents, bare_settings, changeable_sellers, named_seller
from tangleway.basics.quantity_text import exact_duration
from tangleway.runtime.seller_changes import SellerChange, check_change

NAMES_LISTED_MAX = 50
"""The most names that an error lists."""

CAR_TIMES = ("starts_s", "depart_s", "by_s", "leaves_s")
"""The keys of a vehicle and its steps that name a moment."""


def check_fits(change: ChangeTable, scenario: Scenario, *, names_taken: frozenset[str]) -> None:
    """Check the time and the target of a change.

    Args:
        names_taken: The names that no agent may have.

    Raises:
        ScenarioError: There is a mistake; the message begins with a key of the change.
    """
    if scenario.lasts_s is not None and change.at_s >= scenario.lasts_s:
        raise ScenarioError(
            f"at_s: the scenario ends after {exact_duration(scenario.lasts_s)}: choose an earlier"
            " time, or raise lasts_s"
        )
    if change.set is not None:
        _check_seller(change, change.set, scenario)
    elif change.add is not None:
        _check_cars(change.add, scenario, at_s=change.at_s)
        _check_names(change.add, scenario, names_taken)
        _check_funds(change.add, scenario)
    else:
        _check_failure(change, scenario)


def check_processes_of_changes(scenario: Scenario) -> None:
    """Check that a run with real processes can make a scenario's changes.

    Raises:
        ScenarioError: A failure would stop other agents too, or a new process has a taken name.
    """
    tables = [table for kind in MEMBER_TABLES for table in getattr(scenario, kind)]
    shared = Counter(table.process for table in tables if table.process)
    for number, change in enumerate(scenario.change):
        key = f"change[{number}]"
        if change.add is not None and (taken := shared.keys() & change.add.names):
            raise ScenarioError(
                f"{key}.add.name: a process has the name {min(taken)!r}: choose another one"
            )
        if change.fail is not None and any(fault.operator for fault in scenario.fault):
            raise ScenarioError(
                f"{key}.fail: a scenario with fault.operator allows no other failure: delete one"
            )
        for table in tables:
            if table.name == change.fail and shared[table.process] > 1:
                raise ScenarioError(
                    f"{key}.fail: {table.name} shares the process {table.process!r}, so others"
                    " would fail too: delete the key process from its table, or use tangleway"
                    " simulate SCENARIO"
                )


def seller_change(change: ChangeTable) -> SellerChange:
    """Return the new values of a change that has the key `set`."""
    return SellerChange(price=change.price, limit_w=change.limit_w, closed=change.closed)


def _check_seller(change: ChangeTable, name: str, scenario: Scenario) -> None:
    names = [table.name for table in changeable_sellers(scenario)]
    if name not in names:
        raise ScenarioError(f"set: there is no seller {name!r}{_allowed(name, names)}")
    try:
        check_change(bare_settings(scenario, named_seller(scenario, name)), seller_change(change))
    except InputError as error:
        raise ScenarioError(str(error)) from error


def _check_failure(change: ChangeTable, scenario: Scenario) -> None:
    name = change.fail or ""
    sellers = (*changeable_sellers(scenario), *scenario.till, *scenario.sensor, *scenario.feeder)
    names = [NODE, *(table.name for table in sellers), *(each.name for each in scenario.validator)]
    if name not in names:
        raise ScenarioError(
            f"fail: there is no seller or validator {name!r}{_allowed(name, names)}"
        )
    ends_s = change.at_s + (change.for_s or 0)
    for other in scenario.change:
        other_ends_s = other.at_s + (other.for_s or 0)
        if other.fail == name and other.at_s <= ends_s and change.at_s <= other_ends_s:
            raise ScenarioError(
                f"fail: {name} is already offline from {_clock_text(scenario, other.at_s)} until"
                f" {_clock_text(scenario, other_ends_s)}: let its failures follow each other"
            )


def _check_cars(table: VehicleTable, scenario: Scenario, *, at_s: float) -> None:
    if table.behaviour != HONEST or table.wish is not None:
        key = "behaviour" if table.wish is None else "wish"
        raise ScenarioError(
            f"add.{key}: only honest cars with an itinerary can join: list this one in vehicle"
        )
    parts = {"add": table} | {f"add.itinerary[{n}]": step for n, step in enumerate(table.steps)}
    for path, part in parts.items():
        for key in CAR_TIMES:
            if 0 < (getattr(part, key, None) or 0) < at_s:
                raise ScenarioError(
                    f"{path}.{key}: times count from the scenario's beginning, and this one is"
                    f" before the change at {_clock_text(scenario, at_s)}: write a time of day"
                )
    try:
        bare_settings(scenario, next(added_agents(scenario, table, at_s=at_s)))
    except ScenarioError as error:
        raise ScenarioError(f"add: {error}") from error


def _check_names(table: VehicleTable, scenario: Scenario, names_taken: frozenset[str]) -> None:
    agents = [name for each in _members(scenario) for name in _names_of(each)]
    taken = names_taken.union(agents, (each.name for each in scenario.validator))
    if name := next((each for each in table.names if each in taken), None):
        raise ScenarioError(f"add.name: the name {name!r} is taken: choose another one")
    if len(agents) + table.count > AGENTS_MAX:
        raise ScenarioError(f"add.count: a town has at most {AGENTS_MAX} agents: add fewer cars")


def _check_funds(table: VehicleTable, scenario: Scenario) -> None:
    granted = sum(each.funds * len(_names_of(each)) for each in _members(scenario))
    left = scenario.network.supply - granted
    if table.funds * table.count > left:
        raise ScenarioError(
            f"add.funds: only {format_money(left)} of the supply are left: give the cars smaller"
            " funds, or raise network.supply"
        )


def _members(scenario: Scenario) -> Iterator[Member]:
    for kind in MEMBER_TABLES:
        yield from getattr(scenario, kind)
    yield from (change.add for change in scenario.change if change.add is not None)


def _names_of(table: Member) -> list[str]:
    return table.names if isinstance(table, Buyer) else [table.name]


def _allowed(name: str, names: list[str]) -> str:
    listed = f"; allowed: {', '.join(names)}" if 0 < len(names) <= NAMES_LISTED_MAX else ""
    return listed + suggestion(name, names)


def _clock_text(scenario: Scenario, at_s: float) -> str:
    hours, rest_s = divmod(int(scenario.begins_s + at_s), S_PER_HOUR)
    return f"{hours % 24:02}:{rest_s // 60:02}"
