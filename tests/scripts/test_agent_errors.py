"""An agent's unexpected exception is reported before the checks that fail because of it."""

import pytest

import tangleway as tw
from ledger_core import CheckFailedError


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize(
    "function",
    [
        pytest.param("tangleway.runtime.ledger.wallet.is_node_offline", id="ends the agent"),
        pytest.param(
            "charger_agent.sale.charging_seller.ChargingSeller.deliver", id="is caught and logged"
        ),
    ],
)
def test_agent_exception_is_reported_before_the_checks_that_it_makes_fail(function, monkeypatch):
    monkeypatch.setattr(function, lambda *_: 1 / 0)
    cause = r"^no_agent_failed: \S+ raised ZeroDivisionError.* \(test_agent_errors.py:\d+\); "
    with pytest.raises(CheckFailedError, match=cause):
        tw.simulate("one_charge")
