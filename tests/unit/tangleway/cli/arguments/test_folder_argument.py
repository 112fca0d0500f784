"""A folder stands for the settings file in it."""

from pathlib import Path

import pytest

from ledger_core import InputError
from tangleway.cli.arguments.folder_argument import with_site_folder
from tangleway.cli.command import run_command
from tangleway.operations.sites.layout import whole_site

AGENT = 'name = "a"\nnetwork = "street"\nkey_file = "a.key"\nledger = {}\n'
CAR = 'card = "card.toml"\nsellers = []\noutlets = { mill = "2" }'
FILES = {
    "ring/toll.toml": f"{AGENT}pricing = {{}}",
    "yard/north.toml": f"{AGENT}bays = 3",
    "yard/page.toml": 'card = "card.toml"\nsellers = ["a"]\nlisten = ":80"',
    "city/validator.toml": 'genesis_file = "g"\ndata = "d"\nnode = {}',
    "city/genesis": "",
    "cars/a.toml": CAR,
    "cars/b.toml": CAR,
    "broken/toll.toml": "name =",
}


@pytest.fixture(autouse=True)
def folders(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("gate refund 3f --config ring", "gate refund 3f --config ring/toll.toml"),
        ("gate open ring --config=yard", "gate open ring --config yard/north.toml"),
        ("gate show yard", "gate show --config yard/north.toml"),
        ("sessions export ring", "sessions export --data ring/toll.toml"),
        ("sessions export ring/toll.toml", "sessions export --data ring/toll.toml"),
        ("toll --with-ledger ring --data ring", "toll --with-ledger ring/toll.toml --data ring"),
        ("toll --name ring --join x", "toll --name ring --join x"),
        ("toll broken", "toll broken/toll.toml"),
        ("kiosk cards yard", "kiosk cards yard/page.toml"),
        ("key site ring", "key site ring/toll.toml"),
        ("ledger sign x --config city", "ledger sign x --config city/validator.toml"),
        ("status --check ring", "status --check --config ring/toll.toml"),
        ("status cars", "status --config cars/a.toml --config cars/b.toml"),
    ],
)
def test_folder_argument_resolves_to_the_settings_file_inside_it(typed, meant):
    assert with_site_folder(typed.split()) == meant.split()


def test_folder_with_several_matching_files_is_refused_listing_them():
    with pytest.raises(InputError, match=r"cars/a\.toml or cars/b\.toml"):
        with_site_folder(["vehicle", "cars"])


def test_car_settings_with_outlets_are_not_mistaken_for_a_site_file():
    assert whole_site(Path("cars/a.toml")) is None


@pytest.mark.parametrize(
    ("typed", "said"),
    [
        ("site plug mill 1", "there is no folder 'mill' here"),
        ("site plug 1 2", "unexpected extra argument"),
        ("site plug a b --config ring", "unexpected extra argument"),
    ],
)
def test_missing_folder_or_extra_argument_gets_its_own_error_message(typed, said, capsys):
    assert run_command(typed.split()) == 2
    assert said in capsys.readouterr().err
