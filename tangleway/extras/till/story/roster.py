"""Converts a story's tills to agents."""

from scenarios.story.document import Story
from scenarios.story.member_tables import (
    StorySeller,
)
from scenarios.story.programs import program_of
from scenarios.story.roster import Agent, seller_agent

TILL = program_of("tangleway.extras.till.__main__")


def till_agent(story: Story, table: StorySeller) -> Agent:
    return seller_agent(story, TILL, table)
