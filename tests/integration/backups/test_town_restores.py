"""A restored town sells on no old ledger, and the printed steps bring back all its payments."""

import tempfile
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest

from tests.integration.backups.town_restores import RestoredTown, RestorePlan
from tests.support.processes.postgres_server import store_of

pytestmark = pytest.mark.timeout(900)


@pytest.fixture
def play(monkeypatch, server_program):
    server_program("mosquitto")
    monkeypatch.setenv("TANGLEWAY_ENGINE", "sodium")
    with tempfile.TemporaryDirectory() as name:  # PostgreSQL's user cannot enter `tmp_path`.
        Path(name).chmod(0o755)
        monkeypatch.chdir(name)
        monkeypatch.setenv("XDG_STATE_HOME", f"{name}/state")

        async def run(plan, **options):
            with ExitStack() as stack:
                try:
                    await RestoredTown(plan, stack, **options).play()
                finally:
                    said = [f"{e}:\n{e.read_text()}" for e in sorted(Path().glob("street/?.*"))]
                    print(plan, *said, sep="\n")  # noqa: T201 (shown if the test fails)

        yield run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_old", "fates"),
    [
        (True, ("kept", "kept", "moved")),
        (True, ("moved", "kept", "lost")),
        (False, ("kept", "kept", "restored")),
    ],
)
async def test_printed_restore_steps_bring_a_network_back_on_new_addresses(
    play, postgres_server, is_old, fates
):
    plan = RestorePlan(
        is_old=is_old, moves=True, fates=fates, lost_while_waiting=1, is_last_late=not is_old
    )
    await play(plan, new_store=partial(store_of, postgres_server))


@pytest.mark.slow  # Each seed takes three minutes of real time, so only `make search` plays more.
@pytest.mark.seeds(0)
async def test_random_restores_of_three_machines_lose_nothing(seed, play, server_program):
    for program in ("etcd", "patroni", "postgres"):
        server_program(program)
    await play(RestorePlan.draw(seed))
