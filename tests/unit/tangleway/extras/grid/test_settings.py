"""What can not be meant in a feeder's settings is refused with a sentence."""

import msgspec
import pytest

from tangleway.extra_settings.grid import FeederSettings
from tests.unit.tangleway.extras.grid.feeder_settings import WHOLE


@pytest.mark.parametrize(("limit_w", "why"), [(0, "limit_w must be above 0"), (9_999, "sites")])
def test_limit_of_zero_or_below_the_guaranteed_power_is_refused(limit_w: int, why: str) -> None:
    assert msgspec.convert(WHOLE, FeederSettings).limit_w == 160_000
    with pytest.raises(msgspec.ValidationError, match=why):
        msgspec.convert({**WHOLE, "limit_w": limit_w}, FeederSettings)
