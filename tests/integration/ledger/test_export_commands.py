"""`ledger export` and `ledger import` as people call them, and killed on the way."""

import json
import re
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path

import numpy as np
import pytest

from ledger_core import RECORD
from tangleway.node.audit import audit
from tangleway.node.cosigning.policies import write_policy
from tests.integration.ledger.command_results import tangleway
from tests.support.node.damaged_files import content
from tests.support.node.stored_town import POLICY, Town, put_down, town_with_history
from tests.support.node.street import GENESIS
from tests.support.processes.node_process import END_S
from tests.support.processes.running_command import COMMAND

LOOK_AGAIN_S = 0.002
"""Judging a batch of a thousand records takes twenty times as long. [s]"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give a folder with a ledger, its genesis and its policy."""
    path = tmp_path_factory.mktemp("ledger")
    put_down(town_with_history(2), path / "data")
    (path / "genesis").write_bytes(GENESIS.tobytes())
    write_policy(path / "policy.toml", POLICY)
    return path


@pytest.mark.parametrize("form", ["records", "jsonl", "tiles"])
def test_exported_ledger_imports_and_verifies_in_each_format(
    folder: Path, tmp_path: Path, form: str
) -> None:
    code, output, complaint = tangleway(
        "ledger", "export", folder, "-o", tmp_path / "out" / form, "--format", form, "--json"
    )
    assert (code, complaint) == (0, "")
    facts = json.loads(output)
    assert (facts["format"], facts["first"], facts["records"]) == (form, 0, 31)
    code, output, complaint = tangleway(
        *("ledger", "import", tmp_path / "out" / form, "--data", tmp_path / "copy"),
        *("--genesis", folder / "genesis", "--policy", folder / "policy.toml", "--json"),
    )
    assert code == 0, complaint
    assert re.fullmatch(r"(\d+ of 31 transactions judged\n)*", complaint), "progress, if slow"
    found = json.loads(output)
    assert (found["format"], found["records"]) == (form, 31)
    assert bool(found["checked"]) == (form != "jsonl")
    code, output, _ = tangleway(
        "ledger", "verify", tmp_path / "copy", "--policy", folder / "policy.toml", "--json"
    )
    assert code == 0
    assert json.loads(output)["ok"] is True


def test_jsonl_export_prints_only_the_requested_range_to_stdout(folder: Path) -> None:
    code, output, complaint = tangleway(
        *("ledger", "export", folder, "-o", "-", "--format", "jsonl", "--from", "1", "--to", "4")
    )
    assert (code, complaint) == (0, "")
    assert [json.loads(line)["position"] for line in output.splitlines()] == [1, 2, 3]


def test_records_export_prints_a_summary_and_is_readable_with_numpy(
    folder: Path, tmp_path: Path
) -> None:
    code, output, _ = tangleway(
        "ledger", "export", folder / "data", "-o", tmp_path / "f", "--format", "records"
    )
    assert code == 0
    assert "records      31\n" in output
    assert len(np.fromfile(tmp_path / "f", RECORD)) == 31


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        (("-o", "-", "--format", "records"), 2, "only --format jsonl can be printed"),
        (("-o", "-", "--format", "jsonl", "--json"), 2, "only --format jsonl can be printed"),
        (("-o", "x", "--format", "tiles", "--from", "3"), 2, "leave out --from and --to"),
        (("-o", "x", "--format", "paper"), 2, "paper"),
        (("-o", "x", "--format", "jsonl", "--from", "50"), 2, "name existing positions"),
        (("-o", "genesis/x", "--format", "jsonl"), 2, "cannot be created"),
    ],
)
def test_invalid_export_options_exit_with_an_explanation_and_write_nothing(
    folder: Path, words: tuple[str, ...], code: int, said: str
) -> None:
    before = sorted(folder.iterdir())
    placed = (folder / word if word in ("x", "genesis/x") else word for word in words)
    found, output, complaint = tangleway("ledger", "export", folder / "data", *placed)
    assert (found, output) == (code, "")
    assert said in complaint
    assert sorted(folder.iterdir()) == before


