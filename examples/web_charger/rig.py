"""The test bench for `pytest --driver`: creates the fake charger; `FakeRig` does the rest."""

from typing import Any

from charger_agent import SimpleCharger
from tangleway.lab.driver_suite import FakeRig, WireClock
from fake_web_charger import RATED_W, FakeWebCharger


class Rig(FakeRig):
    """The driver and its fake charger, both with the same clock."""

    def __init__(self, driver: type[SimpleCharger], options: dict[str, Any]) -> None:
        clock = WireClock()
        fake = FakeWebCharger(clock, meter_step_wh=driver.meter_step_wh)
        super().__init__(
            driver,
            fake,
            clock=clock,
            options={"address": fake.address},
            power_w_max=RATED_W,
            fallback_w=options.get("fallback_w", 0),
        )
