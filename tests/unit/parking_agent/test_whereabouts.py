"""A car is in one place, whatever happens to it, and only events move it."""

import ast
import random
from pathlib import Path

import msgspec

from parking_agent import whereabouts
from parking_agent.whereabouts import Gone, InDoubt, Inside, PresumedGone, SaidLeft, StayWhereabouts


def test_no_other_module_writes_where_a_car_is() -> None:
    own = Path(whereabouts.__file__)
    writes = [
        f"{file.name}:{node.lineno}"
        for file in own.parent.glob("*.py")
        for node in ast.walk(ast.parse(file.read_text("utf-8")))
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
        if file != own and node.attr in StayWhereabouts.__struct_fields__
    ]
    assert writes == []


def test_any_events_leave_a_place_that_survives_a_restart() -> None:
    chance, car, places = random.Random(1), StayWhereabouts(is_in=True), set()
    for now_us in range(1, 2_000):
        events = [
            ("note_doubt", [now_us], {}),
            ("note_followed_out", [now_us], {}),
            ("note_passed", [], {"unseen_us": chance.choice((None, now_us))}),
            ("note_still_inside", [], {"resumes": chance.random() < 0.5}),
            ("note_seen_in_bay", [], {"resumes": chance.random() < 0.5}),
            *((f"note_{name}", [], {}) for name in ("booking", "said_left", "presumed_gone")),
            *((f"note_{name}", [], {}) for name in ("resumed", "second_entry", "backed_off")),
        ]
        name, values, named = chance.choice(events)
        getattr(car, name)(*values, **named)
        places.add(type(car.place))
        assert car.is_out == (car.has_left or car.is_presumed_gone)
        assert msgspec.msgpack.decode(msgspec.msgpack.encode(car), type=StayWhereabouts) == car
    assert places == {Inside, InDoubt, PresumedGone, SaidLeft, Gone}


def test_free_time_belongs_to_the_doubt_during_which_it_was_given() -> None:
    car = StayWhereabouts(is_in=True)
    car.note_delay(excused_us=1, pass_us=0)
    car.note_doubt(100)
    car.note_delay(excused_us=20, pass_us=0)
    car.note_presumed_gone()
    car.note_resumed()
    assert car.unseen_exit_billed_us == 120

    car.note_booking()
    car.note_doubt(500)
    assert car.unseen_exit_billed_us == 500
