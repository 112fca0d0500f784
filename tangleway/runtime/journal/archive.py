"""Archives: the small form in which a journal keeps a dialogue whose receipt is saved.

A running delivery adds a message from each side, a chunk and a voucher to the journal every few
seconds. Once the payment is final, the last voucher says all that the earlier ones said, and the
seller's `receipt` message confirms the whole bill. An *archive* has the dialogue's state, its whole
bill and the remaining evidence, compressed. It takes the place of the `snapshot` in the dialogue's
row, and the dialogue's other rows are deleted.
"""

import zlib
from collections.abc import AsyncIterator, Sequence
from typing import Protocol, Self

import msgspec

from tangleway.basics.python_versions import runtime_checkable
from tangleway.negotiation import Bill, Performative, pack_bill, unpack_bill, with_bill
from tangleway.runtime.journal.journal import (
    Entry,
    Journal,
    JournalChunk,
    JournalMessage,
    JournalVoucher,
)

ARCHIVE_MARK = b"\xc1"
"""The first byte of an archive. MessagePack never uses it, so no snapshot starts with it."""


@runtime_checkable
class ArchivingJournal(Protocol):
    """What a journal in a file offers in addition to `Journal`."""

    async def dialogues(self) -> set[str]:
        """Return the ids of all dialogues, without reading them."""

    async def notes_other_than(self, beginning: str, usual: bytes) -> list[str]:
        """Return the names that start with `beginning`, of the notes whose value is not `usual`."""

    async def archivable(self) -> list[str]:
        """Return the ids of the dialogues that have their receipt, but are not archived yet."""

    async def archive(self, dialogue: str) -> None:
        """Archive a dialogue in one transaction; a later `save` undoes that."""

    async def release_space(self) -> None:
        """Return the free space to the disk, if the file does not do that by itself.

        Only journals that 0.1.0 has created need that. It rewrites the file once, and saves wait
        for it. Afterwards, the file shrinks by itself, like a new journal.
        """

    async def sales_without_bills(self, since_us: int) -> list[Entry]:
        """Return `Journal.sales` and the free ones, quickly: snapshots may lack their bills."""


async def sales_without_bills(journal: Journal, since_us: int) -> list[Entry]:
    """Return a journal's paid sales, oldest first; their snapshots may lack their bills."""
    if isinstance(journal, ArchivingJournal):
        return await journal.sales_without_bills(since_us)
    return await journal.sales(since_us)


async def stream_sales(
    journal: Journal, since_us: int, *, page_size: int = 1_000
) -> AsyncIterator[Entry]:
    """Yield `Journal.sales`, perhaps without bills, and keep only one page of them in memory."""
    if (read_page := getattr(journal, "sales_page", None)) is None:
        for entry in await journal.sales(since_us):
            yield entry
        return
    while page := await read_page(since_us, page_size):
        for entry in page:
            yield entry
        since_us = page[-1].changed_at_us + 1


class _Billed(msgspec.Struct):
    """The bill in a dialogue's saved state."""

    bill: Bill = Bill()


class _ArchivedState(msgspec.Struct, array_like=True):
    """The first fields of a `DialogueArchive`."""

    state: bytes
    packed_bill: bytes | None


_STATE_DECODER = msgspec.msgpack.Decoder(_ArchivedState)


class DialogueArchive(msgspec.Struct, frozen=True, array_like=True):
    """All that a journal keeps of a dialogue, apart from the plain columns of its row."""

    state: bytes
    """The dialogue's state, without its bill if that is packed."""
    packed_bill: bytes | None
    messages: list[JournalMessage]
    vouchers: list[JournalVoucher]

    @classmethod
    def of(
        cls, snapshot: bytes, messages: Sequence[JournalMessage], vouchers: Sequence[JournalVoucher]
    ) -> Self:
        """Return the archive of a dialogue.

        Args:
            snapshot: The dialogue's state, with its bill.
            messages: All its messages, in order.
            vouchers: All its vouchers, in order.

        Raises:
            msgspec.MsgspecError: The state is damaged.
        """
        bill = msgspec.msgpack.decode(snapshot, type=_Billed).bill
        packed_bill = pack_bill(bill)
        state = snapshot
        if packed_bill is not None:
            fields = msgspec.msgpack.decode(snapshot, type=dict[str, msgspec.Raw])
            state = msgspec.msgpack.encode(fields | {"bill": len(bill.chunks)})
        return cls(state, packed_bill, _lasting_messages(messages), list(vouchers[-1:]))

    @classmethod
    def in_column(cls, stored: bytes) -> Self | None:
        """Return the archive in a row's column `snapshot`; None if the dialogue is not archived.

        Raises:
            msgspec.MsgspecError: The archive is damaged.
        """
        content = _content_of(stored)
        return None if content is None else msgspec.msgpack.decode(content, type=cls)

    def encode(self) -> bytes:
        """Return the value for the column `snapshot`."""
        return ARCHIVE_MARK + zlib.compress(msgspec.msgpack.encode(self), zlib.Z_BEST_COMPRESSION)

    @property
    def snapshot(self) -> bytes:
        """The dialogue's state with its bill, exactly as it was before."""
        if self.packed_bill is None:
            return self.state
        return with_bill(self.state, unpack_bill(self.packed_bill))

    @property
    def chunks(self) -> list[JournalChunk]:
        """The chunks of the bill."""
        bill = msgspec.msgpack.decode(self.snapshot, type=_Billed).bill
        return [
            JournalChunk(index=index, readings=msgspec.to_builtins(chunk), cost=chunk.cost)
            for index, chunk in enumerate(bill.chunks)
        ]


def state_in_column(stored: bytes) -> bytes:
    """Return a dialogue's state from its row's column `snapshot`; it may lack its bill.

    Raises:
        msgspec.MsgspecError: The archive is damaged.
    """
    return state_and_packed_bill(stored)[0]


def state_and_packed_bill(stored: bytes) -> tuple[bytes, bytes | None]:
    """Return `state_in_column`, and the dialogue's bill if that is archived in packed form."""
    if (content := _content_of(stored)) is None:
        return stored, None
    archived = _STATE_DECODER.decode(content)
    return archived.state, archived.packed_bill


def _content_of(stored: bytes) -> bytes | None:
    """Return the encoded archive in a row's column `snapshot`; None if there is none."""
    if stored[:1] != ARCHIVE_MARK:
        return None
    try:
        return zlib.decompress(stored.removeprefix(ARCHIVE_MARK))
    except zlib.error as error:
        raise msgspec.DecodeError(f"an archive is damaged ({error})") from error


def _lasting_messages(messages: Sequence[JournalMessage]) -> list[JournalMessage]:
    """Return a dialogue's messages without the vouchers and meters that later ones include."""
    vouchers = [each for each in messages if each.performative == Performative.VOUCHER]
    meters = [each for each in messages if each.performative == Performative.METER]
    is_acknowledged = any(each.performative == Performative.RECEIPT for each in messages)
    dropped = {*vouchers[:-1], *(meters[1:-1] if is_acknowledged else ())}
    return [each for each in messages if each not in dropped]
