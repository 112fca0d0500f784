"""Frames that are not quite what OCPP-J writes are understood as far as they can be meant."""

import json

import pytest

from charger_agent.drivers.ocpp.connection.wire import WireClosedError
from tests.support.ocpp.charge_point import ChargePoint
from tests.support.ocpp.ocpp_site import play
from tests.support.ocpp.scripted_station import CALL, RESULT


class Writer(ChargePoint):
    """It writes its frames in a way of its own."""

    def write(self, frame):
        """Return a frame as it sends it."""
        raise AssertionError("each habit has its own")

    async def _send(self, line, message):
        frame = self.write(json.dumps(message))
        self.frames.append((round(self.now_s, 2), ">", frame))
        try:
            await line.send(frame)
        except WireClosedError:
            return False
        return True


class CommaTooMany(Writer):
    """Its lists of values begin with a comma (ZJ Beny, lbbrhzn/ocpp issue 1078)."""

    def write(self, frame):
        return frame.replace('"sampledValue": [', '"sampledValue": [,')


class NulInTexts(Writer):
    """Its texts end with NUL, as in C (Wallbe Pro, evcc-io/evcc issue 3685)."""

    def write(self, frame):
        return frame.replace('"Wh"', '"Wh\0"').replace("RemoteTrigger", "RemoteTrigger\0\0")


class NulBehind(Writer):
    """Each frame ends with NUL, as its buffer does."""

    def write(self, frame):
        return frame + "\0"


class MarkBefore(Writer):
    """Each frame begins with the mark of a text file, and ends with a line."""

    def write(self, frame):
        return f"\ufeff{frame}\r\n"


class Binary(Writer):
    """Its frames are binary, and hold the same text."""

    def write(self, frame):
        return frame.encode()


class Numbers(Writer):
    """Its calls are counted in numbers, not in texts."""

    def write(self, frame):
        kind, number, *rest = json.loads(frame)
        return json.dumps([kind, int(number[1:]) if kind == CALL else number, *rest])

    async def _receive(self, line):
        waiting = self._waiting
        self._waiting = Counted(waiting)
        await super()._receive(line)


class Counted(dict):
    """What waits for an answer, found by the number that the call had."""

    def get(self, number, default=None):
        return super().get(f"s{number}", default)


class NoPayload(ChargePoint):
    """An answer that says nothing ends with its id (OCPP-J has an empty object there)."""

    async def _send(self, line, message):
        is_empty = message[0] == RESULT and not message[2]
        return await super()._send(line, message[:2] if is_empty else message)


class Again(ChargePoint):
    """Each answer comes twice, the second time as a no."""

    async def _answer(self, line, number, action, payload):
        await super()._answer(line, number, action, payload)
        await self._send(line, [RESULT, number, {"status": "Rejected"}])


@pytest.mark.parametrize(
    "kind", [CommaTooMany, NulInTexts, NulBehind, MarkBefore, Binary, Numbers, NoPayload, Again]
)
def test_sale_works_despite_slightly_malformed_frames(kind):
    """The sale is one complete session."""
    bench = play(kind)
    bench.check()
    assert len(bench.sold["odd"].ends) == 1
