"""Every command and key that a message recommends exists, and each remedy has a test."""

import re

import pytest

from tests.architecture.advice import VALUE, command_faults, keys_in, messages
from tests.support.project import PACKAGES, ROOT, sources

NO_COMMANDS = re.compile(
    r"tangleway (policy change/|snapshot/|demo key/|plate 1 |issue \W|dialogue \W|process \W"
    r"|barrier 1 |serves$|keeper$|fork server$|files'$|as tw$)"
)
"""Signed texts, an import, and names in PostgreSQL and of processes, which begin like commands."""

OWN_VALUES = ("tangleway/lab/", "tangleway/cli/example.py")
"""These insert only constants into their commands, which need no quotes."""

OTHER_PRODUCTS = {
    "request_zero_power_in_idle": "EVerest",
    "in_mode": "Shelly",
    "value_json": "Home Assistant",
    "binary_sensor": "Home Assistant",
    "mqtt_statestream": "Home Assistant",
    "proxy_set_header": "nginx",
    "http_host": "nginx",
    "asyncio_default_fixture_loop_scope": "pytest",
    "synchronous_standby_names": "PostgreSQL",
    "default_transaction_read_only": "PostgreSQL",
    "pg_rewind": "PostgreSQL",
}
"""Settings that messages name, and that are not ours."""

NO_MESSAGES = (
    "vehicle_agent/drivers/readings.py",
    "tangleway/table_readers/left_out.py",
    "tangleway/operations/machines/database_files.py",
)
"""Files whose long strings are lists of foreign words, or the settings of another program."""


@pytest.fixture(scope="module")
def source():
    """Return the text of each file of the product."""
    files = sources(*{package.partition(".")[0] for package in PACKAGES})
    return {
        str(file.relative_to(ROOT)): file.read_text("utf-8")
        for file in files
        if file.name != "log_events.py"  # Its values are keys for programs.
    }


@pytest.fixture(scope="module")
def texts(source):
    return [(name, *each) for name, text in source.items() for each in messages(text)]


def test_each_command_in_a_message_exists_and_has_its_arguments(texts):
    faults = [
        f"{name}:{line}: {fault}"
        for name, line, text in texts
        for fault in command_faults(
            text.replace(VALUE, "X") if name.startswith(OWN_VALUES) else text
        )
        if not NO_COMMANDS.match(fault.rpartition(": ")[0])
    ]

    assert not faults, "\n".join(faults)


def test_each_key_in_a_message_is_in_the_manual_or_a_name_in_python(source, texts):
    pages = [*ROOT.glob("docs/**/*.md")]
    pages.remove(ROOT / "docs/reference/alerts.md")  # It only repeats the messages.
    known = {word for page in pages for word in re.findall(r"\w+", page.read_text("utf-8"))}
    known |= {
        it for text in source.values() for it in re.findall(r"(?m)^ +(?:async )?def (\w+)", text)
    }

    unknown = [
        f"{name}:{line}: {key}"
        for name, line, text in texts
        for key in keys_in(text)
        if key not in known and key not in OTHER_PRODUCTS and name not in NO_MESSAGES
        if f"\n    {key}: " not in source[name]  # A field of the class that complains.
    ]

    assert not unknown, "\n".join(unknown)


@pytest.mark.parametrize(
    ("code", "fault"),
    [
        ('say("run tangleway site stop 1, and wait")', None),
        ('command_line("site", "stop", name)', None),
        ('say("run tangleway site stop, and wait")', "it lacks OUTLET"),
        ('command_line("site", "halt", name)', "there is no verb halt"),
        ('say("see tangleway status --jason")', "there is no option --jason"),
        ('say(f"use tangleway buy --card {file}")', "build it with command_line"),
    ],
)
def test_checker_finds_commands_that_do_not_work_as_printed(code, fault):
    found = [each for _, text in messages(code) for each in command_faults(text)]

    assert [fault in each for each in found] == ([True] if fault else [])
