"""What a site says of itself on the screen, in `status`, in its metrics and to a buyer."""

from tangleway.dashboard.drawing.health import health
from tangleway.dashboard.drawing.signs import ASCII
from tangleway.dashboard.model import advance
from tangleway.dashboard.status import status_of
from tangleway.dashboard.summary import summary
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.sessions.seller.status import SellerStatus
from tests.support.dashboard.received import at, model_of, news
from tests.support.dialogues.memories import call_of, memory_of


def four_places(runtime, seller, service, needs, *, role="charger"):
    """Return what each of the four places says of a site called `mill`."""
    status = SellerStatus(runtime, seller, SalesBook(None, runtime.clock))
    model = model_of(news(0, "mill", "seller", topic=role, **status.news))
    advance(model, at(1))
    [places, faults, *_] = status.gather()
    memory = memory_of(service, needs)
    return {
        "screen": "".join(span.text for span in health(model, ASCII)),
        "does": model.agents["mill"].doing,
        "alerts": [alert.text for alert in model.alerts.open],
        "status": "\n".join(summary(model)),
        "document": [alert.text for alert in status_of(model).alerts],
        "places": {each.labels["state"]: each.value for each in places.samples},
        "metrics": [each.labels["reason"] for each in faults.samples],
        "refusal": seller.offer_or_refuse(memory, call_of(memory), None).reason,
    }
