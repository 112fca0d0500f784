"""The money on hold that is shown beside a balance."""

from datetime import UTC, datetime
from typing import NamedTuple

from ledger_core import format_money
from ledger_core.units import US_PER_S


class HeldMoney(NamedTuple):
    """The money that an account has reserved in its open holds; false if there is none."""

    amount: int = 0
    """[base units]"""
    until_us: int = 0
    """When the last of them ends. [µs since 1970]"""

    def __bool__(self) -> bool:
        return self.amount > 0

    @property
    def until(self) -> str:
        """That time, for people."""
        return f"{datetime.fromtimestamp(self.until_us // US_PER_S, UTC):%Y-%m-%d %H:%M} UTC"

    def __str__(self) -> str:
        return f"{format_money(self.amount)} on hold until {self.until}"

    @property
    def addition(self) -> str:
        """The words that follow a balance; empty if nothing is on hold."""
        return f", plus {self}" if self else ""

    def on_card(self, balance: int) -> str:
        """Return what a card with this money has, if its balance is too low. [base units]"""
        free = f"only {format_money(balance)}" if balance else "nothing"
        return f"the card has {free} to spend, but {self}"
