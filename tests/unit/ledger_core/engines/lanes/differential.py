"""As many signatures as you like, good and bad, by lanes and by libsodium: no verdict may differ.

`python -m tests.unit.ledger_core.engines.lanes.differential 1000000` takes some minutes.
`TANGLEWAY_LANES=avx512f` before it names instructions that the processor need not have: what it
lacks is emulated, and compiled for a minute first.
"""

import sys
from collections.abc import Iterator
from random import Random

from ledger_core.engines.compiled_code import compile_everything, find_folder, name_to_numba
from tests.unit.ledger_core.engines.lanes.cases import (
    Case,
    arrays,
    of_mixed_order,
    spoilt,
    with_awkward_points,
    with_edge_scalars,
)

LENGTHS = (0, 1, 47, 48, 111, 112, 192, 300)
"""Lengths of messages: around the ends of SHA-512's blocks, and a record's."""

TOGETHER = 3_000
"""Signatures in a batch."""

CRAFTED_EVERY = 10
"""Every so many batches begin with signatures that are crafted with large integers: slowly."""


def batches(random: Random) -> Iterator[list[Case]]:
    """Yield batches without end."""
    number = 0
    while True:
        length, cases = random.choice(LENGTHS), list[Case]()
        if number % CRAFTED_EVERY == 0:
            for kind in (with_awkward_points, of_mixed_order, with_edge_scalars):
                cases += kind(random, length)
        while len(cases) < TOGETHER:
            cases += spoilt(random, length)
        random.shuffle(cases)
        yield cases
        number += 1


def main(wanted: int) -> int:
    """Compare so many signatures, each twice: as that of a new key, and of a known one."""
    folder = find_folder()
    compile_everything(folder)
    name_to_numba(folder)
    from ledger_core.engines.lanes.layout import INSTRUCTIONS
    from ledger_core.engines.lanes.verifier import Verifier
    from ledger_core.signatures import verify_by_sodium

    verifier, compared, good = Verifier(table_bytes=4 << 20), 0, 0
    for cases in batches(Random()):
        batch = arrays(cases)
        expected = verify_by_sodium(*batch)
        for _ in range(2):
            found = verifier.verify(*batch)
            for row in (found != expected).nonzero()[0].tolist():
                key, message, signature = (part.hex() for part in cases[row])
                case = f"key {key} message {message} signature {signature}"
                sys.stdout.write(f"lanes say {found[row]}: {case}\n")
                return 1
        compared, good = compared + len(cases), good + int(expected.sum())
        if compared >= wanted:
            break
    counts = f"{compared:,} signatures, {good:,} of them good"
    sys.stdout.write(f"{INSTRUCTIONS.name}: {counts}, no difference\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
