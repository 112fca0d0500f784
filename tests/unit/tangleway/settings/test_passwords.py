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
def test_password_in_a_url_is_masked_whatever_characters_it_has(password):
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
def test_secrets_in_a_urls_query_or_fragment_are_masked(address):
    """They are recognised by the parameter's name, in any spelling."""
    shown = without_secrets(address)
    assert MARK not in shown
    assert shown.startswith(address[:12])


@pytest.mark.parametrize("text", ["mqtt://hub:1883", "no address, joe@hub", "mqtt://h?a_file=b"])
def test_text_without_secrets_is_unchanged(text):
    """The name of a password file is not a secret."""
    assert without_secrets(text) == text


def test_percent_encoded_credentials_in_a_url_are_decoded():
    broker = BrokerSettings(url="mqtts://j%40e:p%40ss%2Fw%3F@hub")
    assert (broker.user, broker.password, broker.place) == ("j@e", "p@ss/w?", "hub:8883")


def test_password_file_in_a_url_is_read_again_on_each_use(tmp_path):
    """Passwords are replaced while programs run."""
    file = tmp_path / "pass word"
    file.write_text("p@ss\n")
    broker = BrokerSettings(url=f"mqtt://joe@hub?password_file={file}")
    assert (broker.user, broker.password, broker.place) == ("joe", "p@ss", "hub:1883")
    file.write_text("newer")
    assert broker.password == "newer"


def test_world_readable_password_file_is_changed_to_mode_600(tmp_path):
    """It was written with an ordinary editor, which lets everybody read it."""
    file = tmp_path / "password"
    file.write_text("secret\n")
    file.chmod(0o644)
    assert read_password(file) == "secret"
    assert file.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("content", [None, b"\xff\xfe\x00", b"x" * 5_000])
def test_missing_or_invalid_password_file_raises_an_error_without_its_content(tmp_path, content):
    file = tmp_path / "password"
    if content is not None:
        file.write_bytes(content)
    with pytest.raises(SettingsError, match="password") as refused:
        read_password(file)
    assert "xx" not in str(refused.value)


def test_password_on_the_command_line_gets_a_warning_that_does_not_repeat_it(capsys):
    """The process list shows it. The warning recommends a password file."""
    check_broker_address("mqtt://joe:MARK@hub", given="--mqtt")
    check_broker_address("mqtt://joe@hub", given="--mqtt")
    check_broker_address("mqtt://joe:MARK@hub", given="TANGLEWAY_BROKER_URL")
    reported = capsys.readouterr().err
    assert reported.count("WARNING") == 1
    assert MARK not in reported
    assert "password_file=" in reported
