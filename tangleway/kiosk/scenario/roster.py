"""Converts a scenario's kiosk and visitors to agents, and connects the kiosk to the run."""

from pathlib import Path
from urllib.parse import urlsplit

from scenarios.run.cast import Cast
from scenarios.schema.document import Scenario
from scenarios.schema.member_tables import (
    ScenarioKiosk,
    VisitorsTable,
)
from scenarios.schema.programs import AgentProgram, program_of
from scenarios.schema.roster import Agent, new_agent
from tangleway.buying import PrepaidCard, write_card
from tangleway.kiosk.desk import desk_socket
from tangleway.kiosk.settings import KioskSettings

KIOSK = AgentProgram("kiosk", "tangleway", KioskSettings, verbs=("kiosk", "run"))
VISITORS = program_of("tangleway.kiosk.scenario.run_visitors")

CARD_FILE = "card.toml"


def kiosk_agent(scenario: Scenario, table: ScenarioKiosk) -> Agent:
    return new_agent(scenario, KIOSK, table)


def visitors_agent(scenario: Scenario, table: VisitorsTable) -> Agent:
    return new_agent(scenario, VISITORS, table)


class CastKiosk:
    """The kiosk of a run: its settings, the socket of its desk, and its card."""

    def __init__(self, cast: Cast) -> None:
        self._cast = cast
        [self.agent] = (agent for agent in cast.agents if agent.kind == KIOSK)
        folder = cast.folder / self.agent.name
        self.settings = KioskSettings(
            card=str(folder / CARD_FILE),
            address=cast.addresses.page,
            listen=urlsplit(cast.addresses.page).netloc,
            data=str(folder),
            **self.agent.own,
        )
        self.desk = str(desk_socket(self.settings))

    def write_card(self) -> None:
        """Write the access to the kiosk's account, in the format of a prepaid card."""
        cast = self._cast
        card = PrepaidCard(
            network=cast.scenario.network.name,
            currency=cast.scenario.network.currency,
            node=cast.addresses.ledger,
            node_key=cast.node_key.hex(),
            broker=cast.addresses.broker,
            policy=cast.policy_file.read_text("utf-8"),
            key=cast.key(self.agent).seed.hex(),
        )
        write_card(Path(self.settings.card), card)
