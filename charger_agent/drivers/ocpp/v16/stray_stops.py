"""Finds the transaction of a stop message whose id is missing or wrong.

A transaction that starts while its charge point is offline has no id yet, and some firmware does
not correct the messages in its queue. Others always send 0, -1 or an id of their own.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from charger_agent.drivers.ocpp.connection.payloads import Payload
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.transactions.id_tokens import masked
from charger_agent.drivers.ocpp.transactions.unsold_transactions import BATTERY_WH_MAX
from charger_agent.drivers.ocpp.v16.transaction_book import StartedTransaction


class _Match(NamedTuple):
    """What speaks for a transaction, the strongest sign first."""

    has_tag: bool
    continues_register: bool
    is_connector_idle: bool
    closeness_wh: float
    """The negative distance between its last register value and that of the stop. [Wh]"""
    id: int


def stopped_id(
    stop: Payload,
    known: Collection[StartedTransaction],
    connectors: Mapping[int, Connector],
    *,
    now_s: float,
) -> int | None:
    """Return the id of the transaction that a stop ends; None if it fits none of the known ones."""
    matches = [
        _match(stop, each, connectors.get(each.connector), now_s=now_s)
        for each in known
        if each.stop is None
    ]
    best = max(matches, default=None)
    repeated = next((each.id for each in known if each.was_ended_by(stop)), None)
    if best is None or (repeated and not (best.has_tag and best.continues_register)):
        return repeated
    if best.has_tag or best.continues_register:
        return best.id

    # A positive id may be from long ago. Without one, a stop that tells nothing means the only one.
    is_meaningless = stop.get("transactionId", 0) <= 0 and stop.get("meterStop", 0) <= 0
    return best.id if is_meaningless and not stop.get("idTag") and len(matches) == 1 else None


def _match(
    stop: Payload, started: StartedTransaction, connector: Connector | None, *, now_s: float
) -> _Match:
    tag = stop.get("idTag", "")
    stop_wh = stop.get("meterStop", -1)
    has_tag = bool(tag) and masked(tag).casefold() == masked(started.token).casefold()
    last_wh = float(started.meter_start)
    continues = 0 <= stop_wh - last_wh <= BATTERY_WH_MAX

    if connector and connector.transaction and connector.transaction.id == str(started.id):
        has_tag |= connector.matches_tag(tag)
        last_wh = connector.meter.counter.latest_value_wh or last_wh
        continues = connector.meter.counter.may_continue(stop_wh, at_s=now_s)
    elif connector and connector.transaction and int(connector.transaction.id) > started.id:
        continues = False  # Its end was lost: the register has gone on in a later sale.
    is_idle = connector is not None and connector.state.is_idle
    return _Match(has_tag, continues, is_idle, -abs(stop_wh - last_wh), started.id)
