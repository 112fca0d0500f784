"""An id that a visitor asks to link."""

TAG = "04656B82EB2CDD"
AT = {"seller": "mill", "places": ("2",)}
OUTLET = {"seller": "mill", "place": "2"}


async def confirm(ids, payer):
    """Say that the id that was read is one's own, if the page asks."""
    asked = ids.request_of(payer, **OUTLET)
    return asked is not None and await ids.link(payer, **OUTLET, read_us=asked.read_us)


def read_id(ids, token, *, seller, places, is_car=False):
    """Let a station read an id without starting a sale; return whether a visitor waits for one."""
    requests = ids.requests.at(seller, places)
    if len(places) == 1:
        ids.requests.record_id(requests, ids.hash_of(token), is_car=is_car)
    return bool(requests)
