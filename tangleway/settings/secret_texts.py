"""Finds the secrets in settings, and masks secrets wherever a text quotes them."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from urllib.parse import quote, quote_plus, unquote

from tangleway.basics.user_files import read_file
from tangleway.settings.passwords import HIDDEN, PASSWORD_SIZE_MAX, is_secret
from tangleway.settings.texts import text_of

SECRET_LENGTH_MIN = 4
"""A shorter secret is only masked in its own field, because it also occurs in other texts."""

SECRET_LENGTH_MAX = PASSWORD_SIZE_MAX

LEARNED_MAX = 200
"""Number of secrets that a mask remembers from a device's messages: weeks of a station's ids."""

SECRET_NAME = re.compile(r"(^|_)((?<!node_)key|id_tag|badges?|plates?)$", re.IGNORECASE)
"""Matches the names of secret settings, in addition to those of `is_secret`."""

SECRET_WORDS = ("password", "secret", "token")

SECRET_OPTION = re.compile(r"auth|bearer|code|cookie|key|login|psk", re.IGNORECASE)
"""Matches further such names among an own driver's options."""

SECRET_ADDRESSES = frozenset({"notify", "heartbeat", "prices_url"})
"""The settings with an address of which any part may be a token."""

PLAIN_ADDRESS = re.compile(r"(\w+://)?([\w-]+(\.[\w-]+)*\.([a-z]+|\d{1,3})|localhost)(:\d+)?/?")
"""Matches a host's name or number, without login, path or parameters."""

RANDOM_WORD = re.compile(r"(?=[\w+%-]{0,19}\d)(?=[\w+%-]{0,19}[A-Za-z])[\w+%-]{10,}|[\w+%-]{20,}")
"""Matches a word that may be a token, because it is long, or has both letters and digits."""

LOGIN = re.compile(r"(?<=://)[^/\s\"']*(?=@)")
"""Matches the user and password in an address."""

PARAMETER = re.compile(r"([?&][\w.%\[\]-]{1,64}=)([^&#\s\"'\\]+)")
"""Matches a parameter of an address. Its name does not always show that it is secret."""

PATH = re.compile(r"(https?://[^/\s\"']*)(/[^?#\s\"'\\]*)")
"""Matches the host and the path of a web address."""

LABELLED = re.compile(
    r"(bearer |basic (?=\S{8})|(?:token|password|secret|api_?key)['\"]?(?:=|(?<=['\"]): )['\"]?)"
    r"([^\s&,;'\"\\)]{8,})",
    re.IGNORECASE,
)
"""Matches a secret after its label, as in an HTTP header or the text of a dictionary."""


class SecretMask:
    """Masks known secrets in texts, in any case of their letters."""

    def __init__(self, secrets: Iterable[str] = ()) -> None:
        self._known = {form.lower() for each in secrets for form in _forms_of(each)}
        self._learned: dict[str, None] = {}

    def learn(self, secret: str) -> None:
        """Remember a secret from a message, and forget the one that has not occurred longest."""
        if not SECRET_LENGTH_MIN <= len(secret) <= SECRET_LENGTH_MAX:
            return
        self._learned.pop(secret.lower(), None)
        self._learned[secret.lower()] = None
        if len(self._learned) > LEARNED_MAX:
            del self._learned[next(iter(self._learned))]

    def without_known(self, text: str) -> str:
        """Return a text without the secrets that this mask was given or has learned."""
        lowered = text.lower()
        quoted = [each for each in (*self._known, *self._learned) if each in lowered]
        for secret in sorted(quoted, key=len, reverse=True):
            text = re.sub(re.escape(secret), HIDDEN, text, flags=re.IGNORECASE)
        return text

    def masked(self, text: str) -> str:
        """Return a text without known secrets, and without whatever looks like one."""
        return without_likely_secrets(self.without_known(text))


def without_likely_secrets(text: str) -> str:
    """Return a text without the logins, parameters and tokens of its addresses and headers.

    >>> without_likely_secrets("no answer from http://joe:pw@box/v1/a81f03c2d94e/state?k=abc&n=1")
    'no answer from http://***@box/v1/***/state?k=***&n=***'
    """
    if "://" in text:
        text = LOGIN.sub(HIDDEN, text)
        text = PATH.sub(lambda found: found[1] + RANDOM_WORD.sub(HIDDEN, found[2]), text)
    if "=" in text:
        text = PARAMETER.sub(rf"\1{HIDDEN}", text)
    return LABELLED.sub(rf"\1{HIDDEN}", text)


