"""`wallet purchases`: when a car has bought what, where, from whom and for how much."""

import json
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.runtime import SqlJournal
from tests.support.town.cars import MILL, ROADS, car
from tests.support.town.shops import charger, open_shop
from tests.support.town.town import GRANT, Town, key_of
from vehicle_agent import Charge
from vehicle_agent.simulated.agent import VehicleAgent

pytestmark = pytest.mark.heavy

SETTINGS = """\
name = "anna"
network = "town"
key_file = "car.key"
place = "home"
journal = "car.db"
ledger = {{ endpoint = "tcp://127.0.0.1:1", node_key = "{key}" }}
road = {{ places = [{places}], roads = [] }}
"""


async def test_charge_is_listed_with_its_seller_place_and_amount(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The seller's name and place are in the journal, whoever uses the name later."""
    town = await Town.of("anna", "mill")
    mine = car(itinerary=(Charge(budget=20_000, energy_wh=2_000),))

    async def scenario() -> None:
        async with (
            open_shop(town, charger("mill", position_m=MILL)) as shop,
            town.runtime(mine, "vehicle") as runtime,
        ):
            await VehicleAgent(mine, runtime).run()
            await town.until_idle(shop.desk)

    await town.play(scenario(), limit_s=900)
    journal = await SqlJournal.open(tmp_path / "car.db")
    for entry in await town.entries("anna"):
        await journal.save(entry)
    await journal.close()
    places = ", ".join(
        f'{{ name = "{place.name}", position_m = {list(place.position_m)} }}'
        for place in ROADS.places
    )
    config = tmp_path / "car.toml"
    config.write_text(SETTINGS.format(key="00" * 32, places=places), "utf-8")
    capsys.readouterr()
    assert run_command(["wallet", "purchases", "--config", str(config), "--json"]) == 0
    (bought,) = json.loads(capsys.readouterr().out)["purchases"]
    assert bought["paid"] == GRANT - town.balance("anna") > 0
    assert (bought["seller"], bought["near"], bought["place"]) == ("mill", "mill", "left")
    assert bought["seller_key"] == key_of("mill").public_key.hex()
    assert run_command(["wallet", "purchases", "--config", str(config)]) == 0
    _, line, _, total = capsys.readouterr().out.splitlines()
    assert line.split()[3:5] == ["charge,", str(bought["quantity"])]
    assert total == f"total: {line.split()[2]} tokens"
