"""Converts a scenario's sensors and readers to agents."""

from scenarios.schema.demo_keys import demo_key
from scenarios.schema.document import Scenario
from scenarios.schema.member_tables import (
    ScenarioReader,
    ScenarioSeller,
)
from scenarios.schema.programs import program_of
from scenarios.schema.roster import Agent, new_agent, seller_agent
from tangleway.extras.channels import Channel

SENSOR = program_of("tangleway.extras.channels.scenario.sensor")
READER = program_of("tangleway.extras.channels.scenario.reader")


def sensor_agent(scenario: Scenario, table: ScenarioSeller) -> Agent:
    return seller_agent(scenario, SENSOR, table)


def reader_agent(scenario: Scenario, table: ScenarioReader) -> Agent:
    """Return a data subscriber, with the public name of the channel that its sensor publishes."""
    publisher = demo_key(scenario, table.channel).public_key
    channel = Channel(scenario.network.name, table.channel, publisher)
    return new_agent(scenario, READER, table, channel=channel.encode())
