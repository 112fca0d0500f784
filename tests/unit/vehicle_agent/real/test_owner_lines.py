"""An owner reads each cause once."""

import pytest

from ledger_core import RefusedError, UnavailableError
from tangleway.buying import EmptyCardError, OverLimitError
from tangleway.runtime.clock import ManualClock
from vehicle_agent.real.owner_lines import OwnerLines
from vehicle_agent.real.troubles import LowCardError


@pytest.mark.parametrize(
    ("error", "kind"),
    [
        (EmptyCardError, "card"),
        (LowCardError, "card"),
        (OverLimitError, "limit"),
        (UnavailableError, "offline"),
        (RefusedError, "refused"),
    ],
)
def test_refusal_is_shown_once_per_session_even_if_its_amounts_change(error, kind):
    lines = OwnerLines((shown := []).append, ManualClock())
    for due in ("9.50", "10.25"):
        lines.not_bought("mill@09be", error(f"mill: {due} is due"))
        lines.allow_repeats("bridge")
    assert (shown, lines.trouble.kind) == (["Nothing bought at mill: 9.50 is due."], kind)

    lines.allow_repeats("mill@09be")
    assert lines.trouble is None
    lines.not_bought("mill", error("1 is due"))
    assert len(shown) == 2


def test_problem_shown_to_the_owner_is_cleared_only_for_the_seller_that_it_concerns():
    lines = OwnerLines((shown := []).append, ManualClock())
    for seller in ("bridge", "mill", "bridge"):
        lines.not_bought(seller, "no")
    lines.end_trouble("bridge")
    assert lines.trouble.seller == "mill"
    lines.end_trouble("mill")
    lines.not_bought("bridge", "no")
    assert (lines.trouble.seller, len(shown)) == ("bridge", 2)

    lines.allow_repeats()
    lines.not_bought("mill", "no")
    assert len(shown) == 3
