from .line import (
    LineAddress as LineAddress,
    ModbusLine as ModbusLine,
    wait_s as wait_s,
)
from .meter import (
    RegisterMeter as RegisterMeter,
)
from .reader import (
    RegisterReader as RegisterReader,
)
from .register_map import (
    Address as Address,
    DeviceOptions as DeviceOptions,
    MeasuredRegister as MeasuredRegister,
    MeterMap as MeterMap,
    ModbusRegister as ModbusRegister,
    Words as Words,
    load_map as load_map,
)
