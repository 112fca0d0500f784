from .controls import (
    charger_controls as charger_controls,
    link_controls as link_controls,
    obey as obey,
    obey_lines as obey_lines,
    usage as usage,
)
from .device import (
    Control as Control,
    FakeDevice as FakeDevice,
    FakeKind as FakeKind,
    FakeSetup as FakeSetup,
    Reporter as Reporter,
)
from .errors import (
    FakeOfflineError as FakeOfflineError,
    FakeOptionError as FakeOptionError,
    UnknownFakeError as UnknownFakeError,
)
from .outlet_physics import (
    OutletPhysics as OutletPhysics,
    Timer as Timer,
)
from .registry import (
    FAKES as FAKES,
    find_fake as find_fake,
)
