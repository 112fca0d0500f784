"""Tests that every driver must pass; run them anywhere with `pytest --driver my.module:Driver`.

They come with the extra `suite` and need no source tree. Our pytest plugin adds the options
to pytest, and `test_own_driver` runs the suites on the given driver:

- *suites*: `charger_suite` and `gate_suite` each have a class; inherit it and add a fixture `rig`.
- *rigs*: `ChargerRig` and `GateRig` define what a rig must do and what is optional; `FakeRig` is a
  ready-made rig for a driver and a fake device; `WireClock` is a clock that rigs move, and
  `DeviceClock` one for fake devices that really wait.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
