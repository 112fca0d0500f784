"""With real processes: each fault in a town raises one notification, and ends with its repair."""

import json
import signal
import socket
from pathlib import Path

import pytest

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import wait_for
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import four_ports

pytestmark = pytest.mark.timeout(600)

GATE = "toll --name bridge --price 0.25 --location 48.14,11.59 --join street/invitation.toml &"


@pytest.fixture
def town(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    yield (owners := TownOwners())
    owners.stop()


def alerts_of(folder):
    done = run_here("status", folder, "--check", "--json")
    alerts = json.loads(done.stdout)["alerts"]
    assert bool(done.returncode) == bool(alerts)
    return "\n".join(f"{each['subject']}: {each['text']}" for each in alerts)


@pytest.mark.alerts("seller-unreachable", in_process=False)
def test_unreachable_and_then_dead_gate_raises_alerts_that_end_when_it_is_removed(town):
    with alert_phone() as (address, notifications), socket.socket() as closed:

        def until_notified(start):
            wait_for(lambda: start in "".join(notifications), f"a notification with {start!r}")

        closed.bind(("127.0.0.1", 0))
        closed_endpoint = f"tcp://127.0.0.1:{closed.getsockname()[1]}"
        run_town = f"ledger run street --notify {address} --notify-after 2 &"
        town.type("ledger new street")
        town.type(run_town)
        town.type(GATE)
        town.stop("bridge")
        file = Path("bridge/toll.toml")
        added_settings = (
            f'public_endpoint = "{closed_endpoint}"\nnotify = "{address}"\nnotify_after_s = 2\n'
        )
        file.write_text(added_settings + file.read_text().replace("0.1:*", f"0.1:{four_ports()}"))
        town.type("toll --config bridge/toll.toml &")

        until_notified(f"street: bridge: address: no car can reach {closed_endpoint}")
        until_notified(f"{closed_endpoint}\naddress: no car can reach {closed_endpoint}")
        assert closed_endpoint in alerts_of("bridge")
        assert "seller-unreachable" in run_here("status", "bridge", "--json").stdout

        town.stop("bridge", number=signal.SIGKILL)
        until_notified("\nbridge: is silent")
        town.stop("street")
        town.type(run_town)
        wait_for(lambda: "bridge: is silent" in alerts_of("street"), "the remembered gate")

        town.type("ledger forget street --silent")
        wait_for(lambda: not alerts_of("street"), "a town without alerts")
        until_notified("Ended: bridge: is silent")
        assert "".join(notifications).count("\nbridge: is silent") == 1
        assert "secret-topic" not in Path("street.log").read_text()
