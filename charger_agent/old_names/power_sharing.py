"""The released module `charger_agent.power_sharing`, whose parts are in `charger_agent.power`."""

from operator import attrgetter

from charger_agent.old_names.lone_sharing import LoneLimitWatch, LonePowerSharing
from charger_agent.power import outlet_draw, power_sharing
from charger_agent.power.wiring import SharedLimit
from charger_agent.suspicions import RETRY_LIMITS_S

vars().update({name: each for name, each in vars(power_sharing).items() if name[0] != "_"})
vars().update(
    LimitWatch=LoneLimitWatch,
    PowerSharing=LonePowerSharing,
    SharedLimit=SharedLimit,
    DIES_AFTER_S=power_sharing.LIMIT_DURATION_MIN_S,
    EXCEEDS_S=outlet_draw.EXCEEDS_S,
    IDLE_DRAW_W=outlet_draw.IDLE_DRAW_W,
    IGNORES_S=outlet_draw.IGNORES_S,
    LOST_S=power_sharing.SILENCE_MAX_S,
    STEP_WH=100,
    TRIES_AGAIN_S=RETRY_LIMITS_S,
    RETRY_LIMITS_S=RETRY_LIMITS_S,
    UNHEARD_S=power_sharing.FOLLOW_TIMEOUT_S,
)

for _class, _old, _new in (
    (LoneLimitWatch, "take", "check_power"),
    (LonePowerSharing, "has_answered", "record_answer"),
    (LonePowerSharing, "has_begun_anew", "forget_old_limits"),
    (LonePowerSharing, "keep_short", "set_duration_max"),
    (LonePowerSharing, "remember", "restore_limits"),
):
    setattr(_class, _old, getattr(_class, _new))

for _old, _new in {
    "faults": "limit_faults",
    "stuck_w": "stuck_w",
    "unreached_w": "unexpiring_w",
}.items():
    setattr(LonePowerSharing, _old, property(attrgetter(f"_state.{_new}")))