def test_a_forged_export_is_refused(folder: Path, tmp_path: Path) -> None:
    """Altered files end with 5, a record that breaks a rule with 6, and no directory appears."""
    path = tmp_path / "f"
    tangleway("ledger", "export", folder, "-o", path, "--format", "jsonl")
    lines = path.read_text().splitlines()
    words = ("ledger", "import", path, "--data", tmp_path / "new", "--genesis", folder / "genesis")
    path.write_text("\n".join([lines[0], lines[1].replace('"amount":5', '"amount":6')]))
    code, _, complaint = tangleway(*words)
    assert (code, "line 2 is not a transaction" in complaint) == (5, True)
    path.write_text("\n".join([*lines[:5], *(line for line in lines[10:11])]))
    code, _, complaint = tangleway(*words)
    assert code == 5
    again = [json.loads(line) | {"position": 31, "batch": 31} for line in lines[1:2]]
    again[0]["at_us"] = json.loads(lines[-1])["at_us"]
    path.write_text("\n".join([*lines, json.dumps(again[0])]))
    code, _, complaint = tangleway(*words)
    assert (code, "position 31 breaks the rules" in complaint) == (6, True)
    assert list(tmp_path.glob("new*")) == []


def big(path: Path) -> Path:
    """Write down a ledger that takes a moment to judge."""
    town = Town()
    for _ in range(5):
        town.batch(town.pay(1_000))
    return put_down(town, path)


@pytest.fixture(scope="module")
def exported(folder: Path) -> Path:
    """Give the export of a larger ledger."""
    tangleway(
        "ledger", "export", big(folder / "big"), "-o", folder / "big.bin", "--format", "records"
    )
    return folder / "big.bin"


def started(*words: object) -> subprocess.Popen[bytes]:
    """Start the command."""
    return subprocess.Popen(
        [COMMAND, *(str(word) for word in words)],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )


@pytest.mark.parametrize("written", [1, 600_000])
def test_killed_import_leaves_no_seemingly_complete_ledger_and_can_be_repeated(
    folder: Path, exported: Path, tmp_path: Path, written: int
) -> None:
    data, part = tmp_path / "new", tmp_path / "new.part"
    words = ("ledger", "import", exported, "--data", data, "--genesis", folder / "genesis")
    with started(*words) as process:
        deadline_s = time.monotonic() + END_S
        while size(part) < written and process.poll() is None:
            assert time.monotonic() < deadline_s
            with suppress(subprocess.TimeoutExpired):
                process.wait(LOOK_AGAIN_S)
        process.send_signal(signal.SIGKILL)
    assert not data.exists()
    assert part.is_dir()
    code, output, complaint = tangleway("ledger", "verify", part)
    assert code in {2, 6}, output
    assert "import again" in output or "has no ledger" in complaint
    assert tangleway(*words)[0] == 0
    assert not part.exists()
    assert content(data).entries == content(folder / "big").entries
    assert audit(data, policy=POLICY).ok


def size(part: Path) -> int:
    """Return how much of a ledger there is."""
    files = part.glob("log.sqlite*") if part.is_dir() else ()
    try:
        return sum(path.stat().st_size for path in files)
    except FileNotFoundError:
        return 0


@pytest.mark.parametrize("form", ["records", "tiles"])
def test_killed_export_leaves_no_seemingly_complete_output_and_can_be_repeated(
    folder: Path, exported: Path, tmp_path: Path, form: str
) -> None:
    path = tmp_path / "out"
    words = ("ledger", "export", folder / "big", "-o", path, "--format", form)
    with started(*words) as process:
        deadline_s = time.monotonic() + END_S
        while not any(tmp_path.rglob("*.part")) and process.poll() is None:
            assert time.monotonic() < deadline_s
            with suppress(subprocess.TimeoutExpired):
                process.wait(LOOK_AGAIN_S)
        process.send_signal(signal.SIGKILL)
    whole = path / "checkpoint" if form == "tiles" else tmp_path / "out.json"
    assert not whole.exists()
    assert tangleway(*words)[0] == 0
    code, _, complaint = tangleway(
        "ledger", "import", path, "--data", tmp_path / "new", "--genesis", folder / "genesis"
    )
    assert code == 0, complaint
    assert audit(tmp_path / "new").size == 5_001
    assert exported.exists()
