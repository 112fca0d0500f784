"""The embedded broker's check of its one password, as a plugin of amqtt."""

from dataclasses import dataclass
from hmac import compare_digest

from amqtt.plugins.base import BaseAuthPlugin
from amqtt.session import Session


class PasswordCheck(BaseAuthPlugin):  # type: ignore[misc]  # amqtt has no types
    """Admits the clients that have the password; all clients if it is empty."""

    @dataclass
    class Config:
        """The plugin's settings."""

        password: str = ""

    async def authenticate(self, *, session: Session) -> bool:
        password: str = self._get_config_option("password")
        return not password or compare_digest(password.encode(), (session.password or "").encode())
