from . import toll as toll
from .agent import (
    DevicePorts as DevicePorts,
)
from .car_parks.bays import Bay as Bay
from .car_parks.stays import NO_BAY as NO_BAY, PARKED_NOTE as PARKED_NOTE, ParkedCar as ParkedCar
from .drivers import (
    Capability as Capability,
    GateDriver as GateDriver,
    SensedGate as SensedGate,
    SensorSetup as SensorSetup,
    lane_of as lane_of,
    load_driver as load_driver,
)
from .drivers.contract import (
    Position as Position,
)
from .drivers.simple_barrier import (
    SimpleBarrier as SimpleBarrier,
    web_request as web_request,
)
from .errors import (
    DriverError as DriverError,
    DriverFaultedError as DriverFaultedError,
    DriverRefusedError as DriverRefusedError,
)
from .policy import (
    ParkingPricing as ParkingPricing,
    TollPricing as TollPricing,
    toll_tariff as toll_tariff,
)
from .settings import (
    BarrierSettings as BarrierSettings,
    ParkingSettings as ParkingSettings,
    TollSettings as TollSettings,
)
