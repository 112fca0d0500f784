"""Records the raw messages of a channel with their arrival times.

They are decoded after the measurement.

Real readers run on separate machines. If two hundred readers ran on one machine, the benchmark
would mostly measure how long they wait for each other. So during the measurement, most of them only
record what arrives on their sockets. Afterwards they decode all of it, which shows whether messages
were lost or invalid.
"""

import time

from tangleway.runtime import SubscribeLink
from tangleway.runtime.links import Receiver


class Tape:
    """Records the messages that pass from a link to its subscribers.

    Args:
        link: The link to record.
    """

    def __init__(self, link: SubscribeLink) -> None:
        self._link = link
        self._receivers: list[Receiver] = []
        self._recorded: list[tuple[int, int, str, bytes]] = []
        self._at_ns = 0

    def now_ns(self) -> int:
        """Return the arrival time of the message that is being decoded. [ns]"""
        return self._at_ns

    def listen(self, topics: str, receive: Receiver) -> None:
        """Start to record the messages of some topics."""
        number = len(self._receivers)
        record = self._recorded.append
        now_ns = time.monotonic_ns
        self._receivers.append(receive)
        self._link.listen(topics, lambda topic, payload: record((now_ns(), number, topic, payload)))

    def read(self) -> None:
        """Deliver the messages that were recorded since the last call, in order."""
        messages = self._recorded.copy()
        self._recorded.clear()
        for self._at_ns, number, topic, payload in messages:
            self._receivers[number](topic, payload)
