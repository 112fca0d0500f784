"""The liar of a scenario: true books, and another tree for everybody else once it is time."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest

from ledger_core import Checkpoint, Note, log_key, validator_key, verify_cosignature
from scenarios.adversaries.lying_validator import LyingJudge, main, other_tree
from tangleway.node.cosigning import CheckpointRole, CheckpointStore
from tangleway.node.errors import DivergedError
from tests.support.node.street import CLEO, NODE_PAIR, HandClock, opened, payments
from tests.support.node.street_judge import batch, signed_note


@asynccontextmanager
async def lying(path: Path) -> AsyncIterator[LyingJudge]:
    """Open a liar's ledger and its judge; its lie begins with the file `lie`."""
    async with opened(path, HandClock()) as state:
        with closing(CheckpointStore(path / "checkpoints.sqlite")) as store:
            yield LyingJudge(
                state,
                store,
                lies=(path / "lie").exists,
                name="toll",
                key_pair=CLEO,
                log=log_key("street", NODE_PAIR.public_key),
                clock=HandClock(),
            )


async def test_lying_validator_cosigns_a_false_root_once_triggered(tmp_path: Path) -> None:
    """The size and the signature are correct, and its store keeps the honest checkpoint."""
    key = validator_key("toll", CLEO.public_key)
    true = signed_note(payments(1))
    async with lying(tmp_path) as judge:
        await judge.take([batch(1, payments(1))])
        honest = judge.cosign(true)
        assert honest is not None
        assert honest.text == true.text
        (tmp_path / "lie").touch()
        lie = judge.cosign(true)
    assert lie is not None
    forged = Checkpoint.parse(lie.text)
    assert forged == other_tree(Checkpoint.parse(true.text))
    assert (forged.size, forged.origin) == (2, "tangleway/street")
    [line] = lie.signatures
    assert verify_cosignature(lie, key, line.signature) > 0
    with closing(CheckpointStore(tmp_path / "checkpoints.sqlite")) as store:
        assert store.read(CheckpointRole.COSIGNED) == honest


async def test_lying_validator_still_refuses_a_checkpoint_not_signed_by_the_log(
    tmp_path: Path,
) -> None:
    (tmp_path / "lie").touch()
    async with lying(tmp_path) as judge:
        with pytest.raises(DivergedError, match="The node sent an invalid checkpoint"):
            judge.cosign(Note(signed_note([]).text, ()))


def test_help_states_its_purpose_and_shows_an_example(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        main(["--help"])
    assert caught.value.code == 0
    said = capsys.readouterr().out
    assert "only meant for scenarios and tests" in " ".join(said.split())
    assert "Example: python -m scenarios.adversaries.lying_validator --config" in said
