"""The screen of agents, with their state and activity."""

from collections.abc import Callable, Iterator

from textual.app import ComposeResult

from tangleway.dashboard.drawing.agent_sums import AgentSum, earned_by, paid_by, sums_legend
from tangleway.dashboard.drawing.signs import ACTIVITIES, SOURCES
from tangleway.dashboard.drawing.spans import Span, Tone
from tangleway.dashboard.drawing.table import Column, SortedTable, amounts
from tangleway.dashboard.drawing.words import age
from tangleway.dashboard.model import Model, ShownAgent, SourceState, activity_of, tokens
from tangleway.dashboard.screens.pane import Pane
from tangleway.dashboard.widgets.live_table import LiveTable
from tangleway.dashboard.widgets.painted import Painted

SUMS_FROM_COLUMNS = 103
"""A narrower terminal has no room for the column `earned`."""


class AgentsPane(Pane):
    """All agents, one in each row."""

    NAME = "agents"

    def compose(self) -> ComposeResult:
        """Create the widgets."""
        columns = (
            Column[ShownAgent](
                name="agent",
                width=16,
                text=lambda agent: agent.label,
                export_text=lambda agent: agent.name,
            ),
            Column[ShownAgent](name="role", width=9, text=_role_text, rank=4),
            Column[ShownAgent](
                name="state", width=9, text=self._state_text, tone=self._state_tone, rank=1
            ),
            Column[ShownAgent](
                name="does",
                width=25,
                text=lambda agent: self._activity_text(agent),
                export_text=self._activity_text,
                tone=_activity_tone,
                rank=2,
                grows=True,
            ),
            *_number_columns(),
            *self._money_columns(),
            Column[ShownAgent](
                name="seen",
                width=5,
                text=self._age_text,
                key=lambda agent: -agent.heard_us,
                right=True,
                rank=1,
            ),
            Column[ShownAgent](name="position", width=13, text=_position_text, right=True, rank=8),
        )
        table = SortedTable[ShownAgent](
            columns, lambda agent: agent.name, sort="agent", signs=self.signs
        )
        yield LiveTable(
            table, lambda: self.model.agents.values(), id="agent-table", source="broker"
        )
        yield Painted(id="agent-legend")

    def update_content(self) -> None:
        """Update the table, and the line that explains its sums."""
        legend = self.query_one(Painted)
        text = sums_legend(self.model)
        legend.display = bool(text) and self.dashboard.size.width >= SUMS_FROM_COLUMNS
        legend.show([(Span(text, Tone.DIM),)])
        super().update_content()

    def _money_columns(self) -> Iterator[Column[ShownAgent]]:
        yield Column[ShownAgent](
            name="balance",
            width=8,
            text=lambda agent: "?" if agent.balance is None else tokens(agent.balance),
            key=lambda agent: agent.balance or 0,
            tone=lambda agent: Tone.PLAIN if agent.is_balance_current else Tone.DIM,
            right=True,
            rank=2,
            is_exported=False,
        )
        yield self._sum_column("paid", paid_by, rank=7)
        yield self._sum_column("earned", earned_by, rank=6)

    def _sum_column(
        self, name: str, sum_of: Callable[[Model, ShownAgent], AgentSum], *, rank: int
    ) -> Column[ShownAgent]:
        return Column(
            name=name,
            width=8,
            text=lambda agent: sum_of(self.model, agent).cell,
            export_text=lambda agent: sum_of(self.model, agent).exported,
            key=lambda agent: sum_of(self.model, agent).amount,
            right=True,
            rank=rank,
        )

    def _state_text(self, agent: ShownAgent) -> str:
        """Return an agent's status."""
        state = agent.state(self.model.now_us)
        return f"{self.signs.of(SOURCES[state])} {state}"

    def _state_tone(self, agent: ShownAgent) -> Tone:
        """Return the tone, and so the colour, of an agent's status."""
        return SOURCES[agent.state(self.model.now_us)].tone

    def _activity_text(self, agent: ShownAgent) -> str:
        activity = activity_of(agent)
        return f"{self.signs.of(ACTIVITIES[activity.name])} {activity.text}"

    def _age_text(self, agent: ShownAgent) -> str:
        """Return the time since an agent's last message."""
        if agent.state(self.model.now_us) is SourceState.WAIT:
            return "-"
        return age(agent.age_s(self.model.now_us))


def _role_text(agent: ShownAgent) -> str:
    """Return an agent's role as text."""
    return agent.role.replace("_", " ")


def _activity_tone(agent: ShownAgent) -> Tone:
    """Return the tone, and so the colour, of an agent's activity."""
    return ACTIVITIES[activity_of(agent).name].tone


def _number_columns() -> tuple[Column[ShownAgent], ...]:
    """Return the columns with numbers."""
    return (
        Column[ShownAgent](
            name="soc%",
            head="battery",
            width=8,
            text=_charge_text,
            key=lambda agent: agent.charge_percent or -1.0,
            right=True,
            rank=3,
        ),
        amounts("kW", lambda agent: agent.power_w / 1000, text="{:.1f}".format, width=6, rank=5),
    )


def _charge_text(agent: ShownAgent) -> str:
    """Return a vehicle's state of charge."""
    return "-" if agent.charge_percent is None else f"{agent.charge_percent:.0f} %"


def _position_text(agent: ShownAgent) -> str:
    """Return an agent's position in kilometres."""
    if agent.position_m is None:
        return "-"
    east_m, north_m = agent.position_m
    return f"{east_m / 1000:.2f},{north_m / 1000:.2f}"
