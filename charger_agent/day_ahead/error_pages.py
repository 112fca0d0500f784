"""Finds a feed's own error message in an answer that has no prices."""

import html
import json
import re
from collections.abc import Iterator

from tangleway.basics.visible_text import visible

SEARCHED_BYTES = 8_192
"""Error documents are short, and web pages have their title at the start."""

MESSAGE_KEYS = frozenset({"detail", "error", "errors", "message", "msg", "reason", "title"})

# ENTSO-E's acknowledgement has `text`; web pages have the last two.
_MESSAGE_ELEMENT = re.compile(r"<(?:text|message|error|title|h1)>\s*+([^<]+)<", re.IGNORECASE)


def stated_error(content: bytes, *, has_failed: bool = False) -> str:
    """Return the message in an XML or JSON document, a web page or a line; empty if there is none.

    Args:
        has_failed: Whether the HTTP status was an error, so that the content cannot be a table.
    """
    text = content[:SEARCHED_BYTES].decode("utf-8-sig", "replace").strip()
    if text.startswith("<"):
        found = _MESSAGE_ELEMENT.search(text)
        is_table = not has_failed and b"<table" in content.lower()
        message = html.unescape(found[1]) if found and not is_table else ""
    elif text.startswith(("{", "[")):
        message = _json_message(text, has_failed=has_failed)
    else:
        is_sentence = text.isprintable() and not re.search(r"[,;]\S", text)
        message = text if has_failed or is_sentence else ""
    return visible(" ".join(message.split()))


def _json_message(text: str, *, has_failed: bool) -> str:
    try:
        document = json.loads(text)
        fields = document if isinstance(document, dict) else {}
        stated = [value for key, value in fields.items() if key.lower() in MESSAGE_KEYS]
        if not has_failed and any(
            _is_table(each) for each in fields.values() if each not in stated
        ):
            return ""  # The reader knows better what is wrong with these rows.
        return "; ".join(_texts(stated)) or (text if has_failed else "")
    except (ValueError, RecursionError):
        return ""


def _is_table(value: object) -> bool:
    if isinstance(value, dict):
        return any(map(_is_table, value.values()))
    return isinstance(value, list) and len(value) > 1


def _texts(value: object) -> Iterator[str]:
    if isinstance(value, str) and value:
        yield value
    elif isinstance(value, dict | list):
        for each in value.values() if isinstance(value, dict) else value:
            yield from _texts(each)
