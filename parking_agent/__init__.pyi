from . import (
    agent as agent,
    parking_seller as parking_seller,
    toll as toll,
)
from .agent import (
    DevicePorts as DevicePorts,
)
from .car_parks.bays import (
    Bay as Bay,
    CarPark as CarPark,
    Stay as Stay,
)
from .car_parks.stays import (
    NO_BAY as NO_BAY,
    PAID_LATER as PAID_LATER,
    PARKED_NOTE as PARKED_NOTE,
    AntiPassback as AntiPassback,
    ParkedCar as ParkedCar,
    Passback as Passback,
    may_leave as may_leave,
)
from .drivers import (
    Capability as Capability,
    DriverSetup as DriverSetup,
    GateDriver as GateDriver,
    GateDriverSetup as GateDriverSetup,
    SensedGate as SensedGate,
    SensorSetup as SensorSetup,
    SimulatedLane as SimulatedLane,
    VehicleSensor as VehicleSensor,
    lane_of as lane_of,
    load_driver as load_driver,
    load_sensor as load_sensor,
)
from .drivers.contract import (
    Position as Position,
)
from .drivers.sensing import (
    VehiclePresence as VehiclePresence,
)
from .drivers.simple_barrier import (
    SimpleBarrier as SimpleBarrier,
    web_request as web_request,
)
from .drivers.simulated import (
    Barrier as Barrier,
)
from .errors import (
    DriverError as DriverError,
    DriverFaultedError as DriverFaultedError,
    DriverRefusedError as DriverRefusedError,
    DriverSilentError as DriverSilentError,
    PassbackError as PassbackError,
    RetainedCommandError as RetainedCommandError,
    UnknownCrossingError as UnknownCrossingError,
    UnknownDriverError as UnknownDriverError,
)
from .gates.toll_seller import (
    Outcome as Outcome,
    TollCrossing as TollCrossing,
    TollGate as TollGate,
)
from .operator_commands import (
    ALL_BARRIERS as ALL_BARRIERS,
    NotedOrder as NotedOrder,
    OperatorCommand as OperatorCommand,
    Reply as Reply,
    Verb as Verb,
    operator_socket_path as operator_socket_path,
)
from .policy import (
    ParkingPricing as ParkingPricing,
    TollPricing as TollPricing,
    parking_tariff as parking_tariff,
    slice_worth as slice_worth,
    stay_limits as stay_limits,
    toll_limits as toll_limits,
    toll_tariff as toll_tariff,
    unseen_s_max as unseen_s_max,
)
from .settings import (
    BarrierSettings as BarrierSettings,
    ParkingSettings as ParkingSettings,
    SensorSettings as SensorSettings,
    TollSettings as TollSettings,
)
