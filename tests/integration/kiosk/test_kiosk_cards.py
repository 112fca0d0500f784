"""Staff keeps the book of cards by command, while a real kiosk runs."""

import asyncio
import csv
import json
from pathlib import Path

from tangleway.settings import dump
from tests.integration.support.mill import Mill
from tests.support.processes.kiosk_at_the_mill import kiosk_settings, running_kiosk
from tests.support.processes.running_command import run_command


async def test_lost_prepaid_cards_balance_can_be_moved_to_a_new_card_and_paid_out(
    mill: Mill, tmp_path: Path
) -> None:
    settings, file = kiosk_settings(mill, tmp_path), tmp_path / "kiosk.toml"
    file.write_text(dump(settings))

    async def kiosk(verb, *arguments, code=0) -> str:
        ran = await asyncio.to_thread(run_command, "kiosk", verb, *map(str, (file, *arguments)))
        assert ran.returncode == code, ran.stderr
        return ran.stdout + ran.stderr

    async with running_kiosk(mill, settings):
        sheet = tmp_path / "card.svg"
        said = await kiosk("card", 2, "--by", "=anna", "--print", sheet, "--json")
        facts, warning = said.split("tangleway: WARNING: ")
        assert "phones cannot reach" in warning
        lost = json.loads(facts)
        assert lost["code"] in sheet.read_text()
        assert "exists" in await kiosk("card", 2, "--print", sheet, code=2)
        assert "covers only" in await kiosk("card", 1_000_000, code=2)
        new = json.loads(await kiosk("card", 1, "--json"))

        assert "is blocked" in await kiosk("block", lost["number"], "--reason", "lost")
        assert "holds 3 tokens" in await kiosk("join", lost["number"], new["code"])
        assert "pay 0.5 tokens" in await kiosk("pay-out", new["number"], "0.5")
        assert "the sum holds" in (listed := await kiosk("cards"))
        assert "covers the cards" in listed
        assert lost["number"] not in listed

        assert "pay 2.5 tokens" in await kiosk("close", new["code"])
        assert "account lacks" in await kiosk("card", 1_000_000, "--uncovered")
        assert "DOES NOT COVER" in await kiosk("cards", code=6)

    book = json.loads(await kiosk("cards", "--all", "--json"))
    assert (book["sum_holds"], book["is_covered"], book["paid_out"]) == (True, None, 3_000_000)
    assert [each["state"] for each in book["cards"]] == ["blocked", "closed", "active"]

    rows = list(csv.DictReader((await kiosk("bookings", lost["number"])).splitlines()))
    assert [(each["booking"], each["owed"]) for each in rows] == [
        ("made", "2"),
        ("blocked", "3"),
        ("joined", "3"),
    ]
    assert rows[0]["by"].startswith("'=anna")
