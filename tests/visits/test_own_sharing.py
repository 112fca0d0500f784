"""A study's sharing function also rules the currents of OCPP stations."""

import pytest

from tangleway.basics.own_code import lent_name
from tests.visits.small_site import arrive, small_site
from tests.visits.stage import visit
from tests.visits.virtual_time import MINUTE, wait


@pytest.mark.parametrize(
    ("rule", "amperes"),
    [(lambda car: car.plugged_in_s, [0, 32]), (lambda car: car.misspelt, [16, 16])],
    ids=["the latest car first", "a failure shares equally"],
)
@visit(usual=4, drivers=["ocpp16"])
async def test_custom_sharing_function_sets_the_currents_of_ocpp_stations(site, rule, amperes):
    with lent_name(rule) as name:
        _, fuse = await small_site(site, outlets=2, sharing=name)
    for outlet in (1, 2):
        await arrive(site, outlet)
    await wait(MINUTE)
    assert fuse.amperes == amperes
    assert ("sharing" in fuse.alerts) == all(amperes)
    fuse.check()
