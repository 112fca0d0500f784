"""Passwords stand in files, and in nothing that is shown."""

import pytest
from hypothesis import example, given, strategies as st

from tangleway.operations.networks.addresses import check_broker_address
from tangleway.runtime import BrokerSettings
from tangleway.settings import SettingsError, read_password, without_secrets

MARK = "MARK"
"""Stands at the end of each password here."""


@given(st.text(max_size=20))
@example("p@ss")
@example("with a blank ")
@example("with/slash")
@example("?token=1&x#")
@example("://")
@pytest.mark.heavy
def test_no_part_of_a_typed_password_is_shown(password):
    """Whatever signs it has, encoded or not: the address stays readable behind it."""
    shown = without_secrets(f"mqtt://joe:{password}{MARK}@hub:1883")
    assert MARK not in shown
    assert shown.startswith("mqtt://")


@pytest.mark.parametrize(
    "address",
    [
        "https://hub/ocpp?password=MARK&station=CP1",
        "https://hub/ocpp?station=CP1&Access_Token=a@MARK",
        "wss://hub/ocpp#api_key=MARK",
        "https://hub/ocpp?pass%77ord=MARK",
    ],
)
def test_secrets_behind_the_question_mark_are_hidden(address):
    """By the names that they have there, however those are written."""
    shown = without_secrets(address)
    assert MARK not in shown
    assert shown.startswith(address[:12])


@pytest.mark.parametrize("text", ["mqtt://hub:1883", "no address, joe@hub", "mqtt://h?a_file=b"])
def test_what_has_no_secret_stays(text):
    """Also the name of a file that holds one."""
    assert without_secrets(text) == text


def test_a_password_in_an_address_is_decoded():
    """Signs that part an address can stand in it: as in every other address."""
    broker = BrokerSettings(url="mqtts://j%40e:p%40ss%2Fw%3F@hub")
    assert (broker.user, broker.password, broker.place) == ("j@e", "p@ss/w?", "hub:8883")


def test_an_address_names_a_file_with_the_password(tmp_path):
    """The file is read anew each time, since passwords are replaced."""
    file = tmp_path / "pass word"
    file.write_text("p@ss\n")
    broker = BrokerSettings(url=f"mqtt://joe@hub?password_file={file}")
    assert (broker.user, broker.password, broker.place) == ("joe", "p@ss", "hub:1883")
    file.write_text("newer")
    assert broker.password == "newer"


def test_a_password_file_is_taken_from_others(tmp_path):
    """It was written with an ordinary editor, which lets everybody read it."""
    file = tmp_path / "password"
    file.write_text("secret\n")
    file.chmod(0o644)
    assert read_password(file) == "secret"
    assert file.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("content", [None, b"\xff\xfe\x00", b"x" * 5_000])
def test_no_password_is_one_sentence(tmp_path, content):
    """The file is named, and nothing of what is in it."""
    file = tmp_path / "password"
    if content is not None:
        file.write_bytes(content)
    with pytest.raises(SettingsError, match="password") as refused:
        read_password(file)
    assert "xx" not in str(refused.value)


def test_a_password_on_the_command_line_is_warned_of(capsys):
    """The list of processes shows it; the sentence does not, and says what to write."""
    check_broker_address("mqtt://joe:MARK@hub", given="--mqtt")
    check_broker_address("mqtt://joe@hub", given="--mqtt")
    check_broker_address("mqtt://joe:MARK@hub", given="TANGLEWAY_BROKER_URL")
    reported = capsys.readouterr().err
    assert reported.count("WARNING") == 1
    assert MARK not in reported
    assert "password_file=" in reported
