"""An answer says which kind of "no" it is, and "busy" is none of them."""

from pathlib import Path

import pytest

from ledger_core import RefusedError, UnavailableError
from tangleway.node import PrunedError
from tangleway.node.errors import NodeOverloadedError, RequestRefusedError
from tangleway.runtime import Absent, Forgotten, Found, PaymentFate, find_payment
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.ledger import LedgerQuestions, payment_fate, questions
from tests.support.node.street import id_of, payments
from tests.support.node.street_server import serving
from tests.support.town.cars import car
from tests.support.town.memory_ledger import MemoryLedger
from tests.support.town.till import bare_token, pay_somebody, payment_for
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

ID = bytes(32)


def failing(error: Exception) -> LedgerQuestions:
    """Return questions to a node whose only reply is an error."""

    async def fail(*_: object, **__: object) -> None:
        raise error

    ledger = MemoryLedger(ManualClock())
    for name in ("tips", "account", "transaction", "hold", "history", "receipt", "submit"):
        setattr(ledger, name, fail)
    return LedgerQuestions(ledger)


@pytest.mark.parametrize(
    "error",
    [RequestRefusedError("TOO_MANY_QUESTIONS", "ask later"), NodeOverloadedError("ask later")],
)
async def test_busy_node_raises_unavailable_instead_of_refused(error: Exception) -> None:
    ask = failing(error)
    for question in (
        ask.tips(),
        ask.account(ID),
        ask.transaction(ID),
        ask.hold(ID),
        ask.receipt(ID),
        ask.history(ID, after=-1),
        ask.submit(payments(1)[0]),
    ):
        with pytest.raises(UnavailableError, match="ask later") as raised:
            await question
        assert not isinstance(raised.value, RefusedError)


async def test_query_for_pruned_data_returns_a_result_but_a_version_mismatch_raises_an_error() -> (
    None
):
    assert await failing(PrunedError(first=7)).transaction(ID) == Forgotten(7)
    assert await failing(RefusedError("a port of a program")).history(ID, after=0) == Forgotten()
    with pytest.raises(UnavailableError, match="another version"):
        await failing(RequestRefusedError("FOREIGN_VERSION", "another version")).transaction(ID)


async def test_not_found_reply_includes_the_size_of_the_ledger(tmp_path: Path) -> None:
    records = payments(2)
    async with serving(tmp_path) as served, served.client() as client:
        ask = LedgerQuestions(client)
        await client.submit(records)
        assert (await ask.transaction(ID), await ask.hold(ID)) == (Absent(3), Absent(3))
        answer = await ask.transaction(id_of(records[1]))
    assert isinstance(answer, Found)
    assert answer.value.position == 2


async def test_search_of_a_payers_history_stops_at_the_page_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The payer signs with a sequence number that its first record has used."""
    monkeypatch.setattr(questions, "PAGE", 1)
    town, pages = Town(), []
    for _ in range(3 * payment_fate.PAGES_MAX):
        await town.grant("eve", 10)
    await town.play(pay_somebody(town))
    await town.grant("ben")
    payment, history = await payment_for(town, bare_token()[1], sequence=0), town.ledger.history

    async def counted(*given: bytes, **named: int) -> object:
        pages.append(named)
        return await history(*given, **named)

    town.ledger.history = counted
    async with town.runtime(car("ben"), "vehicle") as runtime:
        assert await find_payment(payment, runtime) is PaymentFate.UNPAID
    assert len(pages) == payment_fate.PAGES_MAX
