"""The judge of owners' procedures notices harm."""

from tests.support.owners.busy_site import busy_site
from tests.support.owners.judge import harms


async def test_judge_notices_each_planted_harm(tmp_path):
    async with busy_site(tmp_path) as site:
        await site.do("site stop 1 --reason planted")
        await site.do("site resume 4 --reason planted")
        await site.do("gate close --seller toll --reason planted")
        site.stickers["entry"] += "-renamed"
        site.lanes["exit"].drive_up = lambda _: None
        site.first_wh["member"] -= 100
        assert await site.shows(site.visitor, "Charge again")

        site.patience_s = 1  # These harms never end, so a slow machine finds them too.
        found = "\n".join(await harms(site))

    for harm in (
        "the visitor's car gets no power",
        "the visitor's page is wrong",
        "the closed outlet is open",
        "the sticker entry does not work",
        "the toll gate stays shut",
        "the exit stays shut",
        "the member has paid",
    ):
        assert harm in found
