"""Lets commands take a site's folder as their first argument, or find it as the current folder.

`tangleway status mill` means `tangleway status --config mill`, and so does `tangleway status` in
that folder. Each command only has the option with which it has always taken a site's files.
Any other folder stands for the settings file in it that suits the command.
"""

import os
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

from tangleway.basics.agent_programs import AGENT_PROGRAMS
from tangleway.operations.sites import SITE_FILE

SOURCES = ("--config", "--run", "--ledger", "--mqtt", "--replay")

OPTIONS: dict[tuple[str, ...], tuple[str, ...]] = {
    ("site", "new"): (),
    ("site", "run"): (),
    ("site", "join"): (),
    ("site", "*"): ("--config", "--site"),
    ("gate", "refund"): ("--config", "--site"),
    ("gate", "*"): ("--config",),
    ("dashboard",): SOURCES,
    ("status",): SOURCES,
    ("watch",): SOURCES,
    ("doctor", "charger"): ("--config",),
    ("doctor", "gate"): ("--config",),
    ("doctor",): ("--site",),
    ("receipt", "show"): ("--data",),
    ("sessions", "export"): ("--data",),
    ("sessions", "list"): ("--data",),
    ("sessions", "month"): ("--data",),
    ("sessions", "shrink"): ("--data",),
    ("sessions", "blocked"): ("--data",),
}
"""For each command, the option that takes the folder, and others that make the folder needless.
The first row that fits counts; `*` is any verb."""

FOR_EVIDENCE = (("site", "messages"), ("site", "diagnostics"))
"""The commands that find any kind of seller by themselves, even with wrong settings."""

SELLERS = ("charger", "parking", "toll", "till", "feeder", "agent")

KINDS: dict[tuple[str, ...], tuple[str, ...]] = {
    **{
        (*start, verb): (verb, "agent") if verb in {"till", "vehicle"} else (verb,)
        for verb in ("node", "validator", *AGENT_PROGRAMS)
        for start in ((), ("config", "show"))
    },
    ("site", "new"): (),
    ("site", "join"): (),
    **dict.fromkeys(FOR_EVIDENCE, ()),
    ("site", "*"): ("charger",),
    ("doctor", "charger"): ("charger",),
    ("doctor", "gate"): ("parking", "toll"),
    ("gate", "*"): ("parking", "toll"),
    ("kiosk", "*"): ("kiosk",),
    ("key", "site"): SELLERS,
    ("ledger", "restore"): ("node", "validator"),
    ("ledger", "sign"): ("validator",),
    ("ledger", "take-over"): ("validator",),
    ("wallet", "cash-in"): ("vehicle", "agent"),
    ("wallet", "purchases"): ("vehicle", "agent"),
    ("data", "sell"): ("agent",),
    ("data", "buy"): ("agent",),
}
"""For each command, the kinds of settings files that it takes; see `kind_of`."""

READ_OWN_FOLDER = {("doctor",), ("site", "*")}
"""The commands that need no option in the folder of a separate seller."""

BEFORE_SETTINGS = {"--config", "--with-ledger", "--again", "--json"}
"""After any other option, a folder is that option's own value."""

BEFORE_SITE = {"--config", "--site", "--data", "--check", "--json"}
"""The options after which a path names the command's site."""


def with_site_folder(arguments: Sequence[str]) -> list[str]:
    """Return a command line in which a folder, if it means one, is given as the command expects.

    Raises:
        InputError: The folder has several suitable settings files.
    """
    if {"-h", "--help"} & set(arguments):
        return list(arguments)
    words = []
    for word in arguments:
        words += word.split("=", 1) if word.startswith(("--config=", "--data=")) else [word]
    return _with_settings_files(_with_folder_option(words))


def named_site(arguments: Sequence[str]) -> str:
    """Return the site, town or seller that a command names, unless that is the current one.

    A command that watches several has none: a message about one must not get another's folder.
    """
    words = [part for each in arguments for part in each.split("=", 1)]
    if words[:1] not in (["kiosk"], ["site"], ["ledger"]) and not any(
        _begins_with(words, it) for it in OPTIONS
    ):
        return ""
    paths = [
        word
        for before, word in pairwise(words)
        if (not before.startswith("-") or before in BEFORE_SITE) and _has_settings(word, ("site",))
    ]
    if not paths or (OPTIONS.get((words[0],)) is SOURCES and len(paths) > 1):
        return ""
    return "" if Path(paths[0]).absolute() in {Path.cwd(), Path.cwd() / SITE_FILE} else paths[0]


def missing_site(arguments: Sequence[str]) -> str:
    """Return that a command's first argument is no site, if the command has no other site."""
    words = list(arguments)
    verbs = next((each for each in OPTIONS if _begins_with(words, each)), ())
    if not OPTIONS.get(verbs) or _with_folder_option(words) != words:
        return ""
    first, *others = words[len(verbs) :] or ["-"]
    if first.startswith("-") or any(each.partition("=")[0] in OPTIONS[verbs] for each in others):
        return ""
    if _is_folder(first) or first.isdigit():  # A number is an outlet.
        return ""
    return f"there is no folder {first!r} here: name the folder of your site or seller"


