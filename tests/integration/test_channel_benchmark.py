"""The benchmark of data channels, with a load that any machine carries."""

from tangleway.lab.benchmarks import channels
from tangleway.lab.benchmarks.channel_tape import Tape
from tangleway.runtime import MemoryBroker, MemoryLink


def test_it_tells_how_late_messages_are() -> None:
    """Readers that decode messages later receive the same, and miss none."""
    load = channels._Load("few", 50, 3, reading=1)
    heard = channels._measure(load, f"tcp://127.0.0.1:{channels._free_port()}", 1.0)
    assert (heard.lost, heard.messages > 0, heard.p99_ms >= heard.p50_ms > 0) == (0, 1, 1)


async def test_a_tape_is_read_later_with_its_times() -> None:
    """What was said passes on in order, once, and as of when it came."""
    heard = []
    async with MemoryLink(MemoryBroker()) as link:
        tape = Tape(link)
        tape.listen("a", lambda topic, payload: heard.append((topic, payload, tape.now_ns())))
        for payload in (b"1", b"2"):
            link.publish("a", payload)
        assert heard == []
        tape.read()
        tape.read()
    assert [each[:2] for each in heard] == [("a", b"1"), ("a", b"2")]
    assert 0 < heard[0][2] <= heard[1][2]
