"""Answers requests about snapshots: content, signatures, and the ids of pruned parents."""

from typing import assert_never

from ledger_core import Note, NoteFormatError
from tangleway.node.errors import PrunedError, RequestRefusedError, SnapshotDamagedError
from tangleway.node.protocol import (
    SNAPSHOT_PIECE_SIZE,
    AskInclusion,
    AskSnapshot,
    CosignSnapshot,
    InclusionState,
    RequestRefusal,
    SnapshotPart,
    SnapshotRequest,
    encode,
)
from tangleway.node.store import OpenedLedger


class SnapshotAnswers:
    """Answers questions about the snapshots of an opened ledger."""

    def __init__(self, state: OpenedLedger) -> None:
        self._state = state
        self._snapshots = state.snapshots

    def answer(self, question: SnapshotRequest, frames: list[bytes]) -> list[bytes]:
        """Return the frames that answer a question.

        Args:
            frames: The frames after the header.

        Raises:
            RequestRefusedError: The signatures are invalid, or records are pruned.
            DamagedError: The index or the log cannot be read.
        """
        match question:
            case AskSnapshot():
                return self._snapshot_reply(question)
            case CosignSnapshot():
                return self._add_cosignatures(question, b"".join(frames))
            case AskInclusion():
                return self._inclusion_reply(question)
            case _ as never:
                assert_never(never)

    def _snapshot_reply(self, question: AskSnapshot) -> list[bytes]:
        final = None if self._snapshots is None else self._snapshots.final
        size = question.size or (0 if final is None else final[0])
        note = None if self._snapshots is None else self._snapshots.note(size)
        if self._snapshots is None or note is None:
            return [encode(SnapshotPart(request=question.request, size=0)), b"", b""]
        try:
            piece, length = self._snapshots.folder.piece(
                size, question.offset, length=SNAPSHOT_PIECE_SIZE
            )
        except SnapshotDamagedError:  # a later one has replaced it in the meantime
            return [encode(SnapshotPart(request=question.request, size=0)), b"", b""]
        header = SnapshotPart(
            request=question.request, size=size, length=length, offset=question.offset
        )
        return [encode(header), note.encode(), piece]

    def _add_cosignatures(self, question: CosignSnapshot, content: bytes) -> list[bytes]:
        if self._snapshots is None:
            raise RequestRefusedError(
                RequestRefusal.COSIGNATURE_REFUSED,
                "This node makes no snapshots: ask another node.",
            )
        try:
            note = self._snapshots.receive(Note.parse(content))
        except NoteFormatError as error:
            raise RequestRefusedError(RequestRefusal.COSIGNATURE_REFUSED, str(error)) from error
        return [encode(SnapshotPart(request=question.request, size=0)), note.encode(), b""]

    def _inclusion_reply(self, question: AskInclusion) -> list[bytes]:
        """Return proofs of records; a pruned record cannot be proved."""
        tree = self._state.tree
        if question.size > tree.size:
            raise RequestRefusedError(
                RequestRefusal.MALFORMED_REQUEST,
                f"The log has {tree.size} transactions, not {question.size}; ask for less.",
            )

        positions: list[int] = []
        paths: list[list[bytes]] = []
        for record_id in question.ids:
            position = self._state.ledger.position(record_id)
            if position is None or position >= question.size:
                if tree.base:
                    raise PrunedError(first=self._state.log.first)
                positions.append(-1)
                paths.append([])
                continue
            positions.append(position)
            paths.append(tree.inclusion(position, size=question.size))

        header = InclusionState(
            request=question.request,
            positions=tuple(positions),
            path_lengths=tuple(len(path) for path in paths),
        )
        return [encode(header), b"".join(part for path in paths for part in path)]
