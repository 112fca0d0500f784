"""The secrets of settings are found, and masked wherever a text quotes them."""

import json
import random
import string
from urllib.parse import quote

import pytest

from tangleway.settings.secret_texts import SecretMask, masked_settings, secrets_in

SECRET = "q7Zr4k9TwB2m"


def own(**options):
    return {"outlets": [{"name": "1", "driver": "box:Box", "options": options}]}


@pytest.mark.parametrize(
    "settings",
    [
        own(token=SECRET),
        own(whatever=SECRET),
        own(headers={"Authorization": f"Bearer {SECRET}"}),
        own(address=f"http://10.0.0.7/api/{SECRET}/state"),
        own(address=f"10.0.0.7/state?k={SECRET}"),
        own(address=f"admin:{SECRET}@10.0.0.7"),
        {"drivers": {"box:Box": {"whatever": SECRET}}},
        {"drivers": {"ocpp16": {"password": SECRET, "id_tag": SECRET}}},
        {"broker": {"url": f"mqtt://joe:{SECRET}@hub:1883"}},
        {"notify": f"https://ntfy.example/{SECRET}"},
    ],
)
def test_secret_is_masked_in_the_settings_and_in_any_text_that_quotes_it(settings):
    assert SECRET not in json.dumps(masked_settings(settings))
    assert SecretMask(secrets_in(settings)).masked(f"refused {SECRET.upper()}!") == "refused ***!"


def test_a_password_is_read_from_the_file_that_the_settings_name(tmp_path):
    (tmp_path / "stations.password").write_text(f"{SECRET}\n")

    assert secrets_in({"password_file": "stations.password"}, tmp_path) == {SECRET}


def test_settings_without_secrets_are_not_masked():
    settings = own(address="192.168.1.40:80", phases=3) | {"listen": "ws://0.0.0.0:9016/ocpp"}

    assert masked_settings(settings) == settings
    assert secrets_in(settings) == set()


@pytest.mark.parametrize("seed", range(5))
def test_any_password_is_masked_in_texts_addresses_and_json(seed):
    chance = random.Random(seed)
    for _ in range(50):
        password = "p" + "".join(chance.choices(string.printable[:94] + "äß", k=9))
        mask = SecretMask([password])
        for form in (password, quote(password, safe=""), json.dumps(password)[1:-1]):
            assert mask.without_known(f"<{form}>") == "<***>"
