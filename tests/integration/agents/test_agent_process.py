"""An agent as a process: ready lines, exit codes, signals, and one sentence for what is wrong."""

import asyncio
import json
import signal
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from ledger_core import KeyPair
from tangleway.runtime import SystemClock, embedded_broker
from tangleway.runtime.discovery.watching import watch_telemetry
from tangleway.settings import write_key
from tests.support.patience import until
from tests.support.processes.forked_process import ForkedProcess, template
from tests.support.processes.servers import NETWORK, PATIENCE_S, LiveNode, free_port, live_node


@dataclass(frozen=True)
class Agents:
    """A process with agents in it, and the file of its standard error."""

    process: ForkedProcess
    errors: Path

    def said(self) -> list[str]:
        """Return what it has said on standard error: whole lines."""
        return [line for line in self.errors.read_text().splitlines(True) if line.endswith("\n")]


@dataclass
class Street:
    """A node, a broker and a folder for agents."""

    folder: Path
    node: LiveNode
    broker: str
    started: list[Agents]

    def config(self, name: str, **changes: str) -> Path:
        """Write an agent's key and settings; return the settings file."""
        key_file = self.folder / f"{name}.key"
        if not key_file.exists():
            write_key(key_file, KeyPair.generate())
        keys = {"network": NETWORK, "then": "wait", "broker": self.broker} | changes
        path = self.folder / f"{name}.toml"
        path.write_text(
            f'name = "{name}"\nkey_file = "{name}.key"\njournal = "{name}.db"\n'
            f'network = "{keys["network"]}"\nthen = "{keys["then"]}"\n'
            f'listen = "{keys.get("listen", "tcp://127.0.0.1:*")}"\n'
            f'[ledger]\nendpoint = "{self.node.endpoint}"\n'
            f'node_key = "{self.node.node_key.hex()}"\n'
            f'[broker]\nurl = "{keys["broker"]}"\n',
            encoding="utf-8",
        )
        return path

    def start(self, *configs: Path) -> Agents:
        """Start one process with an agent for each settings file."""
        options = [part for config in configs for part in ("--config", str(config))]
        path = self.folder / f"errors-{len(self.started)}"
        with path.open("w") as errors:
            process = template().fork("tests.integration.agents.toy_agent", *options, errors=errors)
        self.started.append(Agents(process, path))
        return self.started[-1]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LiveNode]:
    """Yield a node that all tests of this file share: each brings its own keys."""
    with live_node(tmp_path_factory.mktemp("node")) as found:
        yield found


@pytest.fixture
async def street(tmp_path: Path, node: LiveNode) -> AsyncIterator[Street]:
    """Yield a street whose processes all end."""
    async with embedded_broker() as broker:
        street = Street(tmp_path, node, broker, [])
        yield street
        for agents in street.started:
            agents.process.send_signal(signal.SIGKILL)
            await asyncio.to_thread(agents.process.wait, PATIENCE_S)
            agents.process.stdout.close()


async def line(agents: Agents) -> dict[str, Any]:
    """Return the next line that a process says, as JSON."""
    found: dict[str, Any] = json.loads(await asyncio.to_thread(agents.process.stdout.readline))
    return found


async def ending(agents: Agents) -> tuple[int, list[str]]:
    """Return a process's exit code and what it has said on standard error."""
    code = await asyncio.to_thread(agents.process.wait, PATIENCE_S)
    return code, agents.said()


async def test_agent_prints_a_ready_line_and_exits_with_0_when_done(street: Street) -> None:
    agents = street.start(street.config("north", then="end"))
    assert await line(agents) == {"event": "ready", "name": "north"}
    facts = await line(agents)
    assert (facts["boot"], facts["balance"]) == (1, 0)
    code, said = await ending(agents)
    assert code == 0
    assert all(json.loads(each)["agent"] == "north" for each in said), said


async def test_each_start_has_a_higher_boot_number_and_different_randomness(street: Street) -> None:
    found = []
    for _ in range(2):
        agents = street.start(street.config("north", then="end"))
        await line(agents)
        found.append(await line(agents))
        assert (await ending(agents))[0] == 0
    assert [each["boot"] for each in found] == [1, 2]
    assert found[0]["chance"] != found[1]["chance"]


