"""Sales at a charger behind a real broker, and what really flows."""

from charger_agent import session_of
from tangleway.lab.driver_suite.charger_suite import TOKEN
from tests.support.drivers.mqtt_rig import MqttRig

LIFE_S = 60.0
"""How long the limits of these tests live. [simulated s]"""


async def sell(rig: MqttRig, *, limit_w: int | None = None, valid_for_s: float = LIFE_S) -> None:
    """Sell to the car that is there."""
    if session := session_of(rig.driver):
        await session.begin(TOKEN)
    await rig.driver.set_limit(limit_w or rig.power_w_max, valid_for_s=valid_for_s)
    await rig.driver.enable(True)


async def given_wh(rig: MqttRig, story_s: float) -> float:
    """Return what really flows in some time. [Wh]"""
    before_wh = rig.fake.outlet.energy_wh
    rig.clock.move_to(rig.clock.story_s() + story_s)
    return rig.fake.outlet.energy_wh - before_wh


def impatient(rig: MqttRig) -> MqttRig:
    """Let a rig's fake dial again at once, where a real one waits some seconds."""
    rig.live.be_impatient()
    return rig
