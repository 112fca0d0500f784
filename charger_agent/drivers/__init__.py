"""Drivers: they connect the agent with chargers.

`contract` defines the common interface and optional capabilities, `agent_ports` what a driver gets
from its agent; `simulated` is a simulated charger; `loading` finds a driver by its name or as
`package.module:Class`. Real devices have `ocpp`, `modbus`, `goe`, `openevse`, `everest` and `evcc`;
`simple_charger` is the base class for a user's own.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