@pytest.mark.parametrize(("number", "code"), [(signal.SIGTERM, 0), (signal.SIGINT, 130)])
async def test_sigterm_and_sigint_stop_the_agent_cleanly_and_publish_it_as_offline(
    street: Street, number: signal.Signals, code: int
) -> None:
    agents = street.start(street.config("north"))
    await line(agents)
    await line(agents)
    states = []
    async with asyncio.timeout(PATIENCE_S):
        watching = watch_telemetry(street.broker, network=NETWORK, clock=SystemClock())
        async for news in watching:
            states.append(news.fields["online"])
            if not news.fields["online"]:
                break
            agents.process.send_signal(number)  # more than once where the broker repeats itself
            agents.process.send_signal(number)
        await watching.aclose()
    assert states[-1] is False
    assert (await ending(agents))[0] == code


async def test_several_agents_share_a_process(street: Street) -> None:
    """Each of them is ready, and the process ends when the last has ended."""
    configs = [street.config(name, then="end") for name in ("a", "b", "c")]
    agents = street.start(*configs)
    said = [await line(agents) for _ in range(6)]
    ready = {each["name"] for each in said if each["event"] == "ready"}
    assert ready == {"a", "b", "c"}
    assert len({each["endpoint"] for each in said if each["event"] == "facts"}) == 3
    assert (await ending(agents))[0] == 0


@pytest.mark.parametrize(
    ("then", "code", "sentence"),
    [
        ("refuse", 4, "nobody wants a toy; build a charger"),
        ("fail", 1, "the toy stopped because of a bug: "),
    ],
)
async def test_failing_agent_ends_its_process_with_an_exit_code_and_one_message(
    street: Street, then: str, code: int, sentence: str
) -> None:
    """Other agents in the process end too."""
    agents = street.start(street.config("good"), street.config("bad", then=then))
    found, said = await ending(agents)
    assert found == code
    failed = [line for each in said if (line := json.loads(each))["event"] == "failed"]
    assert [line["reason"].startswith(sentence) for line in failed] == [True], "it is told once"
    if then == "fail":
        assert "a toy broke" in failed[0]["exception"]


async def test_invalid_settings_exit_with_2_and_an_explanation(street: Street) -> None:
    """The cases are an unknown key, a missing key file and the wrong network."""
    unknown = street.config("north")
    unknown.write_text(unknown.read_text().replace("[broker]", "[brokr]"))
    keyless = street.config("south")
    (street.folder / "south.key").unlink()
    foreign = street.config("west", network="other")
    found = await asyncio.gather(*(sentence(street, each) for each in (unknown, keyless, foreign)))
    assert found[0].startswith(f"2: {unknown}: brokr is unknown here; allowed: name, network, ")
    assert found[1].startswith(f"2: {street.folder}/south.key: this key file does not exist: ")
    assert found[2] == (
        f"2: the node at {street.node.endpoint} has the ledger of 'test', not of 'other': name "
        "another node, or that network"
    )


async def sentence(street: Street, config: Path) -> str:
    """Return exit code and last sentence of an agent that can not start."""
    code, said = await ending(street.start(config))
    reported = [each for line in said if (each := json.loads(line))["event"] == "failed"]
    assert len(reported) == 1, said  # others may still say what they do while it ends
    return f"{code}: {reported[0]['reason']}"


async def test_port_in_use_exits_with_3_and_names_the_port(street: Street) -> None:
    agents = street.start(street.config("first"))
    await line(agents)
    endpoint = (await line(agents))["endpoint"]
    assert await sentence(street, street.config("second", listen=endpoint)) == (
        f"3: {endpoint} is in use: stop the program that listens there, or choose another port"
    )


async def test_agent_starts_and_logs_a_warning_if_the_broker_is_offline(street: Street) -> None:
    offline = f"mqtt://127.0.0.1:{free_port()}"
    agents = street.start(street.config("north", broker=offline))
    assert (await line(agents))["event"] == "ready"
    assert (await line(agents))["event"] == "facts"
    words = "the broker is away; trying again for ever"
    await until(lambda: any(json.loads(each)["event"] == words for each in agents.said()), words)
    agents.process.send_signal(signal.SIGTERM)
    assert (await ending(agents))[0] == 0


async def test_agent_without_config_prints_its_usage_and_exits_with_2(street: Street) -> None:
    code, said = await ending(street.start())
    assert code == 2
    assert "--config" in said[-1]
