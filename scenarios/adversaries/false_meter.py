"""A charger that sends false bills, and cashes any voucher that pays more than the buyer owes.

The agent's honest part creates correct bills. Every outgoing bill is then falsified; if it is sent
again, it is falsified in the same way. A voucher above the correct bill is submitted at once.
"""

import asyncio
from collections.abc import Callable

import msgspec

from charger_agent import ChargerSettings
from charger_agent.agent import ChargerAgent
from ledger_core import UnavailableError, parse_records
from scenarios.adversaries.tampering import tampered
from tangleway.negotiation import Body, Chunk, Envelope, Meter, Propose, Terms, Voucher
from tangleway.runtime import Runtime, end_tasks

FalsifyChunk = Callable[[Terms, Chunk, Chunk], Chunk]
"""A function that falsifies a chunk of a bill. Its arguments are the terms, the bill's first chunk,
and the true chunk."""


class FalseMeter(ChargerAgent):
    """A charger whose bills do not match its meter.

    Args:
        settings: The site.
        runtime: The agent's connections, journal and clock.
        falsify_chunk: Changes each chunk of the bill.
    """

    def __init__(
        self, settings: ChargerSettings, runtime: Runtime, falsify_chunk: FalsifyChunk
    ) -> None:
        self._runtime = runtime
        self._falsify_chunk = falsify_chunk
        self._terms: dict[bytes, Terms] = {}
        self._false_chunks: dict[bytes, dict[int, Chunk]] = {}
        self._first_chunks: dict[bytes, Chunk] = {}
        self._owed: dict[bytes, int] = {}
        self._cashing: set[asyncio.Task[None]] = set()
        super().__init__(settings, tampered(runtime, self._falsify, receive=self._cash_overpayment))

    async def run(self) -> None:
        """Sell until cancelled."""
        try:
            await super().run()
        finally:
            await end_tasks(*self._cashing)

    def _falsify(self, envelope: Envelope) -> Body:
        """Return a message to send: bills are falsified, all others unchanged."""
        match envelope.body:
            case Propose(terms=terms):
                self._terms[envelope.dialogue] = terms
            case Meter() if envelope.dialogue in self._terms:
                return self._falsify_bill(envelope.dialogue, envelope.body)
        return envelope.body

    def _falsify_bill(self, dialogue: bytes, meter: Meter) -> Meter:
        chunks = self._false_chunks.setdefault(dialogue, {})
        terms = self._terms[dialogue]
        for index, chunk in enumerate(meter.chunks, start=meter.index):
            first = self._first_chunks.setdefault(dialogue, chunk)
            chunks.setdefault(index, self._falsify_chunk(terms, first, chunk))
        self._owed[dialogue] = meter.total

        end = meter.index + len(meter.chunks)
        return msgspec.structs.replace(
            meter,
            chunks=tuple(chunks[index] for index in range(meter.index, end)),
            total=sum(chunks[index].cost for index in range(end)),
        )

    def _cash_overpayment(self, envelope: Envelope) -> None:
        """Submit a voucher at once if it pays more than was due."""
        match envelope.body:
            case Voucher(record=record) if envelope.dialogue in self._owed and len(record):
                paid = int(parse_records(record)[0]["amount"])
                if paid > self._owed[envelope.dialogue]:
                    task = asyncio.create_task(self._cash(record))
                    self._cashing.add(task)
                    task.add_done_callback(self._cashing.discard)

    async def _cash(self, record: bytes) -> None:
        vouchers = parse_records(record)
        try:
            await self._runtime.ledger.submit(vouchers)
        except UnavailableError as error:
            self._runtime.log.info("no luck", reason=str(error))
