from .bench_clocks import WireClock as WireClock
from .fake_rig import (
    FakeRig as FakeRig,
)
