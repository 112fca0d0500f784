"""A validator that lies, for scenarios and tests.

`python -m scenarios.adversaries.lying_validator --config FILE` runs it.

It follows a node and checks its log like every other validator, and its own store is correct. But
as soon as there is a file called `lie` beside its settings, it signs false trees: for each
checkpoint, it signs and submits a false one with the same size and a different root. Only its own
key can sign this, so its signature proves the lie.
"""

import sys
from collections.abc import Callable
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any

from ledger_core import Checkpoint, Note, cosign
from ledger_core.units import US_PER_S
from scenarios.run.operators import LIE_FILE
from tangleway.basics.process_options import settings_files
from tangleway.node.process import set_up_logging
from tangleway.node.validator import LedgerJudge, run_validator


class LyingJudge(LedgerJudge):
    """Checks the log like every other validator, but signs false trees while `lies` returns true.

    It does not save its lies, so an audit of its store finds nothing.

    Args:
        given: Positional arguments of `LedgerJudge`.
        lies: Returns whether to sign false trees now.
        named: Keyword arguments of `LedgerJudge`.
    """

    def __init__(self, *given: Any, lies: Callable[[], bool], **named: Any) -> None:  # noqa: ANN401
        super().__init__(*given, **named)
        self._lies = lies

    def cosign(self, note: Note) -> Note | None:
        """Sign the true tree, or a false one of the same size.

        Args:
            note: The log's checkpoint.

        Returns:
            The signed checkpoint, to submit to the node.
        """
        if not self._lies():
            return super().cosign(note)
        lie = Note(other_tree(self.open_note(note)).text())
        line = cosign(self._key_pair, self._name, lie, at_s=self._clock() // US_PER_S)
        return Note(lie.text, (line,))


def other_tree(checkpoint: Checkpoint) -> Checkpoint:
    """Return a checkpoint of the same log and size, but with a different root."""
    root = sha256(b"another tree" + checkpoint.root).digest()
    return Checkpoint(checkpoint.origin, checkpoint.size, root)


def main(arguments: list[str] | None = None) -> int:
    """Run a lying validator and return its exit code.

    Args:
        arguments: Arguments of the command, None for those of the process.
    """
    program = "python -m scenarios.adversaries.lying_validator"
    (config,) = settings_files(
        arguments,
        does=f"A validator that signs false trees once there is a file {LIE_FILE!r} beside its"
        " settings. It is only meant for scenarios and tests.",
        epilog=f"Example: {program} --config validator.toml",
        program=program,
    )
    set_up_logging()
    lie_file = Path(config).with_name(LIE_FILE)
    return run_validator(config, make_judge=partial(LyingJudge, lies=lie_file.exists))


if __name__ == "__main__":
    sys.exit(main())
