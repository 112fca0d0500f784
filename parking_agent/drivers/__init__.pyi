from .contract import (
    PULSE_S_MAX as PULSE_S_MAX,
    Capability as Capability,
    GateDriver as GateDriver,
    GateDriverSetup as GateDriverSetup,
    SimulatedLane as SimulatedLane,
    lane_of as lane_of,
    outage_of as outage_of,
    trouble_of as trouble_of,
)
from .loading import (
    load_camera as load_camera,
    load_driver as load_driver,
    load_sensor as load_sensor,
)
from .sensing import (
    SensedGate as SensedGate,
    SensorSetup as SensorSetup,
    VehicleSensor as VehicleSensor,
)
