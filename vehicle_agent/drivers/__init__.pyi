from .gpsd import GpsdReceiver as GpsdReceiver
from .mqtt_car import (
    CarDataOptions as CarDataOptions,
    MqttCar as MqttCar,
)
from .readings import (
    PERCENT_MAX as PERCENT_MAX,
    CarReading as CarReading,
    CarValue as CarValue,
)
from .signals import CarSignals as CarSignals
