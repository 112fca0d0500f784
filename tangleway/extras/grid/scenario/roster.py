"""Converts a scenario's feeders, their meter and their control room to agents."""

import msgspec

from scenarios.schema.actor_settings import LimitOrder
from scenarios.schema.demo_keys import demo_key
from scenarios.schema.document import Scenario
from scenarios.schema.member_tables import (
    ControlRoomTable,
    FeederTable,
    StationTable,
)
from scenarios.schema.programs import program_of
from scenarios.schema.roster import Agent, new_agent
from tangleway.extras.grid import FeederSite
from tangleway.extras.grid.scenario.substation import grid_topic

FEEDER = program_of("tangleway.extras.grid.__main__")
STATION = program_of("tangleway.extras.grid.scenario.substation")
CONTROL_ROOM = program_of("tangleway.extras.grid.scenario.control_room")


def feeder_agent(scenario: Scenario, table: FeederTable) -> Agent:
    """Return a feeder's agent, with the topics of its meter and control room.

    It knows the keys of the sites that it supplies.
    """
    sites = {
        name: FeederSite(key=demo_key(scenario, name).public_key.hex(), minimum_w=minimum_w)
        for name, minimum_w in table.sites.items()
    }
    measured = {"others_topic": "others", "load_topic": "load"} if scenario.station else {}
    if scenario.control_room:
        measured["limit_topic"] = "limit"

    topics = {key: grid_topic(scenario.network.name, topic) for key, topic in measured.items()}
    positions = {place.name: place.position_m for place in scenario.place}
    position_m = positions.get(table.place)

    return new_agent(scenario, FEEDER, table, position_m=position_m, sites=sites, **topics)


def station_agent(scenario: Scenario, table: StationTable) -> Agent:
    """Return the agent that measures the load of all feeders and of the sites on them."""
    sites = tuple(name for feeder in scenario.feeder for name in feeder.sites)
    return new_agent(scenario, STATION, table, sites=sites)


def control_room_agent(scenario: Scenario, table: ControlRoomTable) -> Agent:
    """Return the control room that sets the feeders' limits, each at a time of day."""
    begins_s = scenario.begins_s
    later = (msgspec.structs.replace(order, at_s=order.at_s + begins_s) for order in table.orders)
    orders = tuple(later)
    if orders[0].at_s > begins_s:  # Feeders take a control room that sends nothing for failed.
        feeders = map(msgspec.structs.asdict, scenario.feeder)
        limits_w = (
            it["limit_w"] if it["failsafe_w"] is None else it["failsafe_w"] for it in feeders
        )
        orders = (LimitOrder(at_s=0, limit_w=max(limits_w, default=0)), *orders)
    return new_agent(scenario, CONTROL_ROOM, table, orders=orders)
