"""The embedded broker's check of its one password, before amqtt sees a client.

amqtt stores a client's session, and ends an earlier one of the same name, before it acts on its own
check. So each refused login would keep memory forever, and could cut off an admitted client.
"""

from hmac import compare_digest

from amqtt.errors import AMQTTError, MQTTError, NoDataError
from amqtt.mqtt.connect import ConnectPacket
from amqtt.plugins.base import BaseAuthPlugin
from amqtt.session import Session

from tangleway.runtime.links.broker_streams import LimitedReader, WelcomingWriter

LOGIN_REFUSAL = b"\x20\x02\x00\x05"
"""The CONNACK packet that means "not authorized"."""


async def check_login(reader: LimitedReader, writer: WelcomingWriter, password: str) -> bool:
    """Return whether a client has the password, and leave its CONNECT packet to be read again."""
    try:
        with reader.peeking():
            connect = await ConnectPacket.from_stream(reader)
    except (AMQTTError, MQTTError, NoDataError, OSError):
        return False
    is_right = compare_digest(password.encode(), (connect.password or "").encode())
    if not is_right:
        writer.write(LOGIN_REFUSAL)
    return is_right


class AdmitChecked(BaseAuthPlugin):  # type: ignore[misc]  # amqtt has no types
    """Admits all clients that reach amqtt, which refuses everybody unless it has such a plugin."""

    async def authenticate(self, *, session: Session) -> bool:
        return True
