"""Converts a story's feeders, their meter and their control room to agents."""

import msgspec

from scenarios.story.demo_keys import demo_key
from scenarios.story.document import Story
from scenarios.story.member_tables import (
    ControlRoomTable,
    FeederTable,
    StationTable,
)
from scenarios.story.programs import program_of
from scenarios.story.roster import Agent, new_agent
from tangleway.extras.grid import FeederSite
from tangleway.extras.grid.story.substation import grid_topic

FEEDER = program_of("tangleway.extras.grid.__main__")
STATION = program_of("tangleway.extras.grid.story.substation")
CONTROL_ROOM = program_of("tangleway.extras.grid.story.control_room")


def feeder_agent(story: Story, table: FeederTable) -> Agent:
    """Return a feeder's agent, with the topics of its meter and control room.

    It knows the keys of the sites that it supplies.
    """
    sites = {
        name: FeederSite(key=demo_key(story, name).public_key.hex(), minimum_w=minimum_w)
        for name, minimum_w in table.sites.items()
    }
    measured = {"others_topic": "others", "load_topic": "load"} if story.station else {}
    if story.control_room:
        measured["limit_topic"] = "limit"

    topics = {key: grid_topic(story.network.name, topic) for key, topic in measured.items()}
    positions = {place.name: place.position_m for place in story.place}
    position_m = positions.get(table.place)

    return new_agent(story, FEEDER, table, position_m=position_m, sites=sites, **topics)


def station_agent(story: Story, table: StationTable) -> Agent:
    """Return the agent that measures the load of all feeders and of the sites on them."""
    sites = tuple(name for feeder in story.feeder for name in feeder.sites)
    return new_agent(story, STATION, table, sites=sites)


def control_room_agent(story: Story, table: ControlRoomTable) -> Agent:
    """Return the control room that sets the feeders' limits, each at a time of day."""
    begins_s = story.begins_s
    later = (msgspec.structs.replace(order, at_s=order.at_s + begins_s) for order in table.orders)
    return new_agent(story, CONTROL_ROOM, table, orders=tuple(later))
