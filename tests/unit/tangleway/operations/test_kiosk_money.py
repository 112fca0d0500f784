"""On a foreign ledger, the owner is warned before the kiosk's account is empty."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from ledger_core import TOKEN
from tangleway.operations.sites import kiosk_money
from tests.support.town.town import key_of


@pytest.mark.alerts("kiosk-money-low")
async def test_account_for_fewer_than_ten_purchases_raises_an_alert(tmp_path, monkeypatch):
    account = SimpleNamespace(balance=499 * TOKEN)

    async def read_account(_key):
        return account

    @asynccontextmanager
    async def node(*_, **__):
        yield SimpleNamespace(account=read_account)

    card = SimpleNamespace(
        node="tcp://127.0.0.1:1", node_key="00" * 32, network="street", key_pair=key_of("kiosk")
    )
    monkeypatch.setattr(kiosk_money, "read_card", lambda _: card)
    monkeypatch.setattr(kiosk_money, "LedgerClient", node)
    settings = SimpleNamespace(card="", up_to=50 * TOKEN, data=tmp_path)
    warnings = []
    money = kiosk_money.KioskMoney(settings, treasury=None, warn=warnings.append)

    await money.check()
    assert money.problem.kind == "kiosk-money-low"
    assert warnings == [str(money.problem)]

    account.balance = 500 * TOKEN
    await money.check()
    assert not money.problem
