"""Texts from strangers."""

import pytest

from tangleway.dashboard.plain_text import plain


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("harbour hub 2", "harbour hub 2"),
        ("Überlauf ✓ 充电", "Überlauf ✓ 充电"),
        ("a\x1b[31mb", "a [31mb"),
        ("a\x9b31mb", "a 31mb"),
        ("a\r\nb\tc\x00", "a  b c "),
        ("abc\u202edcba\u2069", "abc dcba "),
        ("zero\u200bwidth", "zero width"),
        ("line\u2028end", "line end"),
        (7, ""),
        (None, ""),
        (b"x", ""),
    ],
)
def test_control_characters_become_spaces_and_normal_text_is_kept(text: object, shown: str) -> None:
    assert plain(text) == shown


def test_long_text_is_truncated_with_an_ellipsis_within_the_limit() -> None:
    assert plain("abcdef", 6) == "abcdef"
    assert plain("abcdefg", 6) == "abcde…"
    assert len(plain("x" * 10_000_000, 64)) == 64
