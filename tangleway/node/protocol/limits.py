"""Limits for messages between clients and the node, each with its reason."""

from ledger_core import BATCH_MAX, RECORD_SIZE

PROTOCOL_VERSION = 1
"""The only version of this protocol."""

RECORDS_MAX = BATCH_MAX
"""Maximum number of records in one submission: as many as fit into a batch. Together they take one
mebibyte."""

PAYLOAD_SIZE_MAX = 32 * 1_024
"""Maximum size of a DATA record's payload. This is enough for evidence and small documents, but not
for pictures. [bytes]"""

PAYLOADS_SIZE_MAX = 1_024 * 1_024
"""Maximum total size of the payloads in one submission, the same as for its records. [bytes]"""

HEADER_SIZE_MAX = 64 * 1_024
"""Maximum size of a header. A header with the sizes of 4,096 payloads needs half of this.
[bytes]"""

MESSAGE_SIZE_MAX = 2 * PAYLOADS_SIZE_MAX
"""Maximum size of a frame that the node's socket accepts. Clients that send more are disconnected.
This is twice the size of a valid request, so a request that is slightly too large still gets an
answer with the reason. [bytes]"""

FRAMES_MAX = 3
"""Maximum number of frames of a message: header, records, payloads."""

HISTORY_MAX = 256
"""Maximum number of transactions in one page of an account's history: 64 KiB, because answers for
clients that do not read stay in the node's memory."""

LOG_PART_BATCHES = 64
"""Maximum number of batches in one reply with a part of the log. Reading this many small batches
takes as long as reading a few large ones with LOG_PART_RECORDS records in total."""

LOG_PART_RECORDS = 512
"""Maximum number of records in one reply with a part of the log, unless its first batch has more.
Reading them takes half a millisecond, and all other requests wait for that. A validator that
catches up needs at least twice as long to check them."""

OPERATORS_MAX = 64
"""Maximum number of a network's operators: as many as a checkpoint has signatures."""

assert RECORDS_MAX * RECORD_SIZE <= MESSAGE_SIZE_MAX

PROOFS_MAX = 64
"""Maximum number of keys that one request proves: checking them takes 4 ms."""

KEYRING_MAX = 32_768
"""Maximum number of further keys of one client: a kiosk has one for each parking session."""

OWN_LOG_POSITIONS = 2_048
"""Number of positions that one `AskOwnLog` searches, which takes about as long as an `AskLog`."""
