"""A driver of 2.0.1 over its fake: after a restart of the agent, and beside another back end."""

import asyncio
from contextlib import AsyncExitStack

from charger_agent import load_driver, session_token
from charger_agent.drivers import DriverNotes, MemoryNotes
from charger_agent.drivers.ocpp.charger import OcppCharger
from tangleway.runtime import SystemClock
from tests.support.drivers.setups import driver_setup
from tests.support.processes.fake_station import SPEED, fake_station
from tests.support.processes.ocpp_central import Central, central
from tests.support.processes.servers import PATIENCE_S, free_port


def driver(url: str, notes: DriverNotes, **options: object) -> OcppCharger:
    """Return a driver of CP1 with an agent's notes."""
    charger = load_driver("ocpp201")(
        driver_setup(
            power_w_max=11_000,
            options={"station": "CP1", "listen": url, **options},
            clock=SystemClock(speed=SPEED),
            notes=notes,
        )
    )
    assert isinstance(charger, OcppCharger)
    return charger


async def test_idle_transaction_left_by_a_killed_agent_is_ended_after_the_restart() -> None:
    """It sends no more events, and would occupy its EVSE forever."""
    url, notes = f"ws://127.0.0.1:{free_port()}/ocpp", MemoryNotes()
    first = driver(url, notes)
    await first.open()
    async with fake_station("ocpp2.0.1", url) as station:
        station.plug_in(1, 11_000)
        await first.arrive()
        await first.begin(session_token(bytes(16)))
        await first.set_limit(11_000, valid_for_s=3_600)
        await first.enable(True)
        assert station.connectors[1].transaction is not None
        assert len(await notes.notes("ocpp201/CP1/")) == 1
        await first.enable(False)
        first._connector.end()  # what a killed agent does: nothing
        await first.close()
        assert station.connectors[1].transaction is not None
        again = driver(url, notes)
        await again.open()
        await again.arrive()
        async with asyncio.timeout(PATIENCE_S):
            while await notes.notes("ocpp201/CP1/"):
                await again._clock.sleep(0.01)
        assert station.connectors[1].transaction is None
        await again.close()


async def test_forwarded_backend_authorises_or_blocks_its_own_rfid_cards() -> None:
    """While its customer charges, the outlet is not for sale."""
    url = f"ws://127.0.0.1:{free_port()}/ocpp"
    async with central("ocpp2.0.1") as theirs, AsyncExitStack() as stack:
        charger = driver(url, MemoryNotes(), forward=theirs.url)
        await charger.open()
        stack.push_async_callback(charger.close)
        async with fake_station("ocpp2.0.1", url) as station:
            await theirs.event_log.heard("BootNotification")
            station.plug_in(1, 11_000)
            station.tap(1, "CARD")
            await theirs.event_log.until(lambda: "Started" in kinds(theirs))
            connector = charger._connector
            await connector.wait_until(
                lambda: bool(connector.guest.transaction), within_s=PATIENCE_S
            )
            assert "another back end" in (await charger.status()).fault
            await charger._station.provisioning.wait_until_done()
            await charger.set_limit(11_000, valid_for_s=86_400)
            await theirs.event_log.until(lambda: kinds(theirs).count("Updated") > 1)
            assert station.connectors[1].outlet.power_w == charger.unconfirmed_w == 11_000
            station.unplug(1)
            await theirs.event_log.until(lambda: "Ended" in kinds(theirs))
            await connector.wait_until(lambda: not connector.guest.transaction, within_s=PATIENCE_S)
            assert (await charger.status()).fault == ""
            theirs.event_log.id_tag_status = "Blocked"
            station.plug_in(1, 11_000)
            station.tap(1, "THIEF")
            await theirs.event_log.heard("Authorize", 2)
            assert station.connectors[1].transaction is None
            assert not charger._connector.guest.transaction


def kinds(office: Central) -> list[str]:
    """Return which pieces of transactions a back end has heard."""
    return [each["eventType"] for each in office.event_log.all("TransactionEvent")]
