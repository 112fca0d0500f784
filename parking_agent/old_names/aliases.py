"""The names that earlier releases have offered for today's classes."""

from parking_agent.car_parks.stays import AntiPassback
from parking_agent.drivers.sensing import VehiclePresence
from parking_agent.errors import UnknownCrossingError
from parking_agent.gates.toll_seller import TollCrossing
from parking_agent.operator_console import OperatorCommand, operator_socket_path
from tangleway.runtime import PlaceState, PlaceTakenError

BayState = PlaceState
BayTakenError = PlaceTakenError
Inside = AntiPassback
Order = OperatorCommand
TollPassage = TollCrossing
UnknownPassageError = UnknownCrossingError
door_of = operator_socket_path
Presence = VehiclePresence
