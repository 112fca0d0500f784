"""What an owner's sellers have earned, by their own reports. Strangers may use the same broker."""

from collections.abc import Collection, Sequence
from typing import Self

import msgspec

from tangleway.dashboard.model.agents import ShownAgent


class OwnSeller(msgspec.Struct, frozen=True, kw_only=True):
    """A seller whose settings the viewer was given."""

    name: str
    role: str = ""
    """Empty if the settings do not show it."""

    def is_shown_as(self, agent: ShownAgent) -> bool:
        """Return whether an agent is this seller. The model adds the role to a name in use."""
        has_name = agent.name in {self.name, f"{self.name} ({agent.role})"}
        return has_name and self.role in {"", agent.role}


class Owner(msgspec.Struct, frozen=True):
    """The person whose earnings are shown."""

    sellers: tuple[OwnSeller, ...]
    hidden_roles: frozenset[str] = frozenset()
    """The roles of which only the owner's agents are shown."""
    kiosks: tuple[str, ...] = ()
    """The names under which the owner's kiosks appear on the broker."""
    cars: tuple[str, ...] = ()
    """The names of the owner's real cars."""
    has_town: bool = False
    """Whether the owner has also named the whole town."""
    has_tariffs: bool = False
    """Whether one of the agents has prices, and so a journal with sales."""
    has_own_ledger: bool = False
    """Whether the ledger is that of a single site."""

    def sees(self, role: str, name: str) -> bool:
        """Return whether an agent on the broker belongs into the owner's view."""
        is_own = any(each.name == name and each.role in {"", role} for each in self.sellers)
        return is_own or name in self.kiosks or role not in self.hidden_roles

    def is_kiosk(self, key: str) -> bool:
        """Return whether an account is that of one of the owner's kiosks."""
        return f"card-{key[:16]}" in self.kiosks

    def has(self, agent: ShownAgent) -> bool:
        return any(each.is_shown_as(agent) for each in self.sellers)


class SiteSales(msgspec.Struct, frozen=True, kw_only=True):
    """Today's sales as a site reports them on its socket, which works without the broker."""

    name: str
    sales: int
    amount: int
    """Their sum, less today's refunds. [base units]"""
    at_us: int


class Earnings(msgspec.Struct, frozen=True, kw_only=True):
    """The sums of some sellers, in each one's own time zone."""

    sellers: tuple[str, ...] = ()
    """The names of the sellers."""
    sales_today: int = 0
    """Number of sales since midnight."""
    sold_today: int = 0
    """Earnings since midnight, before refunds. [base units]"""
    sold_week: int = 0
    """Earnings since Monday, before refunds. [base units]"""
    refunded_today: int = 0
    """Refunds since midnight, also for earlier sales. [base units]"""
    refunded_week: int = 0
    """Refunds since Monday. [base units]"""

    @classmethod
    def of(cls, sellers: Sequence[ShownAgent]) -> Self:
        """Return the sums that some sellers report."""
        return cls._sums(sellers, names=tuple(each.name for each in sellers))

    @classmethod
    def added(cls, parts: Collection["Earnings"]) -> Self:
        return cls._sums(parts, names=tuple(name for each in parts for name in each.sellers))

    @classmethod
    def _sums(cls, sellers: "Collection[ShownAgent | Earnings]", *, names: tuple[str, ...]) -> Self:
        return cls(
            sellers=names,
            sales_today=sum(each.sales_today for each in sellers),
            sold_today=sum(each.sold_today for each in sellers),
            sold_week=sum(each.sold_week for each in sellers),
            refunded_today=sum(each.refunded_today for each in sellers),
            refunded_week=sum(each.refunded_week for each in sellers),
        )
