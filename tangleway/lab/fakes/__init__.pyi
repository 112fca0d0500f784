from .controls import (
    charger_controls as charger_controls,
    obey as obey,
    obey_lines as obey_lines,
    usage as usage,
)
from .device import Control as Control, FakeDevice as FakeDevice, FakeSetup as FakeSetup
from .errors import FakeOptionError as FakeOptionError
from .outlet_physics import (
    OutletPhysics as OutletPhysics,
    Timer as Timer,
)
from .registry import (
    FAKES as FAKES,
    find_fake as find_fake,
)
