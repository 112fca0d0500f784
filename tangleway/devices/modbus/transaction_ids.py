"""The transaction ids of Modbus TCP, by which an answer names its request.

Some adapters to serial lines do not repeat the id: they count by themselves, add one, swap its
bytes or always send the same. Their answers are accepted by their order instead, as on a serial
line. A device that has shown that it repeats ids must continue to do so, since another id then
marks a late answer, or one for another program.
"""

import struct
from collections import deque

HEADER = struct.Struct(">HHH")
"""The start of a frame: transaction id, protocol id, and the number of bytes that follow."""

# Our ids start high and skip numbers, so that an adapter's own counter does not look like them.
FIRST_ID = 0x1200
ID_STEP = 7
ID_COUNT = 0x10000

PROOF_ANSWERS = 2
"""After so many repeated ids in a row, a device counts as one that repeats them."""

REMEMBERED_IDS = 16
"""How many earlier ids are recognised in late answers."""


class TransactionIds:
    """Numbers the requests on one line, across its connections, and matches the answers."""

    def __init__(self) -> None:
        self._sent = deque([FIRST_ID], maxlen=REMEMBERED_IDS)
        self._clients_id = 0
        self._repeated_count = 0
        self.are_ignored = False
        """Whether the device uses ids of its own, so that late answers cannot be recognised."""

    def translate(self, is_sending: bool, data: bytes) -> bytes:
        """Replace the ids in frames that pass between pymodbus and the device.

        A request gets our next id. Its answer gets back the id that pymodbus has chosen
        (`_clients_id`), and any other frame gets an id that makes pymodbus skip it.
        """
        if is_sending:
            self._clients_id, *_ = HEADER.unpack_from(data)
            self._sent.append((self._sent[-1] + ID_STEP) % ID_COUNT or ID_STEP)
            return self._sent[-1].to_bytes(2) + data[2:]

        frames = bytearray(data)
        at = 0
        while at + HEADER.size <= len(frames):
            answer_id, _, length = HEADER.unpack_from(frames, at)
            if at + HEADER.size + length > len(frames):
                break
            # pymodbus skips a frame with any other id than its own, except 0.
            other_id = self._clients_id % (ID_COUNT - 1) + 1
            new_id = self._clients_id if self._is_answer(answer_id) else other_id
            frames[at : at + 2] = new_id.to_bytes(2)
            at += HEADER.size + length
        return bytes(frames)

    def _is_answer(self, answer_id: int) -> bool:
        """Return whether a frame answers the latest request, and learn the device's habit."""
        if answer_id == self._sent[-1]:
            self._repeated_count += 1
            # The ids count again once the device has repeated enough of them in a row.
            self.are_ignored &= self._repeated_count < PROOF_ANSWERS
            return True

        is_late = answer_id in self._sent and not self.are_ignored
        if is_late or self._repeated_count >= PROOF_ANSWERS:
            return answer_id == 0  # Some devices leave out the id of a refusal.
        # The device uses ids of its own: accept its answers by their order.
        self._repeated_count = 0
        self.are_ignored = True
        return True
