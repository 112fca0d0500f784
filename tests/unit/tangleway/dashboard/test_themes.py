"""Our colours can be read on every ground, and told apart by every common kind of colour vision."""

import itertools
import math
import operator

import pytest
from textual.theme import Theme

from tangleway.dashboard.themes import THEMES

CONTRAST_MIN = 4.5
"""What WCAG 2.2 asks for text."""

DISTANCE_MIN = 30
"""CIE76; two colours nearer than 10 are told apart only beside each other."""

VISIONS = {
    "all three": ((1, 0, 0), (0, 1, 0), (0, 0, 1)),
    "protanopia": (
        (0.152286, 1.052583, -0.204868),
        (0.114503, 0.786281, 0.099216),
        (-0.003882, -0.048116, 1.051998),
    ),
    "deuteranopia": (
        (0.367322, 0.860646, -0.227968),
        (0.280085, 0.672501, 0.047413),
        (-0.011820, 0.042940, 0.968881),
    ),
    "tritanopia": (
        (1.255528, -0.076749, -0.178779),
        (-0.078411, 0.930809, 0.147602),
        (0.004733, 0.691367, 0.303900),
    ),
}
"""What is seen of linear light (Machado, Oliveira and Fernandes 2009, severity 1)."""

XYZ = ((0.4124, 0.3576, 0.1805), (0.2126, 0.7152, 0.0722), (0.0193, 0.1192, 0.9505))
"""From linear sRGB."""

WHITE = (0.9505, 1.0, 1.089)

WORDS = ("tone-dim", "tone-info", "tone-mark")
"""Tones of texts that are our own."""

Triple = tuple[float, ...]


def light(colour: str) -> Triple:
    """Return the linear light of a colour such as `#56B4E9`."""
    parts = (int(colour[at : at + 2], 16) / 255 for at in (1, 3, 5))
    return tuple(
        part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts
    )


def times(matrix: tuple[Triple, ...], vector: Triple) -> Triple:
    return tuple(sum(map(operator.mul, row, vector)) for row in matrix)


def contrast(one: str, other: str) -> float:
    """Return the contrast of two colours, 1 to 21."""
    low, high = sorted(times(XYZ, light(colour))[1] for colour in (one, other))
    return (high + 0.05) / (low + 0.05)


def lab(colour: str, vision: str) -> Triple:
    """Return a colour as it looks."""
    seen = tuple(min(1.0, max(0.0, part)) for part in times(VISIONS[vision], light(colour)))
    x, y, z = (math.cbrt(part / white) for part, white in zip(times(XYZ, seen), WHITE, strict=True))
    return 116 * y - 16, 500 * (x - y), 200 * (y - z)


def texts(theme: Theme) -> dict[str, str | None]:
    """Return the colours of texts, by name."""
    own = {name: theme.variables[name] for name in WORDS}
    named = {"foreground": theme.foreground, "success": theme.success, "error": theme.error}
    return own | named | {"warning": theme.warning}


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_every_text_colour_has_enough_contrast_on_every_background(theme: Theme) -> None:
    for name, colour in texts(theme).items():
        for ground in (theme.background, theme.surface, theme.panel):
            assert colour is not None
            assert ground is not None
            assert contrast(colour, ground) >= CONTRAST_MIN, (name, ground)
    assert theme.foreground is not None
    assert contrast(theme.foreground, theme.variables["tone-cursor"]) >= CONTRAST_MIN


@pytest.mark.parametrize("vision", VISIONS)
@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_status_colours_are_distinguishable_with_colour_blindness(
    theme: Theme, vision: str
) -> None:
    colours = [theme.success, theme.warning, theme.error]
    for one, other in itertools.combinations(colours, 2):
        assert one is not None
        assert other is not None
        assert math.dist(lab(one, vision), lab(other, vision)) >= DISTANCE_MIN, (one, other)
