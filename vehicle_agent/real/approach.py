"""What a car remembers while it may be at one barrier."""

from dataclasses import dataclass

from tangleway.basics.locations import BarrierKind, BarrierLocation
from tangleway.runtime import Advert
from vehicle_agent.real.listed_sellers import list_entry
from vehicle_agent.real.queueing import BarrierTurn


@dataclass(kw_only=True, eq=False)
class Approach:
    """One arrival at a gate, an entry or an exit. Times are in µs since the Unix epoch."""

    advert: Advert
    kind: BarrierKind
    turn: BarrierTurn
    further_tolls: int = 0
    was_recognised: bool = False
    """Whether the barrier has opened for the car's checksum."""
    began_us: int
    asks_us: int = 0
    """When the car may next ask by its position."""
    asks_camera_us: int = 0
    refused_us: int = 0
    """When the camera has last recognised the car, although nothing could be bought."""
    camera_answer: str = "its camera has not read the car's plate"

    @property
    def has_camera(self) -> bool:
        """Whether the barrier serves a checksum alone only if its camera sees that plate."""
        kinds = self.advert.details.get("camera_decides")
        return isinstance(kinds, list) and self.kind in kinds

    @property
    def reads_plates(self) -> bool:
        """Whether the seller has a plate camera, even if its advert lacks `camera_decides`."""
        return self.has_camera or bool(self.advert.details.get("reads_plates"))

    @property
    def seller(self) -> str:
        """The seller as `name@key`."""
        return list_entry(self.advert)

    @property
    def barriers(self) -> list[BarrierLocation]:
        """The barrier of each lane."""
        return [each for each in self.advert.barriers if each.kind == self.kind]
