"""A barrier without a wire moves as its contact says, and a bystander can tell how."""

from tangleway.lab.fakes.gate_controls import print_moves
from tangleway.lab.fakes.gate_physics import MOVE_S, GatePhysics
from tests.support.bench_clock import BenchClock


def test_each_barrier_movement_is_printed_once() -> None:
    clock, said = BenchClock(), []
    gate = GatePhysics(clock, opens_when=True)

    def look() -> list[str]:
        said.clear()
        print_moves((gate,), said.append, name="in")
        return list(said)

    assert look() == []
    gate.switch(on=True, flips_in_s=10)
    for after_s, news in (
        (MOVE_S / 2, "is opening"),
        (MOVE_S, "is open"),
        (10 - MOVE_S, "is closing"),
        (MOVE_S, "is shut"),
    ):
        clock.advance(after_s)
        assert look() == [f"in: the barrier {news}"]
        assert look() == []


def test_relay_timer_that_switches_off_a_relay_already_off_does_not_move_the_barrier() -> None:
    """Some firmware sets a fixed state when its timer ends, even if the relay already has it."""
    clock = BenchClock()
    gate = GatePhysics(clock, opens_when=True)
    gate.ends_on = False
    gate.flip_in(5)
    clock.advance(5 + MOVE_S)
    assert (gate.is_on, gate.openness, gate.moves) == (False, 0, 0)
