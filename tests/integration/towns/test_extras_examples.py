"""The manual's examples of a till and a feeder run as written."""

import re
import shlex
import tomllib
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tests.integration.support.town_owners import owners_in
from tests.integration.support.whole_site import page_commands, wait_for
from tests.support.processes import forked_process
from tests.support.processes.servers import free_port
from tests.support.project import ROOT


@pytest.mark.parametrize(
    ("page", "heading", "name"),
    [("trips.md", "Run a till", "till"), ("feeders.md", "Sell capacity", "feeder")],
)
def test_example_is_ready_once_it_has_its_broker(tmp_path, monkeypatch, page, heading, name):
    def output_until(words, *, broker):
        Path(f"{name}.toml").write_text(settings.replace("mqtt://…", broker))
        log = Path(f"{name}.log")
        with log.open("w") as output:
            command = [forked_process.COMMAND, *shlex.split(run)[1:]]
            process = forked_process.start(command, stdout=output, stderr=output)
        try:
            wait_for(lambda: words in log.read_text() or process.poll() is not None, words)
            assert process.poll() is None, log.read_text()
        finally:
            process.terminate()
            process.wait()
        return log.read_text()

    section = (ROOT / "docs/extras" / page).read_text("utf-8").split(f"## {heading}\n")[1]
    new_key, run = page_commands(f"extras/{page}", heading)
    with owners_in(tmp_path, monkeypatch) as town:
        town.found()
        network = tomllib.loads(Path("street/agents.toml").read_text())
        settings = re.search(r"```toml\n(.*?)```", section, re.DOTALL)[1]
        for old, new in {
            "tcp://127.0.0.1:5600": network["ledger"]["endpoint"],
            'node_key = "…': f'node_key = "{network["ledger"]["node_key"]}',
            'key = "…': f'key = "{KeyPair.generate().public_key.hex()}',
        }.items():
            settings = settings.replace(old, new)
        town.type(new_key)

        absent = f"mqtt://127.0.0.1:{free_port()}"
        assert "ready" not in output_until("correct url in [broker]", broker=absent)
        invitation = tomllib.loads(Path("street/invitation.toml").read_text())
        output_until('"ready"', broker=invitation["operators"][0]["broker"])
