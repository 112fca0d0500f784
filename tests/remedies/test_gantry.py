"""The commands for tolls that settle no crossing clear only those, and pay nobody twice."""

import re

import pytest

from tests.integration.support.whole_site import owner_in, wait_for
from tests.remedies.advice import REASON, step
from tests.sites.gate_site import create

CODE = "unmatched-tolls"
MISTYPED, NEIGHBOUR = "TEST1234", "F-RE2024"


@pytest.mark.cures("unmatched-tolls", in_process=False)
def test_mistyped_payment_settles_its_crossing_and_a_needless_one_is_refunded(tmp_path):
    def pay(plate):
        """Return the id of a payment, which the list gets."""

        async def visit(phone):
            await phone.load("/at/mill-toll")
            await phone.until("Pay the toll of")
            await phone.tap(code=owner.card, plate=plate)
            await phone.until("The toll is paid")

        owner.on_phone(visit)
        wait_for(lambda: "settles no crossing" in owner.do("gate show"), "the warning")
        assert CODE in owner.attempt("status --json").stdout
        (session,) = re.findall(r"(\w{8}) +car +2.50", owner.do(step(CODE, "gate unpaid")))
        return session

    with owner_in(tmp_path) as owner:
        create(owner, ["toll"], "--gantry", "--location", "48.14,11.59", "--heading", "90")
        owner.start()
        for plate in (MISTYPED, NEIGHBOUR):
            owner.do(f"site drive gate --plate {plate}")
        wait_for(lambda: NEIGHBOUR in owner.do("gate unpaid"), "both plates")

        session = pay("XEZT 987")
        owner.do(step(CODE, "gate settle", PLATE=MISTYPED) + REASON)
        owner.do(step(CODE, "gate dismiss", ID=session) + REASON)
        owner.do(step(CODE, "gate refund", RECEIPT=pay("NOBODY 1")) + REASON)

        wait_for(lambda: "no crossing" not in owner.do("gate show"), "the warning's end")
        listed = owner.do("gate unpaid")
        assert (MISTYPED in listed, NEIGHBOUR in listed) == (False, True)
        wait_for(lambda: owner.ask("kiosk cards")["refunded"] == 2_500_000, "the refund")
