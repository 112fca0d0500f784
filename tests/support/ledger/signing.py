"""Signed records for tests: a field that a test does not name has a usual value."""

from collections.abc import Callable, Mapping
from functools import cache
from inspect import signature

from ledger_core import ZERO, KeyPair, Records
from ledger_core.units import US_PER_S

START_US = 1_800_000_000 * US_PER_S

USUAL = {
    "network": 7,
    "parents": (ZERO, ZERO),
    "amount": 1,
    "sequence": 0,
    "number": 0,
    "issued_at": START_US,
    "valid_for": 600,
    "digest": ZERO,
}


def signed(
    build: Callable[..., Records],
    signer: KeyPair,
    *,
    usual: Mapping[str, object] = USUAL,
    **fields: object,
) -> Records:
    """Sign a record: `signed(transfer, ANN, target=BEN.public_key)`.

    Args:
        build: The kind of record.
        signer: Its issuer.
        usual: Further values for fields that are not named, where the kind has them.
        fields: The fields that matter.
    """
    values = USUAL | usual
    return build(signer, **{name: values[name] for name in _fields(build)} | fields)


@cache
def _fields(build: Callable[..., Records]) -> tuple[str, ...]:
    return tuple(name for name in signature(build).parameters if name in USUAL)
