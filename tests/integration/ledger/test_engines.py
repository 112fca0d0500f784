"""A node verifies with the engine that its settings name, and says which one that is."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import pytest

from ledger_core import EngineError, Verdict
from ledger_core.engines.lanes import check_machine
from tests.support.ledger.compiled_kernels import HAS_NUMBA, needs_numba
from tests.support.processes.node_process import ANN, BEN, NodeSite, running_node


@pytest.fixture(scope="module")
def compiled() -> None:
    """Compile lanes, or wait until another worker has; skip where they can not run."""
    try:
        check_machine()
    except EngineError as error:
        pytest.skip(str(error))
    subprocess.run([sys.executable, "-m", "ledger_core.engines.compiled_code"], check=True)


def engine_line(site: NodeSite) -> dict[str, str]:
    """Return what the node has logged about its engine."""
    lines = [json.loads(line) for line in site.log.splitlines()]
    [found] = [line for line in lines if line["event"] == "engine"]
    assert isinstance(found, dict)
    return found


@pytest.mark.usefixtures("compiled")
@pytest.mark.parametrize("engine", ["auto", "lanes"])
async def test_node_with_the_compiled_engine_accepts_valid_and_rejects_forged_signatures(
    tmp_path: Path, engine: str
) -> None:
    """The compiled code is loaded before the node serves."""
    async with running_node(tmp_path, engine=engine) as site, site.client() as client:
        assert engine_line(site)["name"] == "lanes"
        forged = site.pay(ANN, BEN, sequence=0).copy()
        forged["signature"][..., 40] ^= 1
        refused, paid = await client.submit([forged, site.pay(ANN, BEN, sequence=0)])
        assert (refused.verdict, paid.verdict) == (Verdict.BAD_SIGNATURE, Verdict.ACCEPTED)


@pytest.mark.skipif(HAS_NUMBA, reason="`make plain` runs this")
async def test_a_node_without_numba_starts_with_libsodium(tmp_path: Path) -> None:
    """Even if its settings name `lanes`, the node accepts payments and logs what to install."""
    async with running_node(tmp_path, engine="lanes") as site, site.client() as client:
        line = engine_line(site)
        assert (line["name"], line["level"]) == ("sodium", "warning")
        assert "[fast]" in line["reason"]
        [paid] = await client.submit(site.pay(ANN, BEN, sequence=0))
        assert paid.verdict == Verdict.ACCEPTED


@needs_numba
async def test_node_accepts_payments_while_its_fast_engine_is_still_compiling(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Meanwhile libsodium verifies, and the node's shutdown is not delayed."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    async with running_node(tmp_path, engine="auto") as site, site.client() as client:
        [paid] = await client.submit(site.pay(ANN, BEN, sequence=0))
        assert paid.verdict == Verdict.ACCEPTED
        assert '"event": "engine"' not in site.log


@needs_numba
async def test_node_that_requires_the_compiled_engine_refuses_a_world_writable_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It exits with 2 and gives the remedy."""
    cache = tmp_path / "cache"
    cache.mkdir()
    (cache / "tangleway").mkdir()
    (cache / "tangleway").chmod(0o777)
    monkeypatch.setenv("XDG_CACHE_HOME", str(cache))
    site = NodeSite(tmp_path)
    site.prepare(engine="lanes")
    code, sentence = await asyncio.to_thread(site.fail)
    assert code == 2
    assert "other users can write to" in sentence
