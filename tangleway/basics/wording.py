"""Shows released sentences in the words of the manual.

Programs read the sentences in messages, journals and JSON, so those keep the names that the code
uses, such as `record` and `dialogue`. Screens pass them through `reworded`. Text that only people
read is written in the manual's words from the start.
"""

import re

WORDS = {
    "record": "transaction",
    "story": "scenario",
    "dialogue": "negotiation",
    "stay": "parking session",
    "passage": "crossing",
    "posted": "list",
    "purse's": "spending",
}
"""The manual's word for each name in the code."""

PHRASES = (
    r"\d (?:record|dialogue|stay)s?",
    r"[Rr]ecords? (?:(?:at|before|has) position|from \d+|by record|were)",
    r"record (?:\d+|[0-9a-f]{8,})",
    r"(?:its|fewer|other|with the) records",
    r"the record (?:is|was|names)",
    r"records/s|us/record",
    r"the story ended|the story's first day",
    r"(?:this|another) dialogue",
    r"(?:this|its|a|no|shorter|[Tt]he) stay|^stay$",
    r"(?:\d|a|earlier|unpaid) passages?(?! [A-Z])|passage is free|^passage$",
    r"posted price|purse's limits",
)
"""Where these names occur. A word alone is not enough, because a user may have chosen it."""

_QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`"""
_PHRASE = rf"(?<![^\W\d])(?:(?P<quoted>{_QUOTED})|{'|'.join(PHRASES)})(?![./-]?\w)"


def reworded(sentence: str) -> str:
    """Return a sentence in the words of the manual. Quoted text does not change.

    Do not pass errors about the user's input, which may repeat that input without quotes.

    >>> reworded("12 records are valid")
    '12 transactions are valid'
    """
    return re.sub(_PHRASE, _reworded_phrase, sentence)


def _reworded_phrase(found: re.Match[str]) -> str:
    phrase = found[0]
    if found["quoted"]:
        return phrase
    for old, new in WORDS.items():
        phrase = phrase.replace(old, new).replace(old.capitalize(), new.capitalize())
    return phrase
