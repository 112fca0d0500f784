from .clock import (
    CLOCK_WARNING_FILE as CLOCK_WARNING_FILE,
    NOTE_FILE as NOTE_FILE,
    ClockNote as ClockNote,
    LedgerClock as LedgerClock,
    LongGap as LongGap,
    check_time as check_time,
    clock_warning as clock_warning,
    confirm_clock as confirm_clock,
    local_time_text as local_time_text,
    now_us as now_us,
)
from .engine_start import EngineStart as EngineStart
from .exposition import NodeExposition as NodeExposition, ValidatorExposition as ValidatorExposition
from .heap_trim import HeapTrimTimer as HeapTrimTimer
from .metrics import Counts as Counts, RateMeter as RateMeter, ValidatorCounts as ValidatorCounts
from .startup import (
    choosing_engine as choosing_engine,
    freeze_objects as freeze_objects,
    say_ready as say_ready,
    say_standby as say_standby,
    set_up_logging as set_up_logging,
    sufficient_window as sufficient_window,
)
