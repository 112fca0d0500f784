"""Only a request for a barrier opens it."""

import pytest

from tangleway.negotiation import UNKNOWN_STAY, Cfp, Needs, Opening, Service
from tests.support.dialogues.memories import memory_of
from tests.support.parking.camera_park import ANNA, CameraPark


@pytest.mark.parametrize("where", ["at the entry", "unseen at the exit", "at the exit again"])
async def test_asking_for_a_price_moves_no_barrier(where):
    park = CameraPark()
    await park.backend.open()
    terms = await park.parks(ANNA)
    needs, stay, opening = Needs(), UNKNOWN_STAY, Opening.EXIT
    if where == "at the entry":
        await park.arrives(ANNA, "entry")
        needs, stay, opening = Needs(time_s=60, is_at_entry=True), terms.dialogue, Opening.ENTRY
    else:
        await park.pays(terms)
    if where == "at the exit again":
        await park.arrives(ANNA)
        await park.goes()
        await park.arrives(ANNA)

    async def openings():
        await park.waits(2)
        return park.openings("entry") + park.openings("exit")

    memory = memory_of(Service.PARK, needs, 99)
    memory.partner, before = terms.buyer, await openings()
    for_barrier = Cfp(service=Service.PARK, needs=needs, stay=stay)
    for_price = Cfp(service=Service.PARK, needs=Needs(time_s=3_600), stay=stay)
    assert park.backend.serve_at_barrier(memory, for_price) is None
    for call in (for_barrier, for_price):
        park.backend.offer_or_refuse(memory, call, None)
        park.backend.forget_offer(memory.dialogue)
    assert await openings() == before

    assert park.backend.serve_at_barrier(memory, for_barrier) is opening
    assert await openings() == before + 1
    await park.backend.close()
