"""A program's call in the queue before a barrier."""

import pytest

from ledger_core import RefusedError
from tangleway.negotiation import Cause, Explanation


@pytest.mark.parametrize("plate", ["M-A 1", ""])
@pytest.mark.parametrize(
    ("cause", "turn", "after_s"),
    [
        (Cause.FULL, {}, 0),
        (Cause.NO_CAR_AT_BARRIER, {"has_stay": True}, 10),
        (Cause.NO_CAR_AT_BARRIER, {}, 60),
        (Cause.IN_USE, {}, 301),
    ],
)
def test_barrier_request_is_retried_each_second_while_the_refusal_may_be_temporary(
    car, plate, cause, turn, after_s
):
    async def refuse(details):
        asked[car.now_s] = details
        raise RefusedError(Explanation("no", cause))

    asked = {}
    car.start(plate=plate)
    with pytest.raises(RefusedError):
        car.do(car.agent.new_turn(**turn).take(refuse))
    assert [*asked] == ([0, 0.25, 0.5, *range(1, after_s + 1)] if after_s else [0])
    for at_s, details in asked.items():
        is_misread = cause is Cause.IN_USE and at_s >= 60
        assert details.is_at_barrier is bool(plate)
        assert (details.plate_checksum is None) is (is_misread or not plate)
