"""A machine that could not run the broker says so at its start, and not during a failover."""

import pytest

from tangleway.runtime.links import broker_choice
from tests.support.processes.running_command import run_here
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize(
    ("program", "advice"), [(None, "install mosquitto"), ("false", "mosquitto does not start")]
)
def test_standby_without_a_working_mosquitto_does_not_start(program, advice, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(broker_choice, "_mosquitto_path", lambda: program)
    hosts = "--host", "a.example", "--host", f"b.example:{free_port() - 4}"
    store = "--store", f"postgresql://town@127.0.0.1:{free_port()}/town"
    assert run_here("ledger", "new", "street", *hosts, *store).returncode == 0

    done = run_here("ledger", "run", "street/machine-2")

    assert done.returncode == 3
    assert advice in done.stderr
