"""A data channel with its publisher and its readers."""

from ledger_core import KeyPair
from tangleway.extras.channels import Channel, Publisher, Reader, Subscriber
from tangleway.runtime import SystemClock

TOWN, CITY, STRANGER = (KeyPair.from_seed(bytes([number]) * 32) for number in (1, 2, 3))

CHANNEL = Channel("berlin", "air", TOWN.public_key)


class Ear:
    """A reader, and what he has heard and been told."""

    def __init__(self, link, key_pair=None, keep=None) -> None:
        self.contents, self.told = [], []
        self.subscriber = Subscriber(
            CHANNEL,
            heard=lambda message: self.contents.append(message.content),
            told=self.told.append,
            reader=key_pair,
            keep=keep,
        )
        self.subscriber.listen(link)


def publisher(link, **given) -> Publisher:
    """Return who publishes there, each message as soon as its turn of the loop is over."""
    given = {"gather_s": 0, **given}
    return Publisher(
        "air", network="berlin", key_pair=TOWN, link=link, clock=SystemClock(), **given
    )


def only(*readers: KeyPair):
    """Let only these read."""
    named = tuple(Reader(name="one", key=one.public_key.hex()) for one in readers)
    return lambda _now_us: named
