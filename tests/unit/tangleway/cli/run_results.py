"""Results of a run, for what prints them."""

from scenarios import ProcessRow, RunResult, SessionRow
from scenarios.checks.invariants import Finding
from scenarios.checks.result import Delivered, Latency, Supply, UnsoldDialogueRow


def session(state: str = "settled", reason: str = "") -> SessionRow:
    """Return the row of a charge."""
    return SessionRow(
        dialogue="d1",
        service="charge",
        buyer="anna",
        seller="mill-charger",
        state=state,
        reason=reason,
        delivered=Delivered(unit="Wh", quantity=4000),
        billed=1_520_000,
        paid=1_520_000 if state == "settled" else 0,
    )


def result(*sessions: SessionRow, ok: bool = True) -> RunResult:
    """Return a run's result."""
    return RunResult(
        story="one_charge",
        seed=1,
        ok=ok,
        processes=(ProcessRow(role="node", name="node", pid=1),),
        sessions=sessions,
        dialogues=(
            UnsoldDialogueRow(
                dialogue="d2", service="charge", buyer="anna", seller="station", state="rejected"
            ),
        ),
        supply=Supply(minted=1, balances=1, holds=0),
        invariants=(
            Finding(name="supply_conserved", ok=True, detail="all is there"),
            Finding(name="paid_is_billed", ok=ok, detail="as billed"),
        ),
        latency_ms=Latency(settle_p50=4.2),
        data="/run",
        took_s=14.2,
    )
