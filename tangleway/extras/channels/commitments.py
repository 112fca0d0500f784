"""Records a channel's segments on the ledger: one DATA record a minute for all new ones.

The record's payload consists of the SHA-256 of each segment's signed text. As soon as the record is
final, its receipt is published on the channels, so that subscribers can prove to anybody, offline,
what they received and when. If the node is offline, this is delayed but nothing is lost.
"""

from collections import deque
from collections.abc import Callable
from hashlib import sha256
from itertools import islice

from ledger_core import KeyPair, Records, TanglewayError, Verdict, data, money_noun, record_ids
from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.frames import HASH_SIZE, Channel
from tangleway.extras.channels.topics import ChannelTopic, topic_of
from tangleway.node import LedgerClient
from tangleway.runtime import Clock, PublishLink

COMMIT_EVERY_S = 60.0
"""Interval between two records. [s]"""

SLICES_MAX = 1_024
"""Maximum number of segments in one record. Its payload then has 32 KiB, which is the node's
maximum."""

WAITING_MAX = 7 * 24 * 60 * 60
"""Maximum number of segments that wait for an offline node: those of a week, at one each
second."""

VALID_FOR_S = 60
"""How long a record is valid. This is short, so that a record without an answer can soon be
replaced. [s]"""

FINAL_S = 30.0
"""How long the validators may take to confirm a record. [s]"""


class Commitments:
    """Records the hashes of finished segments (groups of a data channel's messages) on the ledger.

    Args:
        channels: The channels, all from one publisher.
        key_pair: The publisher's keys, with an account on the ledger.
        ledger: The node.
        link: The connection to the subscribers.
        clock: Gives the time of the records.
    """

    def __init__(
        self,
        channels: tuple[Channel, ...],
        *,
        key_pair: KeyPair,
        ledger: LedgerClient,
        link: PublishLink,
        clock: Clock,
    ) -> None:
        self._channels = channels
        self._key_pair = key_pair
        self._ledger = ledger
        self._link = link
        self._clock = clock
        self._waiting: deque[bytes] = deque(maxlen=WAITING_MAX)
        self.complaint = ""
        """The reason why the last attempt failed; empty if it succeeded."""
        self.told: Callable[[str], None] = lambda _complaint: None
        """Called with the reason if segments cannot be recorded on the ledger. If the same reason
        occurs again, it is not called a second time."""
        self.recorded: Callable[[bytes], None] = lambda _payload: None
        """Called with each receipt, as it is published."""

    def add(self, text: str) -> None:
        """Add the signed text of a finished segment."""
        self._waiting.append(sha256(text.encode()).digest())

    async def run(self) -> None:
        """Record the channel's new segments on the ledger at regular intervals, until cancelled."""
        while True:
            await self._clock.sleep(COMMIT_EVERY_S)
            await self.commit()

    async def commit(self) -> None:
        """Record all waiting segments (groups of messages) on the ledger.

        After an error they are retried next time.
        """
        while self._waiting:
            slices = list(islice(self._waiting, SLICES_MAX))
            try:
                receipt = await self._put_on_ledger(b"".join(slices))
            except TanglewayError as error:
                before, self.complaint = self.complaint, str(error)
                if before != self.complaint:
                    self.told(self.complaint)
                return
            self.complaint = ""
            for _ in slices:
                self._waiting.popleft()
            self.recorded(receipt)
            for channel in self._channels:
                self._link.publish(topic_of(channel, ChannelTopic.RECEIPT), receipt)

    async def _put_on_ledger(self, payload: bytes) -> bytes:
        """Put a payload on the ledger, and return it with its receipt."""
        assert len(payload) % HASH_SIZE == 0, "hashes are whole"
        info = await self._ledger.info()
        account = await self._ledger.account(self._key_pair.public_key)
        record = data(
            self._key_pair,
            network=info.network_number,
            parents=await self._ledger.tips(),
            sequence=account.next_sequence,
            issued_at=self._clock.now_us(),
            valid_for=VALID_FOR_S,
            digest=sha256(payload).digest(),
        )
        return (
            len(payload).to_bytes(4, "big")
            + payload
            + await self._submit_until_final(record, payload)
        )

    async def _submit_until_final(self, record: Records, payload: bytes) -> bytes:
        """Submit a record, wait until it is final, and return its receipt."""
        (answer,) = await self._ledger.submit(record, {0: payload})
        if not answer.is_accepted or answer.position is None:
            raise ChannelError(
                f"the publisher's account does not exist yet: send it some {money_noun()}"
                if answer.verdict is Verdict.UNKNOWN_ISSUER
                else f"the ledger refused to record the data ({answer.verdict.name})"
            )
        await self._ledger.final(answer.position, timeout_s=FINAL_S)
        receipt = await self._ledger.receipt(record_ids(record)[0].tobytes())
        assert receipt is not None, "what is final is known"
        return receipt.encode()
