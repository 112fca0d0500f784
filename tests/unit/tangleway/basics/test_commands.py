"""Commands in messages get the folder that the user has named."""

import pytest

from tangleway.basics.commands import command_line, naming_site, with_site


@pytest.mark.parametrize(
    ("line", "shown"),
    [
        ("run tangleway site stop 1, then wait", "run tangleway site stop 'my mill' 1, then wait"),
        ("see `tangleway status --json`.", "see `tangleway status 'my mill' --json`."),
        ("use tangleway doctor gate", "use tangleway doctor gate 'my mill'"),
        ("tangleway kiosk pay-out 7", "tangleway kiosk pay-out 'my mill' 7"),
        ("tangleway ledger forget . ann", "tangleway ledger forget 'my mill' ann"),
        ("run `tangleway doctor --site .`.", "run `tangleway doctor --site 'my mill'`."),
        ("tangleway site run 'my mill'", None),
        ("tangleway site run /srv/other", None),
        ("tangleway dashboard --replay a.rec", None),
        ("tangleway site join . invitation.toml", None),
        ("tangleway site new NAME", None),
        ("use tangleway site instead of gate", None),
        ("tangleway: its status is unknown", None),
    ],
)
def test_command_for_a_site_names_its_folder_once(line, shown, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "my mill").mkdir()

    with naming_site("my mill"):
        assert with_site(line) == (shown or line)
    assert with_site(line) == line


@pytest.mark.parametrize("folder", ["mill", "Anna's mill", "mill,north", "mill (2)"])
@pytest.mark.parametrize("end", ["", ".", ", then wait", "`."])
def test_folder_that_a_command_has_already_is_not_repeated(folder, end):
    line = command_line("site", "run", folder) + end
    with naming_site(folder):
        assert with_site(line) == with_site(f"tangleway site run{end}") == line
