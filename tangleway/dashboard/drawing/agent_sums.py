"""The amounts that an agent has paid and earned, for the dashboard's table of agents.

A scenario's run publishes complete totals. In a real network, the dashboard may know only the
payments that it has seen, so such an amount is marked as a lower bound.
"""

from typing import NamedTuple

from tangleway.dashboard.drawing.bar import seen_since
from tangleway.dashboard.model import Model, ShownAgent, tokens

AT_LEAST = "+"
"""Follows an amount that may be higher."""


class AgentSum(NamedTuple):
    """An amount of money; only a lower bound unless it is complete."""

    amount: int
    """[base units]"""
    is_complete: bool

    @property
    def exported(self) -> str:
        return tokens(self.amount) if self.amount else "-"

    @property
    def cell(self) -> str:
        """The amount in a table. An unknown one is a question mark, and nothing is a dash."""
        if self.is_complete:
            return self.exported
        return f"{tokens(self.amount)}{AT_LEAST}" if self.amount else "?"


def paid_by(model: Model, agent: ShownAgent) -> AgentSum:
    """Return what an agent has paid. Outside a run, nobody publishes that."""
    return AgentSum(agent.paid, is_complete=model.run.totals is not None)


def earned_by(model: Model, agent: ShownAgent) -> AgentSum:
    """Return what an agent has earned: in the whole run, or else today."""
    if model.run.totals is not None:
        return AgentSum(agent.earned, is_complete=True)
    is_booked = agent.topic_name in model.booked_earnings
    if is_booked or (agent.sold is not None and not model.run.began_us):
        is_complete = is_booked or agent.reports_sales(model.now_us)
        return AgentSum(model.earnings_of(agent).sold_today, is_complete=is_complete)
    return AgentSum(agent.earned, is_complete=False)


def sums_legend(model: Model) -> str:
    """Return what the columns of money count; empty in a run, whose totals are complete."""
    if model.run.totals is not None:
        return ""
    today = "" if model.run.began_us else "earned: today, before refunds   "
    return f" {today}{AT_LEAST} only payments {seen_since(model)}   ? unknown"
