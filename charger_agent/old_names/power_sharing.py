"""The old name of `charger_agent.power.outlet_limits`, with the names that releases had there."""

import sys

from charger_agent.power import outlet_draw, outlet_limits
from charger_agent.power.outlet_limits import LimitWatch, PowerSharing

vars(outlet_limits).update(
    DIES_AFTER_S=outlet_limits.LIMIT_DURATION_MIN_S,
    EXCEEDS_S=outlet_draw.EXCEEDS_S,
    IDLE_DRAW_W=outlet_draw.IDLE_DRAW_W,
    IGNORES_S=outlet_draw.IGNORES_S,
    LOST_S=outlet_limits.SILENCE_MAX_S,
    STEP_WH=100,
    UNHEARD_S=outlet_limits.FOLLOW_TIMEOUT_S,
)

for _class, _old, _new in (
    (LimitWatch, "take", "check_power"),
    (PowerSharing, "has_answered", "record_answer"),
    (PowerSharing, "has_begun_anew", "forget_old_limits"),
    (PowerSharing, "keep_short", "set_duration_max"),
    (PowerSharing, "remember", "restore_limits"),
):
    setattr(_class, _old, getattr(_class, _new))

sys.modules[__name__] = outlet_limits
