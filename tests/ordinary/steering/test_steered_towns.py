"""Random changes keep all checks, leave the past alone, and repeat exactly."""

import pytest

from tests.ordinary.steering.generator import SteeredStudy
from tests.ordinary.steering.judge import faults
from tests.ordinary.steering.play import play
from tests.support.shares import slow_after


def steered(seed, folder):
    (folder / "here").mkdir()
    study = SteeredStudy(seed).write(folder / "here")
    return study, play(study)


@pytest.mark.seeds(*slow_after(3, range(12)))
def test_town_with_random_changes_keeps_its_checks_and_its_past_and_repeats_exactly(seed, tmp_path):
    assert faults(*steered(seed, tmp_path)) == {}
