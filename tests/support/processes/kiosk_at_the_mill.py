"""A kiosk at the mill (see `test_buying`): its process's parts, and a visitor's phone."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec

from ledger_core import TOKEN
from tangleway.buying import write_card
from tangleway.kiosk import DeskAnswer, KioskSettings, NewCard, desk_socket, run_kiosk
from tangleway.runtime import ClockSettings, end_tasks
from tangleway.runtime.links import ask_agent_async
from tests.support.processes.servers import free_port


def kiosk_settings(mill, folder: Path, **changes) -> KioskSettings:
    """Return the settings of a kiosk with money of its own."""
    card = folder / "kiosk-money.toml"
    if not card.exists():
        write_card(card, mill.card())
    port = free_port()
    return KioskSettings(
        **{
            "card": str(card),
            "sellers": (mill.name,),
            "address": f"http://127.0.0.1:{port}",
            "listen": f"127.0.0.1:{port}",
            "data": str(folder / "kiosk"),
        }
        | changes
    )


@asynccontextmanager
async def running_kiosk(mill, settings: KioskSettings) -> AsyncIterator[None]:
    """Run a kiosk for the length of a block; its end is that of a killed one."""
    ready = asyncio.Event()
    clock = ClockSettings(speed=mill.speed)
    serving = asyncio.create_task(run_kiosk(settings, on_ready=ready.set, clock=clock))
    waiting = asyncio.create_task(ready.wait())
    await asyncio.wait({serving, waiting}, return_when=asyncio.FIRST_COMPLETED)
    waiting.cancel()
    try:
        if serving.done():
            serving.result()
        yield
    finally:
        await end_tasks(serving)


async def new_card(settings: KioskSettings, amount: int = 10 * TOKEN) -> str:
    """Have a card made, as the operator does, and return its code."""
    question = msgspec.json.encode(NewCard(amount=amount))
    answer = await ask_agent_async(desk_socket(settings), question, within_s=10)
    return msgspec.json.decode(answer, type=DeskAnswer).code
