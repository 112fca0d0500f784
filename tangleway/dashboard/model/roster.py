"""Everybody who should be there, as rows for the screen of alerts and for `status`."""

from collections.abc import Iterator

import msgspec

from tangleway.alerts.alert import Alert, AlertCode
from tangleway.basics.quantity_text import kw_text
from tangleway.dashboard.model.agents import ShownAgent
from tangleway.dashboard.model.amounts import count
from tangleway.dashboard.model.model import BROKER, LEDGER, Model
from tangleway.dashboard.model.sources import ANSWERING
from tangleway.negotiation import SELLERS

WELL = "ok"
UNKNOWN = "unknown"

OWN_CAR = "own car"
VALIDATOR = "validator"

FAULT_STATES = {"address": "unreachable", "card": "low card", "disk": "low disk", "debts": "debts"}


class RosterRow(msgspec.Struct, kw_only=True):
    """A node, broker, validator, seller or own car."""

    name: str
    kind: str
    is_seller: bool = False
    is_known: bool = True
    """Whether the source that would report about it answers."""
    alert: Alert | None = None
    """Its worst alert."""
    heard_us: int = 0
    """Its latest message; for a car, its latest signal. 0 for none. [µs since 1970]"""
    activity: str = ""
    sold_today: int | None = None
    balance: int | None = None
    held: int = 0
    held_until_us: int = 0
    limit_left: int | None = None
    latest: str = ""
    """A car's latest purchase or refusal, as a sentence."""
    latest_us: int = 0

    @property
    def state(self) -> str:
        """How it is, in a word or two."""
        if self.alert is None:
            return WELL if self.is_known else UNKNOWN
        match self.alert.code:
            case AlertCode.FAULT:
                return FAULT_STATES.get(self.alert.about, "fault")
            case AlertCode.EVIDENCE:
                return "wrong"
            case AlertCode.UNSIGNED if self.kind != VALIDATOR:
                return "no quorum"
        return "silent"


def roster_of(model: Model) -> list[RosterRow]:
    """Return the rows: the network's own parts, then sellers and cars."""
    worst = {each.subject: each for each in reversed(model.alerts.open)}
    rows = list(_source_rows(model))
    if not model.is_fleet:
        rows += [*_validator_rows(model), *sorted(_seller_rows(model), key=lambda row: row.name)]
    rows += _car_rows(model)
    for row in rows:
        row.alert = worst.get(row.name)
        if row.is_seller and row.alert and row.alert.code is AlertCode.SILENT:
            row.heard_us = row.heard_us or row.alert.at_us  # The town remembers it.
    return rows


def _source_rows(model: Model) -> Iterator[RosterRow]:
    for name, kind in ((LEDGER, "node"), (BROKER, "broker")):
        if source := model.sources.get(name):
            wait_ms = model.ledger.wait_ms(50) if name == LEDGER else None
            is_final = wait_ms is not None and model.alerts.signs(LEDGER)
            yield RosterRow(
                name=name,
                kind=kind,
                is_known=model.state(name) in ANSWERING,
                heard_us=source.heard_us,
                activity=f"final after {(wait_ms or 0) / 1_000:.1f} s"
                if is_final
                else source.place,
            )


def _validator_rows(model: Model) -> Iterator[RosterRow]:
    for each in model.ledger.validators.values():
        behind = model.ledger.size - each.size
        activity = f"{count(behind, 'transaction')} behind" if behind > 0 else "has signed all"
        yield RosterRow(
            name=each.name,
            kind=VALIDATOR,
            is_known=model.state(LEDGER) in ANSWERING,
            heard_us=each.seen_us,
            activity=activity if each.size else "no signature seen",
        )


def _seller_rows(model: Model) -> Iterator[RosterRow]:
    agents = list(model.agents.values())
    for own in model.owner.sellers if model.owner else ():
        if not any(map(own.is_shown_as, agents)):
            agents.append(ShownAgent(name=own.name, role=own.role or "seller"))
    has_broker = model.state(BROKER) in ANSWERING
    is_settled = model.is_settled(BROKER)
    for agent in agents:
        is_present = has_broker and agent.is_present(model.now_us)
        is_seller = agent.role in SELLERS or bool(agent.services)
        is_missed = model.alerts.has(AlertCode.SILENT, agent.name)
        if is_missed or (is_seller and (is_present or not is_settled)):
            yield RosterRow(
                name=agent.name,
                kind=SELLERS[agent.role].seller_name if agent.role in SELLERS else agent.role,
                is_seller=True,
                is_known=is_present,
                heard_us=agent.heard_us,
                activity=_activity(agent) if is_present else "stopped" if agent.ended else "",
                sold_today=None if agent.sold is None else model.earnings_of(agent).sold_today,
            )


def _activity(agent: ShownAgent) -> str:
    if agent.power_w and agent.places:
        return f"{agent.places_taken} of {agent.places} taken, {kw_text(agent.power_w)} kW"
    return agent.doing or agent.status or "online"


def _car_rows(model: Model) -> Iterator[RosterRow]:
    for name, car in model.cars().items():
        yield RosterRow(
            name=name,
            kind=OWN_CAR,
            heard_us=car.signal_us,
            activity="" if model.alerts.has(AlertCode.SILENT, name) else car.activity,
            balance=car.balance,
            held=car.held,
            held_until_us=car.held_until_us,
            limit_left=car.limit_left,
            latest=car.latest,
            latest_us=car.latest_us,
        )
