"""A prepaid card that is used on two devices, one of which never comes back."""

import asyncio
import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from ledger_core import KeyPair, Verdict
from tangleway.buying import CardBuyer, PrepaidCard, write_card
from tangleway.kiosk import old_copy
from tangleway.kiosk.errors import SecondKioskError
from tangleway.kiosk.process import run_kiosk
from tangleway.kiosk.settings import KioskSettings
from tangleway.runtime import embedded_broker
from tests.integration.support.funded_agents import FUNDS, charged_card
from tests.support.processes.servers import PATIENCE_S, live_node

SHORT_HOLD_S = 3
"""A test waits for this hold to end. On a busy machine, one second has not got it to the node."""


async def test_expired_hold_of_a_lost_device_is_reclaimed_by_the_cards_other_device(
    tmp_path: Path,
) -> None:
    """The other device may or may not have used the card before."""
    phone, laptop = tmp_path / "phone", tmp_path / "laptop"
    with live_node(tmp_path / "node") as node:
        async with embedded_broker() as broker:
            card = await charged_card(tmp_path, node, broker)
            for _ in range(2):
                await put_on_hold(card, phone, amount=FUNDS, valid_for_s=SHORT_HOLD_S)
                async with asyncio.timeout(PATIENCE_S):
                    while await balance(card, laptop) < FUNDS:
                        pass


async def test_kiosk_restored_from_a_backup_records_what_its_card_has_spent_since(
    tmp_path: Path,
) -> None:
    """It sells again, but stops as soon as the other copy pays."""
    with live_node(tmp_path / "node") as node:
        async with embedded_broker() as broker:
            card, file = await charged_card(tmp_path, node, broker), tmp_path / "card.toml"
            write_card(file, card)
            data, backup = tmp_path / "data", tmp_path / "backup"
            settings = KioskSettings(
                card=str(file),
                sellers=("mill",),
                address="http://127.0.0.1",
                listen="127.0.0.1:0",
                data=str(backup),
            )
            await put_on_hold(card, data, amount=1)
            shutil.copytree(data, backup)
            await put_on_hold(card, data, amount=20)
            await put_on_hold(card, data, amount=300)

            ready = asyncio.Event()
            with patch.object(old_copy, "CHECK_INTERVAL_S", 0.05):
                kiosk = asyncio.create_task(run_kiosk(settings, on_ready=ready.set))
                await asyncio.wait_for(ready.wait(), PATIENCE_S)
                (gap,) = old_copy.stored_gaps(backup)
                assert (gap.payments, gap.spent, gap.is_complete) == (2, 320, True)

                await put_on_hold(card, data, amount=1)
                with pytest.raises(SecondKioskError, match="run only one of them"):
                    await asyncio.wait_for(kiosk, PATIENCE_S)


async def put_on_hold(
    card: PrepaidCard, folder: Path, *, amount: int, valid_for_s: int = 600
) -> None:
    """Set money aside for a seller that does nothing."""
    async with CardBuyer.open(card, folder=folder) as buyer:
        wallet = buyer.runtime.wallet
        async with wallet.turn():
            hold = await wallet.sign_hold(
                target=KeyPair.generate().public_key,
                amount=amount,
                digest=bytes(32),
                valid_for_s=valid_for_s,
            )
            assert (await wallet.submit(hold)).verdict is Verdict.ACCEPTED


async def balance(card: PrepaidCard, folder: Path) -> int:
    """Return what a card has on a device that has just been started."""
    async with CardBuyer.open(card, folder=folder) as buyer:
        await buyer.interrupted_visit()
        return await buyer.balance()
