"""A bare process reads the settings files that it is given, and ends where there is none."""

import pytest

from tangleway.basics.process_options import CONFIG, CONFIGS, settings_files


@pytest.mark.parametrize(("takes_several", "files"), [(True, ["a", "b"]), (False, ["b"])])
def test_repeated_config_option_yields_all_files_if_several_are_allowed_or_else_the_last(
    takes_several, files
):
    """Several agents can share one process. If it takes one file, the last option wins."""
    words = ["--config", "a", "--config=b"]
    found = settings_files(words, does="Run.", epilog="", takes_several=takes_several)
    assert found == files


def test_missing_config_option_exits_with_code_2(capsys):
    with pytest.raises(SystemExit) as ended:
        settings_files([], does="Run.", epilog="")
    assert ended.value.code == 2
    assert "--config" in capsys.readouterr().err


@pytest.mark.parametrize(("takes_several", "said"), [(True, CONFIGS), (False, CONFIG)])
def test_help_describes_the_config_option(takes_several, said, capsys):
    """The text is the same as in the main command."""
    with pytest.raises(SystemExit) as ended:
        settings_files(["--help"], does="Run.", epilog="", takes_several=takes_several)
    assert ended.value.code == 0
    assert said in " ".join(capsys.readouterr().out.split())