def _with_folder_option(words: list[str]) -> list[str]:
    if words[:1] == ["kiosk"] and len(words) > 1:
        names_one = any(each.endswith(".toml") or _is_site(each) for each in words[2:])
        return words if names_one or not _is_in_site() else [*words[:2], ".", *words[2:]]

    verbs = next((each for each in OPTIONS if _begins_with(words, each)), None)
    if verbs is None or not (options := OPTIONS[verbs]):
        return words
    head = words[: len(verbs)]
    rest = words[len(verbs) :]
    if options is SOURCES:
        rest = _with_config_options(rest)
    if rest and _is_site(rest[0]):
        return [*head, options[0], *rest]
    if tuple(head) in FOR_EVIDENCE and not (rest and _has_settings(rest[0], verbs)):
        return words
    names_one = any(each.partition("=")[0] in options or each.endswith(".json") for each in rest)
    if not names_one and rest and _has_settings(rest[0], verbs):
        rest = [options[0], *rest]
    elif not names_one and _is_in_site():
        rest = [options[0], ".", *rest]
    elif not names_one and verbs not in READ_OWN_FOLDER and _is_in_sellers_folder():
        paths = _watched_paths(".") if options is SOURCES else ["."]
        rest = [*(word for path in paths for word in (options[0], path)), *rest]
    return [*head, *rest]


def _has_settings(word: str, verbs: tuple[str, ...]) -> bool:
    """Return whether a first argument is a path, and not the name of an outlet or a barrier."""
    if verbs[0] == "sessions" or word.endswith(".toml"):
        return os.path.exists(word)  # noqa: PTH110 (never raises)
    return _is_folder(word) and any(Path(word).glob("*.toml"))


def _with_settings_files(words: list[str]) -> list[str]:
    """Replace each folder that stands for a settings file."""
    verbs = next((each for each in KINDS if _begins_with(words, each)), ())
    reads_sales = OPTIONS.get(tuple(words[:2])) == ("--data",)
    takes_arguments = "--config" not in words and verbs[:1] != ("ledger",)
    found = list(words)
    for at in range(max(len(verbs), 1), len(words)):
        before = words[at - 1]
        word = words[at]
        is_argument = takes_arguments and (before in BEFORE_SETTINGS or not before.startswith("-"))
        if reads_sales and before == "--data" and _is_folder(word):
            found[at] = _sellers_file(Path(word), shrinks=words[1] == "shrink") or word
        elif KINDS.get(verbs) and (is_argument or before == "--config") and _is_folder(word):
            found[at] = _settings_file(Path(word), verbs) or word
    return found


def _settings_file(folder: Path, verbs: tuple[str, ...]) -> str:
    """Return the file for which a folder stands; empty if the command reads the folder itself."""
    from tangleway.operations.folders.settings_files import (
        single_settings_in,  # Other commands start without it.
    )
    from tangleway.operations.folders.site_folder import is_site_folder
    from tangleway.operations.sites.layout import whole_site

    is_process = len(verbs) == 1
    if not is_process and whole_site(folder):
        return ""
    if verbs[0] in {"site", "key"} and is_site_folder(folder):
        return ""
    if verbs[0] in {"site", "doctor"} and _is_site(str(folder)):
        return ""
    return str(single_settings_in(folder, KINDS[verbs]) or "")


def _sellers_file(folder: Path, *, shrinks: bool) -> str:
    """Return the file of a folder's only seller; empty if that would leave out a journal."""
    from tangleway.operations.folders.network_currency import JOURNAL_FILES
    from tangleway.operations.folders.own_sales import has_other_sales
    from tangleway.operations.folders.settings_files import settings_in
    from tangleway.operations.sites.layout import whole_site

    if whole_site(folder) or (shrinks and any(folder.rglob(JOURNAL_FILES))):
        return ""
    files = settings_in(folder, SELLERS)
    return str(files[0]) if len(files) == 1 and not has_other_sales(folder, files[0]) else ""


def _watched_paths(word: str) -> list[str]:
    """Return the sellers' files in a folder, or else those of its cars or kiosk, or the word."""
    if _is_site(word) or not _is_folder(word):
        return [word]
    from tangleway.operations.folders.settings_files import settings_in

    folder = Path(word)
    gates = [folder / name for name in ("toll.toml", "parking.toml") if (folder / name).is_file()]
    if gates:
        return [str(each) for each in _those_that_have_run(gates)[:1]]
    if (folder / "agents.toml").exists() or (folder / "invitation.toml").exists():
        return [word]
    files = settings_in(folder, SELLERS) or settings_in(folder, ("vehicle", "kiosk"))
    return [*map(str, files)] or [word]


def _those_that_have_run(files: list[Path]) -> list[Path]:
    """Return the settings that have run with a ledger of their own; all of them if none has."""
    from tangleway.operations.folders.site_folder import noted_folder

    return [each for each in files if noted_folder(each)] or files


def _is_folder(word: str) -> bool:
    return os.path.isdir(word)  # noqa: PTH112 (never raises)


def _with_config_options(words: list[str]) -> list[str]:
    """Put `--config` before each path at the start, or after that option or a flag."""
    found = list[str]()
    takes_paths = True
    for word in words:
        if word.startswith("-") or not takes_paths:
            takes_paths = word in {"--config", "--check", "--json"}
            found.append(word)
            continue
        for path in _watched_paths(word):
            found += [path] if found[-1:] == ["--config"] else ["--config", path]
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


def _is_in_sellers_folder() -> bool:
    """Return whether the current folder has the settings or the data of a separate seller."""
    folder = Path()
    if not any(folder.glob("*.toml")):
        return False
    from tangleway.operations.folders.settings_files import settings_in
    from tangleway.operations.folders.site_folder import last_start

    return bool(settings_in(folder, ("charger", "parking", "toll")) or last_start(folder))


def _is_in_site() -> bool:
    """Return whether the current folder is that of a whole site."""
    if not _is_site("."):
        return False
    from tangleway.operations.sites.layout import whole_site  # Other commands start without it.

    return whole_site(Path()) is not None
