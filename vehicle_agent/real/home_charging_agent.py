"""The agent for a `HomeChargeRequest`: a `RealCar` with one fixed outlet and its own key file."""

import asyncio

from tangleway.runtime import BuyerSessions, Runtime
from vehicle_agent.drivers import MqttCar
from vehicle_agent.real import CarBuyer, CarSettings, OwnerReport, RealCar
from vehicle_agent.settings import VehicleSettings


class HomeChargingAgent:
    """The agent of a real car that charges at home automatically, as its owner has requested.

    Args:
        settings: The car's settings, with a charge request.
    """

    def __init__(self, settings: VehicleSettings, runtime: Runtime) -> None:
        assert settings.wish is not None, "the settings have a charge request"
        self._charge_request = settings.wish
        self._runtime = runtime
        self._signals = MqttCar(settings.wish.data, runtime)
        self._settings = CarSettings(
            card="",
            to_percent=settings.wish.to_percent,
            capacity_wh=settings.battery.capacity_wh,
            purse=settings.purse,
            notify=settings.notify,
            notify_after_s=settings.notify_after_s,
        )

    async def run(self) -> None:
        """Charge whenever the car is plugged in, until cancelled."""
        async with BuyerSessions.open(self._runtime) as sessions:
            car = RealCar(
                self._settings,
                CarBuyer(self._runtime, sessions),
                report=self._runtime.log.info,
                charge_request=self._charge_request,
                signals=self._signals,
            )
            name = self._runtime.settings.name
            async with car.running(), OwnerReport(car, title=name).running(name):
                await asyncio.Event().wait()
