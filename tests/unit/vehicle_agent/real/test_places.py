"""A step at a barrier outlasts its caller, but not the car."""

import gc
import weakref

import pytest

from ledger_core import RefusedError


@pytest.mark.parametrize("is_closed", [True, False])
def test_barrier_operation_survives_its_callers_cancellation_but_not_agent_shutdown(car, is_closed):
    async def step():
        await car.clock.sleep(5)
        car.lines.append("done")
        raise RefusedError("nobody waits for this")

    car.start()
    car.beside(car.agent.places.complete(step())).cancel()
    if is_closed:
        car.stop()
    car.wait(10)
    assert (car.told("done"), car.loop.failure) == (not is_closed, None)


def test_visited_gate_is_matched_by_name_with_or_without_its_key(car):
    car.start()
    for name in ("bridge@ab", "ring@cd"):
        car.agent.places.gate(name)
    met = map(car.agent.places.has_met_gate, ("bridge", "ring@cd", "ring@ab", "mill"))
    assert [*met] == [True, True, False, False]


@pytest.mark.heavy
def test_result_of_a_finished_barrier_operation_is_garbage_collected(car):
    async def step():
        return {"a result"}

    car.start()
    result = weakref.ref(car.do(car.agent.places.complete(step())))
    gc.collect()
    assert result() is None
