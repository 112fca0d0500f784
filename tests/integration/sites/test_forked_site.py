"""`site run` as a new program: it forks its parts, and these behave like separate programs."""

import os
import re
import secrets
import signal
import subprocess
from pathlib import Path

import pytest

from tests.costs import children_of
from tests.integration.support.whole_site import owner_in
from tests.support.processes.running_command import COMMAND, END_S, all_gone
from tests.support.processes.servers import free_port

PARTS = {"node": "tangleway.node", "charger": "charger_agent", "kiosk": "tangleway kiosk run"}


@pytest.fixture
def owner(tmp_path):
    with owner_in(tmp_path) as owner:
        owner.create()
        yield owner
        assert not re.search("Warning|Traceback", owner.said + logs_of(owner))


def start(owner, **options):
    """Start the site without the tests' template, and return the process of each part."""
    with (owner.folder.parent / "site.log").open("w") as log:
        owner.process = subprocess.Popen(
            [COMMAND, "site", "run", owner.folder],
            stdout=log,
            stderr=log,
            env=os.environ | {"PYTHONWARNINGS": "always:This process"},  # "... is multi-threaded"
            **options,
        )
    owner.until_said("is open")
    return {name: int(pid) for name, pid in re.findall(r"(\w+) runs \(process (\d+)", owner.said)}


def logs_of(owner):
    return "".join(file.read_text() for file in (owner.folder / "data/logs").iterdir())


def server_of(owner):
    [server] = (each for each in children_of(owner.process.pid) if name_of(each) == "fork-server")
    return server


def name_of(process):
    return Path(f"/proc/{process}/comm").read_text().strip()


def files_of(process):
    targets = (os.path.realpath(each) for each in Path(f"/proc/{process}/fd").iterdir())
    # Devices and anonymous files have one name for all, and the book of receipts is common.
    return {
        re.sub(r"^/proc/\d+/fd/", "", x) for x in targets if not re.search("/dev/|anon_|issued", x)
    }


def has_in_memory(process, text):
    with Path(f"/proc/{process}/mem").open("rb", buffering=0) as memory:
        maps = Path(f"/proc/{process}/maps").read_text()
        for first, end in re.findall(r"^(\w+)-(\w+) rw-p", maps, re.MULTILINE):
            memory.seek(int(first, 16))
            if text.encode() in memory.read(int(end, 16) - int(first, 16)):
                return True
    return False


def test_forked_processes_share_no_secrets_or_files_and_a_killed_one_restarts(
    owner, tmp_path, monkeypatch
):
    secret = secrets.token_hex()
    monkeypatch.setenv("PYTHONPATH", ".", prepend=os.pathsep)  # That is not the site's folder.
    (owner.folder / "secrets.py").write_text("PASSWORD = 'not a standard module'")
    owner.edit(r"^# notify = .*", f'notify = "http://127.0.0.1:{free_port()}/{secret}"')
    with (tmp_path / "of the shell").open("w") as file:
        parts = start(owner, pass_fds=[file.fileno()], cwd=owner.folder.parent)
    command, server = owner.process.pid, server_of(owner)

    assert children_of(server) == set(parts.values())
    for name, program in PARTS.items():
        assert name_of(parts[name]) == name
        assert f" -m {program} " in Path(f"/proc/{parts[name]}/cmdline").read_text()

    assert has_in_memory(command, secret)
    assert not has_in_memory(server, secret)
    own_files = [files_of(each) for each in (server, *parts.values())]
    assert sum(map(len, own_files)) == len(set().union(*own_files))
    shared = files_of(command) & set().union(*own_files)
    assert len(shared) == len(parts), "only the pipe of each part's output"
    assert all(each.startswith("pipe:") for each in shared)

    os.kill(parts["charger"], signal.SIGKILL)
    owner.until_said("charger has died .*SIGKILL")
    owner.until_said("charger runs again")
    again = int(re.findall(r"runs again \(process (\d+)", owner.said)[0])
    assert again in children_of(command)

    with all_gone([server, again, parts["node"], parts["kiosk"]]):
        owner.process.kill()
    assert owner.process.wait(END_S) == -signal.SIGKILL


@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGTERM, 0), pytest.param(signal.SIGINT, 130, marks=pytest.mark.slow)],
)
def test_signal_to_fork_server_and_command_shuts_all_processes_down_cleanly(owner, number, code):
    parts = start(owner)
    with all_gone([server := server_of(owner), *parts.values()]):
        os.kill(server, number)
        owner.process.send_signal(number)

    assert owner.process.wait(END_S) == code
    assert "has died" not in owner.said
    assert '"event": "stopped"' in (owner.folder / "data/logs/node.log").read_text()
