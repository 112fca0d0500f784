from .agent import (
    FEEDER_ROLE as FEEDER_ROLE,
    FeederAgent as FeederAgent,
)
from .buyer import (
    BookingSettings as BookingSettings,
    CapacityBuyer as CapacityBuyer,
    granted as granted,
)
from .capacity_seller import (
    CapacitySeller as CapacitySeller,
)
from .feeder import (
    Feeder as Feeder,
)
from .policy import (
    CapacityPricing as CapacityPricing,
    booking_tariff as booking_tariff,
)
from .settings import (
    FeederSettings as FeederSettings,
    FeederSite as FeederSite,
)
