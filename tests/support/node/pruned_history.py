"""Lets a real node, which has pruned its records, answer a town's questions about history."""

from contextlib import asynccontextmanager
from unittest.mock import patch

from ledger_core import Policy, Verdict, log_key, parse_records, record_ids
from tangleway.node import PrunedError, PruneSettings
from tangleway.node.client import Transaction
from tangleway.node.protocol import AskHistory, Refused
from tests.support.node import small_street
from tests.support.node.street import NODE_PAIR, HandClock, ask

SNAPSHOT_EACH_RECORD = Policy(log_key("street", NODE_PAIR.public_key), snapshot_every=1)


@asynccontextmanager
async def pruning_node(town, folder):
    """Yield a function that prunes the records above an age, and returns the first position."""
    ledger, clock = town.ledger, HandClock(town.clock.now_us())
    genesis = next(iter(ledger.records.values()))
    clock.now_us = genesis.at_us
    opening = small_street.small_street(
        folder, SNAPSHOT_EACH_RECORD, clock=clock, genesis=genesis.record
    )
    async with opening as street:

        async def catch_up():
            for each in list(ledger.records.values())[street.state.ledger.size :]:
                clock.now_us = each.at_us
                assert (await street.take([each.record])).verdicts == [Verdict.ACCEPTED]
            clock.now_us = town.clock.now_us()

        async def prune(*, age_s):
            await catch_up()
            ledger.first = (await street.pruner.prune(PruneSettings(age_s=age_s))).first
            return ledger.first

        async def last_history(public_key, *, before=None, after=-1, limit=100):
            await catch_up()
            before = len(ledger.records) if before is None else before
            span = {"after": after, "before": before, "limit": limit}
            reply, frames = ask(street.node, AskHistory(request=1, public_key=public_key, **span))
            if isinstance(reply, Refused):
                raise PrunedError(reply.text, first=reply.first)
            rows = zip(parse_records(frames[0]), reply.positions, reply.at_us, strict=True)
            return [
                Transaction(id=record_ids(row).tobytes(), record=row, position=at, at_us=at_us)
                for row, at, at_us in rows
            ]

        with patch.object(ledger, "last_history", last_history):
            yield prune
