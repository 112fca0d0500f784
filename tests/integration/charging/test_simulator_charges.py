"""A whole paid session at a charge point simulator of another make, which decides by itself."""

from collections.abc import Callable
from pathlib import Path

from charger_agent import OutletSettings
from tangleway.negotiation import Needs
from tests.integration.charging.simulated_station import STEP_WH, simulated_station
from tests.integration.support.charging_street import ENERGY_PRICE, Bank, charging_street
from tests.support.processes.servers import free_port, mosquitto

RATED_W = 30_000
"""What the outlet carries. [W]"""

WANTED_WH = 6 * STEP_WH
"""What the car can pay for. [Wh]"""


async def test_third_party_charge_point_simulator_completes_a_paid_session(
    bank: Bank, tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    """It is started and stopped remotely, and its meter's energy is paid."""
    listen = f"ws://127.0.0.1:{free_port()}/ocpp"
    outlet = OutletSettings(
        name="CP1-1",
        power_w_max=RATED_W,
        driver="ocpp16",
        options={"station": "CP1", "listen": listen},
    )
    async with (
        mosquitto(server_program("mosquitto"), tmp_path, free_port()) as broker,
        charging_street(bank, broker, tmp_path, outlet=outlet, speed=1) as street,
        simulated_station(listen, tmp_path) as station,
    ):
        credit = WANTED_WH * ENERGY_PRICE // 1_000
        await street.buy_for(credit, Needs(energy_wh=WANTED_WH, power_w_max=RATED_W))
        (sold,) = await street.check_books()
        reported = await station.switch_off()
    assert sold.state == "settled"
    assert 0 < sold.paid <= credit
    assert reported.energy_wh - 2 * STEP_WH <= sold.quantity <= reported.energy_wh
    asked = ("RemoteStartTransaction", "RemoteStopTransaction")
    assert all(f"[CSMS Request] {each}" in reported.happened for each in asked)
    assert all(
        reported.happened.count(f"[REQ] {each}Transaction") == 1 for each in ("Start", "Stop")
    )
