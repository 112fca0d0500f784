from .play import (
    SeedOutcome as SeedOutcome,
    simulate as simulate,
    together as together,
)
from .seeds import (
    Worker as Worker,
    outcomes as outcomes,
)
