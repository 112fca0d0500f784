"""Sources of a real car's data: its position, its charge, and whether it is plugged in and charges.

A car's data is often old, so each value has its time. `MqttCar` reads any MQTT topics, and knows
those of evcc and Home Assistant. `GpsdReceiver` gets positions from gpsd.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
