"""A file that proves the grid operator's limits, and the power that a site drew under them.

The site publishes the data to a channel in memory, and only this file subscribes to the channel.
The data contains each limit, with the time from which it applies, and the site's power in each
quarter hour with a limit. The site signs all of this, and commits it to the ledger once a minute.
`tangleway data verify` checks the file offline.
"""

import contextlib
from collections.abc import Coroutine
from datetime import UTC, datetime
from pathlib import Path

import msgspec

from charger_agent.sale.charging_seller import ChargingSeller
from charger_agent.settings import ChargerSettings
from ledger_core.units import US_PER_S
from tangleway.capacity import CapacitySource, OperatorLink, QuarterClock
from tangleway.extras.channels import (
    COMMIT_EVERY_S,
    Commitments,
    EvidenceFile,
    Publisher,
    SliceNumbers,
    Subscriber,
)
from tangleway.node.client import LedgerClient
from tangleway.runtime import MemoryBroker, MemoryLink, Runtime, run_until_first_done

LAST_S = 5.0
"""How long an agent that ends waits for the ledger to accept its last record about the grid
operator's limits. [real s]"""

BOOT_BITS = 32
"""Number of low bits for the count in the segment numbers of earlier versions. The higher bits
contained the agent's start time."""

MEASURE_EVERY_S = 2.0
"""The interval at which the site's power is measured. [real s]"""

CHANNEL = "operator"
"""The name of the channel."""


def join_site(
    settings: ChargerSettings, seller: ChargingSeller, runtime: Runtime
) -> Coroutine[None, None, None]:
    """Return the task that writes a site's file."""
    assert runtime.folder is not None
    assert seller.power.operator is not None
    path = runtime.folder / f"{settings.name}.operator.jsonl"
    return OperatorRecord(seller, seller.power.operator, runtime, path=path).run()


class OperatorSaid(msgspec.Struct, frozen=True, kw_only=True, tag="said"):
    """A message of the grid operator: a new limit, or the end of its limits."""

    at: str
    """When the limit started to apply (UTC)."""
    state: str
    """The state of the connection to the operator."""
    allowed_w: int | None
    """The power that the site may draw; None if there is no limit. [W]"""


class QuarterDrawn(msgspec.Struct, frozen=True, kw_only=True, tag="drawn"):
    """The power that a site drew under one limit, in a quarter hour or a part of it."""

    begins: str
    """When the period started (UTC)."""
    ends: str
    """When the period ended (UTC)."""
    allowed_w: int
    """The limit during the period. [W]"""
    highest_w: int
    """The highest total power of all outlets. [W]"""
    energy_wh: int
    """The energy that the meters of all outlets have counted. [Wh]"""
    obeyed_after_s: float = 0.0
    """How long after the start of the period the site still drew more than the limit.
    [simulated s]"""


