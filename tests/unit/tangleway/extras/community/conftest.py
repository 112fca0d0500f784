import pytest

from tests.support.community.community_folder import Street


@pytest.fixture
def street(tmp_path, capsys):
    return Street(tmp_path, capsys)
