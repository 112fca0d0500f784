"""A script that applies large batches gets the compiled engines without asking, and never waits."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from ledger_core.engines.automatic import SIGNATURES_MIN
from ledger_core.engines.compiled_code import find_folder, is_compiled, start_compiler
from tests.support.ledger.compiled_kernels import needs_numba
from tests.support.shares import slow_after

pytestmark = needs_numba

SCRIPT = """
import json, sys
import numpy as np
import ledger_core as lc
{before}
car, site = lc.KeyPair.generate(), lc.KeyPair.generate()
ledger = lc.Ledger(lc.genesis(car, network=1, target=car.public_key, amount=50, issued_at=0))
fields = dict(target=site.public_key, amount=1, network=1, parents=(ledger.genesis_id,) * 2)
some = [lc.transfer(car, sequence=n, issued_at=0, valid_for=60, **fields) for n in range(64)]
data = bytearray(np.stack(some).tobytes() * ({size} // 64))
data[-10] ^= 1
batches = lc.parse_records(bytes(data)).reshape(-1, {batch})
verdicts = [code for batch in batches for code in ledger.apply(batch, at=1).tolist()]
cache = sys.modules["numba"].config.CACHE_DIR if "numba" in sys.modules else None
print(json.dumps([lc.judging_in_use(), cache, lc.engine_in_use().reason, verdicts]))
"""


def run_script(before="", size=SIGNATURES_MIN, batch=None):
    """Return the batch engine, Numba's cache (None if not loaded), a reason and the verdicts."""
    script = SCRIPT.format(before=before, size=size, batch=batch or size)
    command = [sys.executable, "-W", "error", "-c", script]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return json.loads(done.stdout)


@pytest.fixture(scope="module", autouse=True)
def full_cache():
    assert start_compiler(is_watched=False).wait() == 0


def test_large_batch_uses_the_cached_compiled_engine_with_identical_verdicts():
    forbid_compiling = "import numba.core.compiler as c; c.compile_extra = None"
    engine, cache, _, verdicts = run_script(forbid_compiling)
    assert (engine, cache) == ("kernels", os.environ.get("NUMBA_CACHE_DIR", ""))
    assert run_script("lc.use_engine('sodium')") == ["numpy", None, "It was chosen.", verdicts]
    assert len(set(verdicts)) > 3


def test_many_batches_of_16_also_switch_to_the_compiled_engine():
    assert run_script(batch=16)[0] == "kernels"


@pytest.mark.parametrize(
    ("before", "size"), [("", 8_192), ("lc.use_judging('numpy')", SIGNATURES_MIN)]
)
def test_small_job_or_explicit_numpy_engine_does_not_load_numba(before, size):
    assert run_script(before, size)[:2] == ["numpy", None]


def test_unusable_cache_folder_falls_back_to_the_numpy_engine(monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", os.devnull)
    engine, cache, reason, _ = run_script()
    assert (engine, cache) == ("numpy", None)
    assert "point XDG_CACHE_HOME" in reason


def test_first_run_starts_background_compilation_without_waiting_for_it(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    lock = find_folder() / "lock"
    os.mkfifo(lock)  # The compiler waits here until this test opens the other end.
    engine, cache, reason, _ = run_script()
    assert (engine, cache) == ("numpy", None)
    assert "being compiled" in reason

    lock.with_name("digests.json").write_text("{}")
    lock.with_name("compiled").touch()
    assert lock.read_text() == ""


NODE = """
import ledger_core
from tangleway.node.process.engine_start import EngineStart
with EngineStart("auto") as start:
    start.wait_briefly()
    print(ledger_core.judging_in_use())
    start.wait()
print(ledger_core.judging_in_use())
"""


def zero_a_block(file):
    with file.open("r+b") as opened:
        opened.seek(8_192)
        opened.write(bytes(4_096))


@pytest.fixture
def cache_copy(tmp_path, monkeypatch):
    good = find_folder()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    shutil.copytree(good, find_folder(), dirs_exist_ok=True)
    assert is_compiled(find_folder())
    return find_folder()


@pytest.mark.parametrize("pattern", ["*/*.nbc", "*/*.nbi", "digests.json"])
@pytest.mark.parametrize("damage", [zero_a_block, lambda file: file.write_bytes(b""), os.unlink])
def test_damaged_compile_cache_is_detected_before_loading(cache_copy, pattern, damage):
    recorded = (cache_copy / "digests.json").read_text()
    files = (file for file in cache_copy.glob(pattern) if file.name in recorded + "digests.json")
    damage(next(files))
    assert not is_compiled(cache_copy)


@pytest.mark.parametrize("program", slow_after(1, ["script", "node"]))
def test_damaged_compile_cache_is_rebuilt_while_the_numpy_engine_runs(cache_copy, program):
    zero_a_block(max(cache_copy.glob("kernels_*/tables.*.nbc"), key=os.path.getsize))
    if program == "node":
        done = subprocess.run([sys.executable, "-c", NODE], capture_output=True, check=True)
        assert (done.stdout.split(), done.stderr) == ([b"numpy", b"kernels"], b"")
    else:
        assert run_script()[:2] == ["numpy", None]
        assert start_compiler(is_watched=False).wait() == 0  # It waits for the script's compiler.
        assert run_script()[0] == "kernels"
    assert is_compiled(cache_copy)
