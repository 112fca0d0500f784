"""Ports of a run: free ones that no outgoing connection gets, or the ones that a scenario fixes."""

import socket
import sys
from contextlib import ExitStack

import pytest

from tangleway.supervision.errors import ScenarioPortError
from tangleway.supervision.ports import CHOICE, HOST, choose_ports


def test_chosen_ports_are_distinct_and_below_the_ephemeral_range() -> None:
    ports = choose_ports(*[0] * 20)
    assert len(set(ports)) == 20
    assert all(port in CHOICE for port in ports)


def test_configured_port_is_used_if_it_is_free() -> None:
    (free,) = choose_ports(0)
    assert choose_ports(0, free)[1] == free


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux can keep a port")
def test_reserved_port_can_be_bound_but_is_not_chosen_by_another_run(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with ExitStack() as kept:
        (port,) = choose_ports(0, kept_until=kept)
        monkeypatch.setattr("tangleway.supervision.ports.CHOICE", range(port, port + 1))
        for _ in range(2):
            with socket.create_server((HOST, port)):
                pass
            with pytest.raises(ScenarioPortError, match="no port is free between"):
                choose_ports(0)
    assert choose_ports(0) == (port,)


def test_configured_port_that_is_in_use_raises_an_error() -> None:
    with socket.socket() as other:
        other.bind((HOST, 0))
        other.listen()
        taken = other.getsockname()[1]
        with pytest.raises(ScenarioPortError, match=rf"port {taken} of 127.0.0.1 is in use"):
            choose_ports(0, taken)


def test_exhausted_port_range_raises_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as other:
        other.bind((HOST, 0))
        other.listen()
        monkeypatch.setattr(
            "tangleway.supervision.ports.CHOICE", range(other.getsockname()[1], 65536)[:1]
        )
        with pytest.raises(ScenarioPortError, match="no port is free between"):
            choose_ports(0)
