"""`ledger run` remembers sellers and evidence until `ledger forget`, and dials the sellers."""

import socket

import pytest

from ledger_core import InputError, KeyPair
from tangleway.cli.ledger.forget import forget
from tangleway.dashboard.model import take
from tangleway.dashboard.observed import AlarmRaised
from tangleway.operations.networks import town_memory
from tangleway.operations.networks.known_sellers import KnownSellers
from tangleway.runtime.links import ZmqTransport, shakes_hands
from tests.support.dashboard.received import at, presence
from tests.support.dashboard.town_watch import Watch
from tests.support.patience import PATIENCE_S


@pytest.mark.heavy
@pytest.mark.alerts("agent-silent")
def test_silent_seller_alert_survives_restarts_until_the_seller_is_forgotten(tmp_path):
    assert Watch(tmp_path, "a", "b", "c", "d").alerts() == []
    watch = Watch(tmp_path, "d")
    assert watch.alerts() == ["silent a", "silent b", "silent c"]

    forget(tmp_path, "b")
    assert watch.alerts() == ["silent a", "silent c"]
    forget(tmp_path, silent=True)
    assert watch.alerts() == []
    forget(tmp_path, "d")
    assert watch.alerts() == []

    assert Watch(tmp_path).alerts() == ["silent d"], "it ran, so it is expected again"


def test_alert_about_a_nodes_alarm_survives_restarts_until_the_operator_clears_it(tmp_path):
    first = Watch(tmp_path)
    take(first.model, AlarmRaised(at_us=at(0), by="node", about="city"))
    first.alerts()
    second = Watch(tmp_path)
    assert second.alerts() == ["evidence city"]

    forget(tmp_path, evidence=True)

    assert second.alerts() == Watch(tmp_path).alerts() == []


@pytest.mark.alerts("sellers-not-saved")
def test_sellers_beyond_the_maximum_are_not_remembered_and_a_fault_is_reported(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(town_memory, "SELLERS_MAX", 2)
    watch = Watch(tmp_path, "a", "b", "c")
    watch.alerts()

    assert [each.name for each in KnownSellers(tmp_path).all()] == ["a", "b"]
    assert "--silent" in watch.memory.faults["sellers"]


def test_damaged_sellers_file_is_reported_and_monitoring_continues(tmp_path):
    KnownSellers(tmp_path).file.write_text("no database" * 99)
    watch = Watch(tmp_path, "a")
    watch.alerts()
    take(watch.model, presence(4, "a", online=False, ended=True))

    assert watch.alerts() == ["silent a"]
    assert "delete it if it is damaged" in watch.memory.faults["sellers"]


@pytest.mark.parametrize(
    ("folder", "seller", "words"),
    [(".", "", "choose what"), (".", "b", "no seller 'b'"), ("x", "a", "remembers no sellers")],
)
def test_forget_with_invalid_arguments_fails_and_removes_no_seller(tmp_path, folder, seller, words):
    Watch(tmp_path, "a").alerts()

    with pytest.raises(InputError, match=words):
        forget(tmp_path / folder, seller)
    assert len(KnownSellers(tmp_path).all()) == 1


@pytest.mark.heavy
async def test_reachability_check_passes_only_if_the_endpoint_answers_with_the_sellers_key():
    own, other = KeyPair(bytes([1]) * 32), KeyPair(bytes([2]) * 32)
    async with ZmqTransport() as transport:
        endpoint = transport.listen("tcp://127.0.0.1:*", own).endpoint
        assert await shakes_hands(endpoint, own.public_key, within_s=PATIENCE_S)
        assert not await shakes_hands(endpoint, other.public_key, within_s=0.3)
    with socket.create_server(("127.0.0.1", 0)) as mute:
        endpoint = f"tcp://127.0.0.1:{mute.getsockname()[1]}"
        assert not await shakes_hands(endpoint, own.public_key, within_s=0.3)
