"""The benchmark of data channels, with a load that any machine carries."""

from tangleway.lab.benchmarks import channels
from tangleway.lab.benchmarks.channel_tape import Tape
from tangleway.runtime import MemoryBroker, MemoryLink


def test_channel_benchmark_reports_latency_percentiles_and_no_losses() -> None:
    """Readers that decode messages later receive the same, and miss none."""
    load = channels._Load("few", 50, 3, reading=1)
    received = channels._measure(load, f"tcp://127.0.0.1:{channels._free_port()}", 1.0)
    assert (received.lost, received.messages > 0, received.p99_ms >= received.p50_ms > 0) == (
        0,
        1,
        1,
    )


async def test_recorded_messages_are_replayed_once_in_order_with_their_arrival_times() -> None:
    received = []
    async with MemoryLink(MemoryBroker()) as link:
        tape = Tape(link)
        tape.listen("a", lambda topic, payload: received.append((topic, payload, tape.now_ns())))
        for payload in (b"1", b"2"):
            link.publish("a", payload)
        assert received == []
        tape.read()
        tape.read()
    assert [each[:2] for each in received] == [("a", b"1"), ("a", b"2")]
    assert 0 < received[0][2] <= received[1][2]
