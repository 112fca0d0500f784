"""One secret for many readers: boxes that libsodium knows."""

from nacl import public

from ledger_core import KeyPair, curve_public_key
from tangleway.extras.channels.sealed_boxes import SECRET_SIZE, KeyReader, seal_for

READERS = tuple(KeyPair.from_seed(bytes([number]) * 32) for number in range(1, 6))
KEYS = tuple(reader.public_key for reader in READERS)
STRANGER = KeyPair.from_seed(bytes(32))

FIRST, SECOND = (bytes([number]) * SECRET_SIZE for number in (1, 2))


def test_each_box_opens_with_a_plain_libsodium_sealed_box() -> None:
    boxes = seal_for(KEYS, FIRST)
    size = len(boxes) // len(KEYS)
    for place, reader in enumerate(READERS):
        box = public.SealedBox(public.PrivateKey(reader.curve_secret_key()))
        assert box.decrypt(boxes[place * size : (place + 1) * size]) == FIRST


def test_reader_finds_its_own_box_at_any_position_and_outsiders_find_none() -> None:
    reader = KeyReader(READERS[3])
    assert reader.own_copy(seal_for(KEYS, FIRST)) == FIRST
    assert reader.own_copy(seal_for(KEYS[::-1], SECOND)) == SECOND
    single = [
        public.SealedBox(public.PublicKey(curve_public_key(key))).encrypt(FIRST) for key in KEYS
    ]
    assert reader.own_copy(b"".join(single)) == FIRST
    assert KeyReader(STRANGER).own_copy(seal_for(KEYS, FIRST)) is None
    assert reader.own_copy(bytes(len(single[0]) * 3) + single[3]) == FIRST


def test_ephemeral_key_is_never_reused() -> None:
    """Otherwise, knowing one secret would reveal the next."""
    first, second = seal_for(KEYS, FIRST), seal_for(KEYS, FIRST)
    assert first[:32] != second[:32]
