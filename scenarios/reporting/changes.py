"""The changes that were made to a running town, as plain values and as sentences."""

from collections.abc import Iterable, Iterator

import msgspec

from ledger_core import currency_in_use
from scenarios.schema.change_table import ChangeTable
from scenarios.schema.document import Scenario
from tangleway.basics.quantity_text import exact_duration, kw_text


class MadeChange(msgspec.Struct, frozen=True, kw_only=True):
    """A change of one seller, car, validator or the node."""

    kind: str
    """`set`, `add` or `fail`."""
    name: str
    story_s: float
    """Its time, from the scenario's first midnight. [simulated s]"""
    price: int | None = None
    limit_w: int | None = None
    closed: bool | None = None
    for_s: float | None = None

    @property
    def sentence(self) -> str:
        """The change in words, such as `mill asks 0.60 €`."""
        if self.kind == "add":
            return f"{self.name} joins the town"
        if self.kind == "fail":
            return f"{self.name} fails for {exact_duration(self.for_s or 0)}"
        parts = []
        if self.price is not None:
            parts.append(f"asks {currency_in_use().format_price(self.price)}")
        if self.limit_w is not None:
            parts.append(f"may draw {kw_text(self.limit_w)} kW")
        if self.closed is not None:
            parts.append("closes" if self.closed else "opens")
        return f"{self.name} {' and '.join(parts)}"


def change_sentence(change: ChangeTable, scenario: Scenario) -> str:
    """Return a change in words, with one sentence for all the cars that it adds."""
    if change.add is not None and change.add.count > 1:
        return f"{change.add.count} cars join the town"
    return next(made_changes([change], scenario)).sentence


def changed_name(change: ChangeTable) -> str:
    """Return the name of what a change concerns."""
    return (change.set or change.fail or "") if change.add is None else change.add.name


def made_changes(changes: Iterable[ChangeTable], scenario: Scenario) -> Iterator[MadeChange]:
    """Yield the changes of a scenario, with one for each added car."""
    for change in changes:
        story_s = scenario.begins_s + change.at_s
        if change.add is not None:
            yield from (MadeChange(kind="add", name=it, story_s=story_s) for it in change.add.names)
            continue
        yield MadeChange(
            kind="fail" if change.set is None else "set",
            name=change.set or change.fail or "",
            story_s=story_s,
            price=change.price,
            limit_w=change.limit_w,
            closed=change.closed,
            for_s=change.for_s,
        )
