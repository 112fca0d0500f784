from .agent import FeederAgent as FeederAgent
from .capacity_seller import (
    CapacitySeller as CapacitySeller,
)
from .feeder import (
    Feeder as Feeder,
)
from .settings import (
    FeederSettings as FeederSettings,
    FeederSite as FeederSite,
)