class OperatorRecord:
    """Records the proof that a site has followed the operator's limits.

    Raises:
        ChannelError: The file cannot be written.
    """

    def __init__(
        self, seller: ChargingSeller, operator: OperatorLink, runtime: Runtime, *, path: Path
    ) -> None:
        self._backend = seller
        self._operator = operator
        self._runtime = runtime
        self._path = path
        self._file = EvidenceFile(path)
        self._quarters = QuarterClock(runtime.clock, runtime.settings.clock)
        self._published: tuple[str, int | None] | None = None
        self._allowed_w: int | None = None
        self._highest_w = 0
        self._start_period()

    def _first_segment_number(self) -> int:
        """Return an unused segment number, calculated from the time.

        The journal cannot provide one, since it may have been restored from an old copy.
        """
        return max(self._runtime.clock.now_us(), self._runtime.boot << BOOT_BITS)

    async def run(self) -> None:
        """Record until cancelled."""
        runtime = self._runtime
        broker = MemoryBroker()
        async with MemoryLink(broker) as link, MemoryLink(broker) as file_link:
            publisher = Publisher(
                CHANNEL,
                network=runtime.settings.network,
                key_pair=runtime.key_pair,
                link=link,
                clock=runtime.clock,
                numbers=SliceNumbers(first=self._first_segment_number()),
            )
            reader = Subscriber(
                publisher.channel,
                heard=lambda _message: None,
                told=lambda sentence: runtime.log.warning(
                    "could not save the record of the grid operator's limits", reason=sentence
                ),
                keep=self._file,
            )
            reader.listen(file_link)

            runtime.log.info(
                "the grid operator's limits are recorded",
                file=str(self._path),
                channel=publisher.channel.encode(),
            )

            tasks = [self._publish_regularly(publisher)]
            commitments = None
            if isinstance(runtime.ledger, LedgerClient):
                commitments = Commitments(
                    (publisher.channel,),
                    key_pair=runtime.key_pair,
                    ledger=runtime.ledger,
                    link=link,
                    clock=runtime.clock,
                )
                publisher.signed = commitments.add
                tasks.append(self._commit_regularly(commitments))

            try:
                async with publisher:
                    try:
                        await run_until_first_done(*tasks)
                    finally:
                        self._publish_drawn_power(publisher)
            finally:
                if commitments is not None:
                    with contextlib.suppress(TimeoutError):
                        async with runtime.clock.timeout(LAST_S), runtime.wallet.turn():
                            await commitments.commit()

    async def _publish_regularly(self, publisher: Publisher) -> None:
        """Publish changes at regular intervals."""
        while True:
            self.publish_changes(publisher)
            await self._runtime.clock.sleep(MEASURE_EVERY_S)

    def publish_changes(self, publisher: Publisher) -> None:
        """Publish the operator's limit if it is new.

        If a period has ended, publish the power drawn in it.

        A period ends with its quarter hour, or when the limit changes.
        """
        source = self._backend.power.capacity.sources[CapacitySource.OPERATOR]
        now_s = self._runtime.clock.story_s()
        limit_w = source.power_w(now_s)
        allowed_w = None if limit_w == float("inf") else int(limit_w)
        if self._quarters.now() != self._quarter or allowed_w != self._allowed_w:
            self._publish_drawn_power(publisher)
            self._allowed_w = allowed_w
            self._start_period()

        state = str(self._operator.state)
        if (state, allowed_w) != self._published:
            self._published = (state, allowed_w)
            message = OperatorSaid(at=self._now_text(), state=state, allowed_w=allowed_w)
            publisher.publish(msgspec.json.encode(message))

        drawn_w = sum(self._backend.power.powers_w.values())
        self._highest_w = max(self._highest_w, drawn_w)
        if drawn_w > limit_w:
            self._obeyed_after_s = now_s - self._began_s

    def _publish_drawn_power(self, publisher: Publisher) -> None:
        """Publish how much power the site has drawn under the last limit, if there was a limit."""
        if self._allowed_w is not None:
            publisher.publish(msgspec.json.encode(self._new_quarter_drawn(self._allowed_w)))

    def _start_period(self) -> None:
        """Start to measure the power under a limit."""
        self._quarter = self._quarters.now()
        self._began_text = self._now_text()
        self._began_s = self._runtime.clock.story_s()
        self._began_wh = self._backend.overview.delivered_wh
        self._obeyed_after_s = 0.0
        self._highest_w = 0

    def _new_quarter_drawn(self, allowed_w: int) -> QuarterDrawn:
        return QuarterDrawn(
            begins=self._began_text,
            ends=self._now_text(),
            allowed_w=allowed_w,
            highest_w=self._highest_w,
            energy_wh=self._backend.overview.delivered_wh - self._began_wh,
            obeyed_after_s=round(self._obeyed_after_s, 1),
        )

    async def _commit_regularly(self, commitments: Commitments) -> None:
        """Commit the file's records to the ledger at regular intervals."""
        runtime = self._runtime
        reported = ""
        while True:
            await runtime.clock.sleep(COMMIT_EVERY_S)
            async with runtime.wallet.turn():
                await commitments.commit()
            if commitments.complaint not in ("", reported):
                reported = commitments.complaint
                runtime.log.warning("the ledger has not confirmed the record yet", reason=reported)

    def _now_text(self) -> str:
        moment = datetime.fromtimestamp(self._runtime.clock.now_us() / US_PER_S, UTC)
        return moment.isoformat(timespec="seconds")
