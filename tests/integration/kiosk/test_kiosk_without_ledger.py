"""A kiosk starts while its ledger is offline, and sells when the ledger is back."""

import asyncio
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path

from aiohttp import ClientSession

from tangleway.buying import write_card
from tangleway.kiosk import KioskSettings, run_kiosk
from tangleway.runtime import embedded_broker
from tests.integration.support.funded_agents import charged_card
from tests.support.patience import beside, until
from tests.support.processes.servers import PATIENCE_S, free_port, live_node


async def test_kiosk_serves_503_until_its_ledger_is_online(tmp_path: Path) -> None:
    folder, port, ready = tmp_path / "node", free_port(), asyncio.Event()
    async with embedded_broker() as broker:
        with live_node(folder) as node:
            write_card(tmp_path / "card.toml", await charged_card(tmp_path, node, broker))
        with (folder / "node.toml").open("a", encoding="utf-8") as config:
            config.write(f'bind = "{node.endpoint}"\n')
        settings = KioskSettings(
            card=str(tmp_path / "card.toml"),
            sellers=("mill",),
            address=f"http://127.0.0.1:{port}",
            listen=f"127.0.0.1:{port}",
            data=str(tmp_path / "data"),
        )
        async with (
            beside(run_kiosk(settings, on_ready=ready.set)) as serving,
            ClientSession() as phone,
            asyncio.timeout(PATIENCE_S),
        ):

            async def is_served() -> bool:
                assert not serving.done(), serving.result()
                with suppress(OSError):
                    await phone.get(settings.address)
                    return True
                return False

            await until(is_served, "the page")
            async with phone.get(f"{settings.address}/at/mill/2") as page:
                assert page.status == HTTPStatus.SERVICE_UNAVAILABLE
                assert "cannot sell now, because the ledger is offline" in await page.text()
            assert not ready.is_set()
            with live_node(folder):
                await ready.wait()
                async with phone.get(settings.address) as page:
                    assert "Scan the code on your charger" in await page.text()
