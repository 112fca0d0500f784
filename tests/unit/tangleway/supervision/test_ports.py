"""Ports of a run: free ones that no outgoing connection gets, or the ones that a scenario fixes."""

import socket
import sys
from contextlib import ExitStack

import pytest

from tangleway.supervision.errors import ScenarioPortError
from tangleway.supervision.ports import CHOICE, HOST, choose_ports


def test_free_ports_differ_and_lie_below_outgoing_ones() -> None:
    """Every port chosen is another one, and none can be given to a connection."""
    ports = choose_ports(*[0] * 20)
    assert len(set(ports)) == 20
    assert all(port in CHOICE for port in ports)


def test_fixed_port_is_kept() -> None:
    """A port that a scenario fixes is used when it is free."""
    (free,) = choose_ports(0)
    assert choose_ports(0, free)[1] == free


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux can keep a port")
def test_a_port_is_kept_for_whoever_is_to_listen_there(monkeypatch: pytest.MonkeyPatch) -> None:
    """No other run chooses it, before it is listened at and in between."""
    with ExitStack() as kept:
        (port,) = choose_ports(0, kept_until=kept)
        monkeypatch.setattr("tangleway.supervision.ports.CHOICE", range(port, port + 1))
        for _ in range(2):
            with socket.create_server((HOST, port)):
                pass
            with pytest.raises(ScenarioPortError, match="no port is free between"):
                choose_ports(0)
    assert choose_ports(0) == (port,)


def test_taken_port_is_named() -> None:
    """A fixed port that somebody else has is an error that names it."""
    with socket.socket() as other:
        other.bind((HOST, 0))
        other.listen()
        taken = other.getsockname()[1]
        with pytest.raises(ScenarioPortError, match=rf"port {taken} of 127.0.0.1 is in use"):
            choose_ports(0, taken)


def test_no_free_port(monkeypatch: pytest.MonkeyPatch) -> None:
    """When all ports are taken the search ends, with a sentence."""
    with socket.socket() as other:
        other.bind((HOST, 0))
        other.listen()
        monkeypatch.setattr(
            "tangleway.supervision.ports.CHOICE", range(other.getsockname()[1], 65536)[:1]
        )
        with pytest.raises(ScenarioPortError, match="no port is free between"):
            choose_ports(0)
