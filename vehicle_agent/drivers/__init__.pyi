from .data_options import CarDataOptions as CarDataOptions
from .gpsd import GpsdReceiver as GpsdReceiver
from .mqtt_car import MqttCar as MqttCar
from .readings import PERCENT_MAX as PERCENT_MAX, CarValue as CarValue
from .signals import CarSignals as CarSignals