def secrets_in(settings: Mapping[str, object], folder: Path = Path()) -> set[str]:
    """Return the secrets in a table of settings, and in the password files that it names.

    Args:
        folder: Where files with a relative path are.
    """
    found = set[str]()
    for name, text, is_own in _values(settings):
        if name.endswith("_file") and _is_secret_name(name.removesuffix("_file")):
            found.add(_content_of(folder / text))
        elif "://" in text:
            found.update(_secrets_in_address(text, folder))
            if is_own or name in SECRET_ADDRESSES:
                found.update(RANDOM_WORD.findall(text.partition("://")[2].partition("/")[2]))
            if name in SECRET_ADDRESSES:
                found.add(text)
            if name == "notify" and not text.lower().startswith("http"):  # Its host may be a token.
                found.update(RANDOM_WORD.findall(text.partition("://")[2]))
        elif _is_secret_name(name) or (is_own and SECRET_OPTION.search(name)):
            found.update((text, text.rpartition(" ")[2]))  # also what follows "Bearer"
        elif is_own and not PLAIN_ADDRESS.fullmatch(text):
            found.update(RANDOM_WORD.findall(text))
            found.update(_secrets_in_address(f"//{text}", folder))
    return {each for each in found if len(each) >= SECRET_LENGTH_MIN}


def secrets_in_broken(text: str, folder: Path) -> set[str]:
    """Return the likely secrets in a settings file that is not valid TOML."""
    pairs = re.findall(r"""([\w-]+)["']? *= *["']([^"'\n]*)""", text)
    return secrets_in({"any:Driver": [{name: value} for name, value in pairs]}, folder)


def masked_settings(value: object, name: str = "", *, is_own: bool = False) -> object:
    """Return settings for strangers. Of an own driver's texts, only plain addresses stay.

    >>> masked_settings({"pasword": "hunter22", "passback": "hard"})
    {'pasword': '***', 'passback': 'hard'}

    Args:
        name: The value's key.
        is_own: Whether the value is among the options of an own driver.
    """
    if isinstance(value, Mapping):
        return {
            key: masked_settings(inner, key, is_own=is_own or _has_own_options(value, key))
            for key, inner in value.items()
        }
    if isinstance(value, list | tuple):
        return [masked_settings(each, name, is_own=is_own) for each in value]
    if value in ("", None) or isinstance(value, bool):
        return value
    is_secret_option = is_own and SECRET_OPTION.search(name)
    if name in SECRET_ADDRESSES or is_secret_option or _is_secret_name(name):
        return HIDDEN
    if not isinstance(value, str):
        return value
    if is_own:
        return value if PLAIN_ADDRESS.fullmatch(value) else HIDDEN
    scheme, mark, rest = value.partition("://")
    if mark and "@" in rest:  # A password without escapes may contain any separator.
        value = f"{scheme}://{HIDDEN}@{rest.rpartition('@')[2]}"
    return without_likely_secrets(value)


def _is_secret_name(name: str) -> bool:
    """Return whether a setting is secret. A file with a misspelt key is also sent for help."""
    if name == "token_price":
        return False
    is_misspelt = bool(get_close_matches(name.lower(), SECRET_WORDS, cutoff=0.8))
    return is_misspelt or is_secret(name) or SECRET_NAME.search(name) is not None


def _has_own_options(table: Mapping[str, object], key: str) -> bool:
    """Return whether a table's key holds options of an own driver, whose names tell nothing."""
    return ":" in key or (key == "options" and ":" in str(table.get("driver", "")))


def _values(
    value: object, name: str = "", *, is_own: bool = False
) -> Iterator[tuple[str, str, bool]]:
    """Yield each text and whole number, after its key and before whether it is an own option."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _values(inner, str(key), is_own=is_own or _has_own_options(value, str(key)))
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from _values(inner, name, is_own=is_own)
    elif isinstance(value, str) or (is_own and type(value) is int):
        yield name, str(value), is_own


def _secrets_in_address(address: str, folder: Path) -> Iterator[str]:
    login, _, place = address.partition("//")[2].rpartition("@")
    password = login.partition(":")[2] or login
    yield from (password, unquote(password))
    for label, text in PARAMETER.findall(place):
        name = label[1:-1]
        if name == "password_file":
            yield _content_of(folder / unquote(text))
        elif _is_secret_name(name) or RANDOM_WORD.fullmatch(text):
            yield from (text, unquote(text))


def _content_of(file: Path) -> str:
    """Return the password in a file; empty if it has none, which its user reports."""
    with suppress(OSError, ValueError, RuntimeError):
        if (path := file.expanduser()).is_file():
            return text_of(read_file(path, SECRET_LENGTH_MAX)).strip()
    return ""


def _forms_of(secret: str) -> set[str]:
    """Return a secret as it is written in a text, in an address and in JSON."""
    if len(secret) < SECRET_LENGTH_MIN:
        return set()
    raw = secret.encode(errors="replace")
    return {secret, quote(raw), quote(raw, safe=""), quote_plus(raw), json.dumps(secret)[1:-1]}
