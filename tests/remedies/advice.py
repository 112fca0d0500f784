"""Takes commands from alerts and from the catalogue, as a person would."""

import re
import shlex

from tangleway.alerts.catalogue import KINDS

REASON = " --reason 'as advised'"
"""What a person at a terminal is asked for."""


def printed(text):
    """Return the command at the end of an alert's text, without the word `tangleway`."""
    return re.search("tangleway (.*)$", text)[1]


def step(code, start, **words):
    """Return the catalogue's command with some beginning, with its words in capitals filled in."""
    command = re.search(f"`tangleway ({start}[^`]*)`", KINDS[code].station_advice)[1]
    assert set(re.findall(r"\b[A-Z]+\b", command)) == set(words), command
    return re.sub(r"\b[A-Z]+\b", lambda found: shlex.quote(str(words[found[0]])), command)
