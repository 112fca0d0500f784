"""When a client replaces a silent connection, in virtual time."""

import asyncio
from itertools import pairwise

import pytest

from scenarios.simulation.loop import VirtualLoop
from tangleway.basics.silence import SilenceWatch
from tangleway.runtime import SystemClock


async def let_pass(seconds):
    await SystemClock().sleep(seconds)  # The loop's time is virtual.


def replacements(script, *, probes=None):
    """Play a script with a watch; return the times at which it has replaced its connection."""
    times = []

    async def play():
        loop = asyncio.get_running_loop()
        probe = None if probes is None else lambda: probes.append(loop.time())
        watch = SilenceWatch(lambda: times.append(loop.time()), probe=probe)
        await script(watch)
        watch.close()
        await let_pass(1_000)

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(play())
    return times


async def keep_asking(watch, seconds):
    for _ in range(seconds):
        watch.expect()
        await let_pass(1)


def test_client_of_a_stalled_peer_connects_again_once_soon_and_then_rarely():
    first, *later = times = replacements(lambda watch: keep_asking(watch, 600))
    assert 20 <= first <= 25
    assert len(later) >= 5
    assert all(80 <= after - before <= 100 for before, after in pairwise(times))


@pytest.mark.parametrize("delay_s", [1, 19])
def test_slow_peer_keeps_its_connection(delay_s):
    async def script(watch):
        for _ in range(100):
            await keep_asking(watch, delay_s)
            watch.record_message()

    assert replacements(script) == []


def test_idle_connection_is_replaced_only_when_a_request_gets_no_answer():
    async def script(watch):
        await let_pass(3_600)
        await keep_asking(watch, 5)

    assert replacements(script) == [3_604]


def test_answer_after_a_replacement_makes_the_next_one_prompt_again():
    async def script(watch):
        await keep_asking(watch, 30)
        watch.record_message()
        await keep_asking(watch, 30)

    first, second = replacements(script)
    assert second - 30 == pytest.approx(first)


def test_listener_probes_before_it_replaces_its_connection():
    probes = []
    (replaced_s,) = replacements(lambda _: let_pass(60), probes=probes)
    assert probes == [pytest.approx(replaced_s - 4)]
