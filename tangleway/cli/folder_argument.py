"""Lets commands take a site's folder as their first argument, or find it as the current folder.

`tangleway status mill` means `tangleway status --config mill`, and so does `tangleway status` in
that folder. Each command only has the option with which it has always taken a site's files.
Commands that only watch also take the folder of a network or a toll gate.
"""

import os
from collections.abc import Sequence
from pathlib import Path

from tangleway.cli.site import SITE_FILE

SOURCES = ("--config", "--run", "--ledger", "--mqtt", "--replay")

OPTIONS: dict[tuple[str, ...], tuple[str, ...]] = {
    ("site", "new"): (),
    ("site", "run"): (),
    ("site", "join"): (),
    ("site", "*"): ("--config", "--site"),
    ("gate", "*"): ("--config",),
    ("dashboard",): SOURCES,
    ("status",): SOURCES,
    ("watch",): SOURCES,
    ("doctor", "charger"): ("--config",),
    ("doctor",): ("--site",),
    ("receipt", "show"): ("--data",),
    ("sessions", "export"): ("--data",),
    ("sessions", "shrink"): ("--data",),
    ("sessions", "blocked"): ("--data",),
}
"""For each command, the option that takes the folder, and others that make the folder needless.
The first row that fits counts; `*` is any verb."""


def with_site_folder(arguments: Sequence[str]) -> list[str]:
    """Return a command line in which the site's folder, if it means one, is given as usual."""
    words = list(arguments)
    if {"-h", "--help"} & set(words):
        return words
    if words[:1] == ["kiosk"] and len(words) > 1:
        names_one = any(each.endswith(".toml") or _is_site(each) for each in words[2:])
        return words if names_one or not _is_in_site() else [*words[:2], ".", *words[2:]]

    verbs = next((each for each in OPTIONS if _begins_with(words, each)), None)
    if verbs is None or not (options := OPTIONS[verbs]):
        return words
    head, rest = words[: len(verbs)], words[len(verbs) :]
    if options is SOURCES:
        rest = _with_config_options(rest)
    if rest and _is_site(rest[0]):
        return [*head, options[0], *rest]
    names_one = any(each.partition("=")[0] in options or each.endswith(".json") for each in rest)
    return [*head, *([] if names_one or not _is_in_site() else [options[0], "."]), *rest]


def _with_config_options(words: list[str]) -> list[str]:
    """Put `--config` before each path at the start or after that option, as in `cars/*.toml`."""
    found, takes_paths = list[str](), True
    for word in words:
        if word.startswith("-") or not takes_paths:
            takes_paths = word == "--config"
            found.append(word)
            continue
        if found[-1:] != ["--config"]:
            found.append("--config")
        files = (Path(word, name) for name in ("toll.toml", "parking.toml"))
        found.append(word if _is_site(word) else str(next(filter(os.path.isfile, files), word)))
    return found


def _begins_with(words: list[str], verbs: tuple[str, ...]) -> bool:
    pairs = zip(words, verbs, strict=False)
    return len(words) >= len(verbs) and all(verb in {word, "*"} for word, verb in pairs)


def _is_site(word: str) -> bool:
    """Return whether a word is the path of a site's folder, or of the file in it."""
    path = Path(word)
    try:
        return bool(word) and (path if path.name == SITE_FILE else path / SITE_FILE).is_file()
    except (OSError, ValueError):
        return False


def _is_in_site() -> bool:
    """Return whether the current folder is that of a whole site."""
    if not _is_site("."):
        return False
    from tangleway.cli.site.layout import whole_site  # Other commands start without it.

    return whole_site(Path()) is not None
