"""What an agent on a private ledger publishes, and who can read it.

Every card file has the broker's password. So only the fields in `SHARED` are published as text. The
whole message travels beside them, encrypted with a key that is derived from the agent's own: its
staff's dashboard reads that key file. The fields in `FOR_OPERATOR` are also encrypted for the node,
whose operator sees all payments anyway.
"""

import zlib
from base64 import b64decode
from collections.abc import Iterable, Mapping
from contextlib import suppress
from hashlib import sha256
from typing import Any

import msgspec
from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, PublicKey, SealedBox
from nacl.secret import SecretBox

from ledger_core import KeyPair, curve_public_key
from tangleway.alerts.alert import OPEN_ALERTS, Alert, published
from tangleway.alerts.impersonal import for_strangers
from tangleway.runtime.links import PUBLISH_OPTIONS, TopicKind

_CHARGER = ("outlets", "power_w", "unknown_power", "load", "site_limit_w", "building_w")
_CAR_PARK = ("bays", "bays_total", "bays_out", "occupancy", "inside", "gate_faults")
_COUNTERS = ("delivered_wh", "unpaid", "double_entries", "exits_without_entry", "without_agreement")
_TOLL_GATE = ("seen", "passed", "refused", "by_hand", "gate")
_SHOP = ("item", "stock", "capacity", "serving", "queue")
_CHANNEL = ("published", "readers", "buyers")
_FEEDER = ("limit_w", "load_w", "others_w", "minimum_w", "booked_w", "granted_w", "room_w")

SHARED: Mapping[str, frozenset[str]] = {
    "seller": frozenset(
        (*_CHARGER, *_CAR_PARK, *_COUNTERS, *_TOLL_GATE, *_SHOP, *_CHANNEL, *_FEEDER)
    ),
    "disk": frozenset({"free_mb", "days_left"}),
}
"""The fields that all readers of the broker get, by the kind of message. Alerts are added as
`for_strangers` words them. Everything else is only for staff."""

FOR_OPERATOR = frozenset({"sales"})
"""The further fields that the node's operator gets."""

SEALED = "sealed"
"""The kind of a message that has no shared fields."""

STAFF_FIELD = "for_staff"
OPERATOR_FIELD = "for_operator"

SHARED_SIZE_MAX = PUBLISH_OPTIONS[TopicKind.TELEMETRY].payload_size_max - 100
"""The size up to which shared alerts fill a message, without the names of their fields. [bytes]"""

COMPRESSED_FROM = 2_048
"""Size from which a message is compressed before it is encrypted. [bytes]"""

OPENED_SIZE_MAX = 1 << 16
"""Maximum size of a decompressed message. [bytes]"""


def shared_message(
    message: Mapping[str, object], *, key_pair: KeyPair, node_key: bytes
) -> dict[str, object]:
    """Return what is published instead of a message, ready for JSON."""
    kind = str(message["kind"])
    content = msgspec.json.encode(message)
    content = zlib.compress(content) if len(content) >= COMPRESSED_FROM else content
    shared: dict[str, object] = {
        "kind": kind if kind in SHARED else SEALED,
        "at_us": message["at_us"],
        STAFF_FIELD: bytes(_staff_box(key_pair).encrypt(content)),
    }
    if kind not in SHARED:
        return shared

    shared |= {name: value for name, value in message.items() if name in SHARED[kind]}
    if fields := {name: value for name, value in message.items() if name in FOR_OPERATOR}:
        box = SealedBox(PublicKey(curve_public_key(node_key)))
        shared[OPERATOR_FIELD] = box.encrypt(msgspec.json.encode(fields))
    room = SHARED_SIZE_MAX - len(msgspec.json.encode(shared))
    if alerts := _shared_alerts(message.get(OPEN_ALERTS, ()), room=room):
        shared |= {OPEN_ALERTS: alerts, "faults": published(alerts)}
    elif "faults" in message:
        shared["faults"] = {}
    return shared


def opened_message(message: dict[str, Any], keys: Iterable[KeyPair]) -> dict[str, Any] | None:
    """Return as much of a published message as some keys can read; None if that is nothing."""
    for_staff = message.pop(STAFF_FIELD, None)
    for_operator = message.pop(OPERATOR_FIELD, None)
    for key in keys if for_staff else ():
        with suppress(*_UNREADABLE):
            return _object_in(_staff_box(key).decrypt(b64decode(for_staff)))
        with suppress(*_UNREADABLE):
            if for_operator:
                box = SealedBox(PrivateKey(key.curve_secret_key()))
                message = _object_in(box.decrypt(b64decode(for_operator))) | message
    return None if message.get("kind") == SEALED else message


_UNREADABLE = (CryptoError, ValueError, TypeError, RecursionError, zlib.error, msgspec.MsgspecError)


def _shared_alerts(listed: object, *, room: int) -> list[Alert]:
    """Return as many alerts as fit into some bytes, each also with its entry in `faults`."""
    alerts = []
    for alert in map(for_strangers, msgspec.convert(listed, list[Alert])):
        if (room := room - len(msgspec.json.encode([alert, published([alert])]))) < 0:
            break
        alerts.append(alert)
    return alerts


def _staff_box(key_pair: KeyPair) -> SecretBox:
    return SecretBox(sha256(b"tangleway telemetry 1\n" + key_pair.seed).digest())


def _object_in(content: bytes) -> dict[str, Any]:
    if not content.startswith(b"{"):
        content = zlib.decompressobj().decompress(content, OPENED_SIZE_MAX)
    return msgspec.json.decode(content, type=dict[str, Any])
