from .car import RealCar as RealCar
from .car_buyer import CarBuyer as CarBuyer
from .file_limit import files_for_car as files_for_car
from .listed_sellers import list_entry as list_entry
from .owner_report import OwnerReport as OwnerReport
from .settings import CarSettings as CarSettings
from .tolls import is_recent_toll as is_recent_toll
