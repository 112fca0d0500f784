"""Converts a scenario's tills to agents."""

from scenarios.schema.document import Scenario
from scenarios.schema.member_tables import (
    ScenarioSeller,
)
from scenarios.schema.programs import program_of
from scenarios.schema.roster import Agent, seller_agent

TILL = program_of("tangleway.extras.till.__main__")


def till_agent(scenario: Scenario, table: ScenarioSeller) -> Agent:
    return seller_agent(scenario, TILL, table)
