"""An error in the kiosk's own program: others go on buying, and the operator hears of it."""

import asyncio
from pathlib import Path

import pytest
from typer.testing import CliRunner

from tangleway import kiosk as kiosk_package
from tangleway.cli.kiosk.commands import verbs
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.runtime import BuyerSession
from tests.support.kiosk.town_kiosk import SAME_PRICE, town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy


async def test_an_error_in_one_purchase_ends_no_other(
    town: Town, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next start of the kiosk pays for what the visitor got."""
    sessions: list[BuyerSession] = []
    begin = BuyerSession.begin

    async def beginning(session: BuyerSession, demand_w: int) -> bool:
        sessions.append(session)
        return await begin(session, demand_w)

    monkeypatch.setattr(BuyerSession, "begin", beginning)

    def fail(_: object) -> list[object]:
        raise ZeroDivisionError

    async with town.playing(), open_shop(town, car_park(pricing=SAME_PRICE)) as shop:
        async with town_kiosk(town, "square") as at:
            anna = await at.park(await at.card())
            ben = await at.park(await at.card())
            sessions[0].post(fail)  # type: ignore[arg-type]
            while at.kiosk.live(anna.sale.number) is not None:
                await town.clock.sleep(0.1)
            async with at.phones(tmp_path) as settings, phone_of(settings) as phone:
                assert "tell the staff" in await phone.load(f"/sale/{anna.sale.number}")
            ben.stop()
            await ben.is_over.wait()
            assert ben.sale.paid > 0
            assert len(shop.backend.cars) == 1
        async with town_kiosk(town, "square") as at:
            while (sale := await at.kiosk.sale(anna.sale.number)).stage is not SaleStage.ENDED:
                await town.clock.sleep(0.1)
            assert sale.paid > 0
            assert await at.kiosk.way_out(sale) is not None


@pytest.mark.parametrize("error", [ZeroDivisionError(), asyncio.CancelledError()])
def test_unexpected_error_exits_the_kiosk_with_code_1_and_a_message(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: BaseException
) -> None:
    """Not even if one of its tasks was cancelled from within."""

    async def run(*_: object, **__: object) -> None:
        raise error

    monkeypatch.setattr(kiosk_package, "run_kiosk", run, raising=False)
    config = tmp_path / "kiosk.toml"
    config.write_text('card = "card.toml"\nsellers = ["mill"]\naddress = "http://127.0.0.1:1"\n')
    ended = CliRunner().invoke(verbs, ["run", str(config)])
    assert ended.exit_code == 1
    assert "the kiosk stopped because of a bug" in ended.stderr
