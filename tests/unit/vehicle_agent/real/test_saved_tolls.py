"""The adverts that a car keeps for times without a broker."""

from types import SimpleNamespace

import pytest

from tangleway.runtime import Advert, MemoryJournal
from vehicle_agent.real.saved_tolls import SavedTollAdverts

OTHER_KEY = b"\xcd" * 32


def advert(**changes):
    usual = {
        "network": "town",
        "role": "toll",
        "agent": "ring",
        "public_key": b"\xab" * 32,
        "boot": 1,
        "endpoint": "tcp://127.0.0.1:7410",
        "services": ("toll",),
        "position_m": (0, 0),
        "issued_at_us": 1,
        "expires_at_us": 2,
        "details": {"gantry": {}},
    }
    return Advert(**(usual | changes))


async def after_restart(*saved, live=()):
    discovery = SimpleNamespace(adverts=dict(enumerate(live)), last_heard=lambda: live)
    runtime = SimpleNamespace(journal=MemoryJournal(), discovery=discovery)
    before, after = SavedTollAdverts(runtime), SavedTollAdverts(runtime)
    for each in saved:
        await before.save(each)
    await after.load()
    return after


@pytest.mark.parametrize(
    ("changes", "is_kept"),
    [
        ({}, True),
        ({"details": {"offline": True}}, True),
        ({"details": {}}, False),
        ({"role": "car_park", "details": {"gantry": {}, "offline": True}}, False),
    ],
)
async def test_only_adverts_of_gantries_and_offline_capable_gates_are_saved(changes, is_kept):
    assert len((await after_restart(advert(**changes))).with_latest_adverts()) == is_kept


@pytest.mark.parametrize(
    "changes", [{"boot": 2}, {"endpoint": "tcp://127.0.0.1:1"}, {"public_key": OTHER_KEY}]
)
async def test_saved_advert_is_replaced_when_the_gate_restarts_or_changes_its_address_or_key(
    changes,
):
    assert (await after_restart(advert(), advert(**changes))).with_latest_adverts() == [
        advert(**changes)
    ]


async def test_advert_is_not_saved_again_on_renewal_and_is_deleted_if_no_longer_of_a_gantry():
    assert not (await after_restart(advert())).is_news(advert(expires_at_us=3))
    assert not (await after_restart(advert(), advert(boot=2, details={}))).with_latest_adverts()


async def test_live_advert_overrides_the_saved_one_unless_it_has_another_key():
    adverts = await after_restart(advert(), live=[advert(boot=2)])
    assert (adverts.with_latest_adverts(), adverts.instead_of_live("ring")) == (
        [advert(boot=2)],
        None,
    )
    adverts = await after_restart(advert(), live=[advert(public_key=OTHER_KEY)])
    found = map(adverts.instead_of_live, ("ring@ABAB", "ring@cdcd", "ring@ef", "bridge"))
    assert list(found) == [advert(), None, None, None]
