"""What visitors of a charging site have seen, compared with what the site has sold."""

from dataclasses import replace

import msgspec
import pytest

from scenarios.checks.evidence import RunEvidence, Side, Totals
from scenarios.schema.visits import PaysWith, VisitResult
from tangleway.kiosk.scenario.checks import check_visits
from tangleway.negotiation import Element, ElementKind, Role, Service, State, Tariff

TARIFF = Tariff(elements=(Element(kind=ElementKind.ENERGY, price=400_000),))

VISIT = VisitResult(
    who="mia",
    pays_with=PaysWith.PHONE,
    outlet="1",
    began_us=10,
    ended_us=90,
    wanted_wh=1_000,
    energy_wh=1_000,
    taps=1,
    receipts=(400_000,),
    spent=400_000,
    waited_s=12.0,
)

SALE = Side(
    agent="mill",
    account="",
    role=Role.SELLER,
    dialogue="d1",
    service=Service.CHARGE,
    partner="",
    state=State.SETTLED,
    agreed={"place": "1", "tariff": msgspec.to_builtins(TARIFF)},
    slice_amount=100_000,
    quantity=1_000,
    paid=400_000,
    transactions=("payment",),
    opened_at_us=20,
)


def faults(visit: VisitResult, *sales: Side) -> dict[str, str]:
    """Return the failed checks with their sentences."""
    totals = Totals(minted=0, balances=0, holds=0)
    evidence = RunEvidence(
        sides=sales, records=(), accounts=(), told=totals, replayed=totals, visits=(visit,)
    )
    return {each.name: each.detail for each in check_visits(evidence) if not each.ok}


def test_correctly_billed_charge_passes_all_checks() -> None:
    """Sales at the other outlet, or to the next visitor, are not this visitor's."""
    other, later = (
        replace(SALE, agreed=SALE.agreed | {"place": "2"}),
        replace(SALE, opened_at_us=100),
    )
    assert faults(VISIT, SALE, other, later) == {}


@pytest.mark.parametrize(
    ("changes", "sales", "check", "words"),
    [
        ({"energy_wh": 900}, [SALE], "visitors_got_what_they_paid", "left with 900 of 1000 Wh"),
        ({}, [], "visitors_got_what_they_paid", "mia paid nothing for 1000 Wh"),
        (
            {"energy_wh": 1_300},
            [SALE],
            "visitors_got_what_they_paid",
            "mia paid 0.4 for 1300 Wh, which cost 0.52",
        ),
        ({}, [SALE, replace(SALE, quantity=0)], "visitors_got_what_they_paid", "paid for nothing"),
        ({}, [SALE, SALE], "one_payment_per_tap", "has ordered 1 times, but paid 2 times"),
        ({"spent": 500_000}, [SALE], "one_payment_per_tap", "card was charged 0.5, the receipts"),
        ({"waited_s": 130.0}, [SALE], "nobody_kept_waiting", "mia waited 130 s for power"),
    ],
)
def test_wrong_energy_double_payment_or_long_wait_fails_its_check(
    changes: dict[str, object], sales: list[Side], check: str, words: str
) -> None:
    assert words in faults(msgspec.structs.replace(VISIT, **changes), *sales)[check]
