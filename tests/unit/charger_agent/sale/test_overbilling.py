"""A site refunds billed energy that did not flow, according to a late stop message."""

import asyncio

import pytest
from structlog.testing import capture_logs

from charger_agent.drivers import SharedParts, session_token
from charger_agent.sale.overbilling import PAYMENT_POLL_S, refund_overbilled
from charger_agent.station_outlet import OVERBILLED, OverbilledEnergy
from tangleway.runtime import DebtEntry, DebtKind, Entry
from tests.support.patience import beside
from tests.support.town.ended_sales import MILL, refunds_of, short_charge
from tests.support.town.town import GRANT


def report(shared: SharedParts, sale: Entry, energy_wh: int) -> None:
    excess = OverbilledEnergy(session_token(bytes.fromhex(sale.dialogue)), energy_wh)
    shared.part(OVERBILLED, asyncio.Queue).put_nowait(excess)


@pytest.mark.parametrize("excess_wh", [30, 5_000])
async def test_no_more_than_the_billed_energy_is_refunded_and_only_once(town, excess_wh):
    (sale, billed_wh), shared = await short_charge(town), SharedParts()
    shared.part(OVERBILLED, asyncio.Queue).put_nowait(OverbilledEnergy("an unpaid sale", 7))
    async with refunds_of(town, MILL) as site, beside(refund_overbilled(shared, site.runtime)):
        with capture_logs() as lines:
            for _ in range(2):
                report(shared, sale, excess_wh)
                await town.clock.sleep(1)

    assert GRANT - town.balance("anna") == 2 * billed_wh - min(excess_wh, billed_wh)
    assert [each["event"] for each in lines if "energy_wh" in each] == [
        "refunded energy that did not flow",
        "overbilled energy is not refunded",
    ]


async def test_overbilling_refund_waits_until_a_pending_refund_is_done_and_the_node_is_online(town):
    (sale, billed_wh), shared = await short_charge(town), SharedParts()
    advance = DebtEntry(kind=DebtKind.REFUND, subject=sale.dialogue, amount=1)
    async with refunds_of(town, MILL) as site, beside(refund_overbilled(shared, site.runtime)):
        await site.runtime.debts.save(advance)
        report(shared, sale, 30)
        await town.clock.sleep(2)
        await site.runtime.debts.close(advance)
        with capture_logs() as lines:
            for town.ledger.offline in (10**6, 0):
                await town.clock.sleep(2 * PAYMENT_POLL_S)

    assert GRANT - town.balance("anna") == 2 * billed_wh - 30
    assert [each["event"] for each in lines if "energy_wh" in each] == [
        "overbilled energy will be refunded when the node answers"
    ]
