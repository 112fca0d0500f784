"""Converts a story's sensors and readers to agents."""

from scenarios.story.demo_keys import demo_key
from scenarios.story.document import Story
from scenarios.story.member_tables import (
    StoryReader,
    StorySeller,
)
from scenarios.story.programs import program_of
from scenarios.story.roster import Agent, new_agent, seller_agent
from tangleway.extras.channels import Channel

SENSOR = program_of("tangleway.extras.channels.story.sensor")
READER = program_of("tangleway.extras.channels.story.reader")


def sensor_agent(story: Story, table: StorySeller) -> Agent:
    return seller_agent(story, SENSOR, table)


def reader_agent(story: Story, table: StoryReader) -> Agent:
    """Return a data subscriber, with the public name of the channel that its sensor publishes."""
    publisher = demo_key(story, table.channel).public_key
    channel = Channel(story.network.name, table.channel, publisher)
    return new_agent(story, READER, table, channel=channel.encode())
