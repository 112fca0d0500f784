"""Fake devices: each uses the exact protocol of a real device, and simulates its physics.

A fake replaces a charger, a barrier or a sensor: it connects in the same way, sends the same
messages in the same units and with the same quirks, and obeys commands. So drivers can be tested
without hardware, and their authors see both sides of the conversation. Fakes know nothing of
agents, money or the ledger; they only know what the driver sends.

- *physics*: `OutletPhysics` simulates an outlet with a car, in simulated time.
- *devices*: a `FakeDevice` is created from a `FakeSetup`; people operate it with its `Control`s.
  `FAKES` has all by name, `find_fake` finds one.
- *protocols*: each device has its own module; `broker_connection` behaves as firmware does at a
  broker.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
