"""A site that continues from old data does not bill its first driver for later cars."""

import contextlib
from urllib.parse import urlsplit

import pytest
from aiohttp import web

from tests.ordinary.sites.cable import story_s
from tests.ordinary.sites.one_driver import play
from tests.ordinary.sites.plan import PRICE
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy

CALL, RESULT = 2, 3
ACCEPTED = {"status": "Accepted"}


@contextlib.asynccontextmanager
async def discarded_run(stage):
    """Accept all that a station sends, as did the run whose data the rollback discards."""
    sockets = []

    async def answer(request):
        sockets.append(socket := web.WebSocketResponse(protocols=("ocpp1.6", "ocpp2.0.1")))
        await socket.prepare(request)
        async for message in socket:
            kind, number, *_ = message.json()
            body = {"idTagInfo": ACCEPTED, "idTokenInfo": ACCEPTED, "transactionId": 4711}
            body |= ACCEPTED | {"interval": 300, "currentTime": stage.bay.station.time.now()}
            if kind == CALL:
                await socket.send_json([RESULT, number, body])
        return socket

    app = web.Application()
    app.router.add_get("/{path:.*}", answer)
    await (runner := web.AppRunner(app)).setup()
    port = urlsplit(stage._settings.outlets[0].options["listen"]).port
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield
    finally:
        for each in sockets:
            await each.close()
        await runner.cleanup()


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "ocpp201", "alfen"]))
def test_first_driver_does_not_pay_for_the_car_that_is_plugged_in_by_now(driver):
    async def steps(stage):
        await stage.start_charge()
        await wait(120)
        is_ocpp = stage.plan.is_ocpp
        off = stage.site.beside(stage.trouble("site restart", 1_200, variant=True))
        await wait(30)
        async with discarded_run(stage) if is_ocpp else contextlib.nullcontext():
            await wait(200)
            stage.bay.unplug()
            own_wh = stage.bay.cable.trace.energy_wh(story_s())
            await wait(60)
            stage.plug_in()
            await wait(5)
            if is_ocpp:
                stage.bay.station.tap(1, "SECOND")
            await wait(800)
        await off
        await wait(300)
        stage.bay.unplug()
        await wait(90)
        assert 0 < await stage._spent(next(iter(stage._people))) <= own_wh * PRICE / 1_000 + 0.02

    play(steps, driver)
