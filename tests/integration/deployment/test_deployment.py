"""The files of the folder `deployment` do what they say: units are sound, the two nodes serve."""

import json
import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import aiomqtt
import pytest
import yaml

from tangleway.operations.sites.layout import OCPP_PORTS
from tests.support.processes.postgres_server import PostgresServer, store_of
from tests.support.processes.running_command import COMMAND, run_command, run_here
from tests.support.processes.servers import free_port
from tests.support.project import ROOT

DEPLOYMENT = ROOT / "deployment"

PLACED = "/opt/tangleway/bin/tangleway"
"""Where the units expect the command."""


def test_systemd_units_pass_systemd_analyze_verify(tmp_path: Path) -> None:
    program = shutil.which("systemd-analyze")
    if program is None:
        pytest.skip("systemd-analyze is not installed")
    units = [path for path in DEPLOYMENT.iterdir() if path.suffix in {".service", ".timer"}]
    for path in units:
        text = path.read_text("utf-8")
        (tmp_path / path.name).write_text(text.replace(PLACED, str(COMMAND)))
    assert len(units) == 5
    done = subprocess.run(
        [program, "verify", *(tmp_path / path.name for path in units)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_docker_context_includes_only_sources_so_no_key_gets_into_an_image() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    packages = project["tool"]["hatch"]["build"]["targets"]["wheel"]["packages"]
    ignored = [
        line
        for line in (ROOT / ".dockerignore").read_text("utf-8").splitlines()
        if not line.startswith("#")
    ]
    assert ignored[0] == "*"
    given = {line[1:] for line in ignored if line.startswith("!")}
    assert given == {"LICENSE", "README.md", "pyproject.toml", "uv.lock", "examples", *packages}


@pytest.mark.parametrize("file", ["Dockerfile", "tangleway@.service"])
def test_deployment_installs_with_precompiled_bytecode_and_the_modbus_extra(file):
    text = re.sub(r"\\\n#?", "", (DEPLOYMENT / file).read_text("utf-8"))
    [options] = re.findall(r"uv sync ([^&\n]*)", text)
    assert "--compile-bytecode" in options
    assert "--extra modbus" in options


@pytest.mark.parametrize("file", ["Dockerfile", "tangleway@.service", "tangleway-site@.service"])
def test_a_service_may_open_a_serial_port(file):
    text = (DEPLOYMENT / file).read_text("utf-8")
    assert re.search("^(SupplementaryGroups=|RUN useradd .*--groups )dialout", text, re.MULTILINE)


def compose() -> dict[str, Any]:
    """Return the compose file."""
    found = yaml.safe_load((DEPLOYMENT / "compose.yaml").read_text("utf-8"))
    assert isinstance(found, dict)
    return found


def test_every_compose_service_has_a_healthcheck_log_rotation_and_restart_policy() -> None:
    for name, service in compose()["services"].items():
        assert service["healthcheck"]["test"][0] == "CMD", name
        assert service["logging"]["driver"] == "local", name  # rotated by itself
        assert service["restart"] == "always", name


@pytest.mark.parametrize("empty", ["POSTGRES_PASSWORD", "NODE_KEY", None])
def test_compose_stack_refuses_to_start_with_an_empty_password_or_node_key(empty):
    services = compose()["services"]
    for node in ("node", "second-node"):
        assert services[node]["depends_on"] == {"database": {"condition": "service_healthy"}}
    guard = [word.replace("$$", "$") for word in services["database"]["entrypoint"][:-1]]
    given = {name: "" if name == empty else "set" for name in services["database"]["environment"]}
    done = subprocess.run(
        [*guard, "echo", "started"],
        env=os.environ | given,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout == ("" if empty else "started\n")
    assert not empty or f"{empty}: put it into .env" in done.stderr


@pytest.fixture
def composed_broker(tmp_path: Path, server_program: Callable[[str], Path]) -> Iterator[int]:
    """Run a broker with the settings of the compose file and one user; yield its port."""
    program, port, passwords = server_program("mosquitto"), free_port(), tmp_path / "passwords"
    make = ["mosquitto_passwd", "-c", "-b", passwords, "site", "secret"]
    subprocess.run(make, check=True, capture_output=True)
    settings = (DEPLOYMENT / "mosquitto.conf").read_text("utf-8")
    settings = settings.replace("listener 1883", f"user root\nlistener {port} 127.0.0.1")
    config = tmp_path / "mosquitto.conf"
    config.write_text(settings.replace("/mosquitto/config/passwords", str(passwords)))
    with subprocess.Popen([program, "-c", config], stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stderr is not None
            assert any(line.endswith(" running\n") for line in process.stderr)
            yield port
        finally:
            process.terminate()


async def test_compose_broker_listens_on_localhost_and_rejects_anonymous_clients(
    composed_broker: int,
) -> None:
    """Any client that could publish there could command the devices."""
    broker = compose()["services"]["broker"]
    assert broker["ports"] == ["127.0.0.1:1883:1883"]
    assert "./mosquitto.conf:/mosquitto/config/mosquitto.conf:ro" in broker["volumes"]
    async with aiomqtt.Client("127.0.0.1", composed_broker, username="site", password="secret"):
        pass
    with pytest.raises(aiomqtt.MqttError, match="Not authorized"):
        async with aiomqtt.Client("127.0.0.1", composed_broker):
            pass


@contextmanager
def running(service: dict[str, Any], places: dict[str, str]) -> Iterator[subprocess.Popen[str]]:
    """Run a service's command as the file has it, with other places, as long as the block lasts."""
    words = [places.get(word, word) for word in service["command"].split()]
    given = {name: places.get(name, str(value)) for name, value in service["environment"].items()}
    with subprocess.Popen(
        [COMMAND, *words], env={**os.environ, **given}, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            yield process
        finally:
            process.terminate()


def test_compose_nodes_run_as_active_and_standby_and_pass_the_healthcheck(
    tmp_path: Path, postgres_server: PostgresServer
) -> None:
    """The healthcheck fails once both have stopped."""
    assert run_here("ledger", "new", "street", "--folder", str(tmp_path / "street")).returncode == 0
    services, store = compose()["services"], store_of(postgres_server)
    ports = {name: free_port() for name in ("node", "second-node")}
    keys: list[str] = []
    with ExitStack() as stack:
        for name, port in ports.items():
            places = {
                "/etc/tangleway/node.toml": str(tmp_path / "street" / "node" / "node.toml"),
                "TANGLEWAY_STORE": store,
                "TANGLEWAY_BIND": f"tcp://127.0.0.1:{port}",
                "TANGLEWAY_PUBLISH": f"tcp://127.0.0.1:{free_port()}",
                "TANGLEWAY_DATA": str(tmp_path / name),
            }
            process = stack.enter_context(running(services[name], places))
            assert process.stdout is not None
            reported = json.loads(process.stdout.readline())
            assert reported["event"] == ("ready" if name == "node" else "standby")
            keys.append(reported.get("node_key"))
        endpoints = ",".join(f"tcp://127.0.0.1:{port}" for port in ports.values())
        check = [
            {
                "${NODE_KEY:-}": keys[0],
                "tcp://node:5600,tcp://second-node:5600": endpoints,
            }.get(word, word)
            for word in services["node"]["healthcheck"]["test"][2:]
        ]
        done = run_command(*check)
        assert done.returncode == 0, done.stdout + done.stderr
    assert run_command(*check).returncode == 3


@pytest.mark.parametrize("unit", sorted(each.name for each in DEPLOYMENT.glob("*.service")))
def test_systemd_rates_the_exposure_of_each_unit_below_4(unit):
    program = shutil.which("systemd-analyze")
    if program is None:
        pytest.skip("systemd-analyze is not installed")
    words = [program, "security", "--offline=true", "--threshold=39", DEPLOYMENT / unit]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("unit", ["tangleway@", "tangleway-site@", "tangleway-ledger@"])
def test_hardening_leaves_serial_lines_compiled_engines_and_the_clocks_state_usable(unit):
    text = (DEPLOYMENT / f"{unit}.service").read_text("utf-8")
    settings = dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))

    assert settings.keys().isdisjoint({"MemoryDenyWriteExecute", "ProcSubset", "ProtectClock"})
    assert not {"SupplementaryGroups", "PrivateDevices"} <= settings.keys()
    assert {"adjtimex", "clock_adjtime"} <= set(settings["SystemCallFilter"].split())


def test_units_show_an_empty_home_folder_so_that_postgresql_can_use_tls():
    for unit in DEPLOYMENT.glob("*.service"):
        assert re.findall(r"^ProtectHome=(.*)", unit.read_text("utf-8"), re.MULTILINE) == ["tmpfs"]


def test_container_of_a_site_publishes_the_ports_of_both_ocpp_versions():
    published = compose()["services"]["site"]["ports"]
    assert {f"{port}:{port}" for port in OCPP_PORTS.values()} <= set(published)
