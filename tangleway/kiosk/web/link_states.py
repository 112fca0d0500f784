"""The named states of the pages about linked ids, derived from the stored links."""

from collections.abc import Mapping
from enum import StrEnum

from tangleway.kiosk.offers.quotes import FORM_US
from tangleway.kiosk.rfid.link_requests import LinkEnding, LinkRequest
from tangleway.kiosk.rfid.linked_ids import LinkDetails


class LinkState(StrEnum):
    """What has become of a visitor's wish to link an id at an outlet."""

    UNKNOWN_CARD = "link-unknown-card"
    """The phone no longer knows the prepaid card, so the page cannot tell."""
    WAITING = "link-waiting"
    ASKING = "link-asking"
    LINKED = "link-linked"
    DECLINED = "link-declined"
    SEVERAL_IDS = "link-several-ids"
    MEMBERS_ID = "link-members-id"
    EXPIRED = "link-expired"
    IDLE = "link-idle"
    """Nothing was asked lately, or a restart has ended the request."""


class LinkListState(StrEnum):
    """What has become of a button below a link."""

    LISTED = "links-listed"
    SAVED = "links-saved"
    ASKING = "links-asking"
    """The visitor still has to confirm the removal."""
    REMOVED = "links-removed"


def link_state(
    request: LinkRequest | None, links: Mapping[str, LinkDetails], *, outlet: str, now_us: int
) -> tuple[LinkState, str]:
    """Return the state of linking at an outlet, and the hash of the id if it is linked.

    Args:
        request: The prepaid card's latest request that has made no link, at any outlet.
        links: The card's stored links, by id hash.
        outlet: A `ShownPrice.outlet`.
    """
    if request is not None and f"{request.seller}/{request.place}" == outlet:
        if request.is_open(now_us):
            return (LinkState.ASKING if request.id_hash else LinkState.WAITING), ""
        endings = {
            LinkEnding.DECLINED: LinkState.DECLINED,
            LinkEnding.SEVERAL_IDS: LinkState.SEVERAL_IDS,
            LinkEnding.MEMBERS_ID: LinkState.MEMBERS_ID,
            None: LinkState.EXPIRED,
        }
        return endings[request.ending], ""

    recent = [
        (each.linked_us, id_hash)
        for id_hash, each in links.items()
        if each.outlet == outlet and now_us < each.linked_us + FORM_US
    ]
    return (LinkState.LINKED, max(recent)[1]) if recent else (LinkState.IDLE, "")
