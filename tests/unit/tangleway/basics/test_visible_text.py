"""What others have written is shown as text: it moves no cursor and makes no line."""

import json
import unicodedata

import pytest
from hypothesis import example, given, strategies as st

from tangleway.basics.visible_text import UNFIT, visible, visible_json

TEXTS = st.text(alphabet=st.characters(codec=None))
"""Texts of all characters that Python knows, halves of pairs included."""


@given(TEXTS)
@example("V\x1b[31mRED\x1b[0m\n  ok  all is well")
@example("\u009b31m\u202egnp.exe\u2028")
def test_control_and_invisible_characters_are_replaced_by_spaces(text):
    shown = visible(text)
    assert len(shown) == len(text)
    assert not {unicodedata.category(one) for one in shown} & UNFIT
    assert all(one in (old, " ") for one, old in zip(shown, text, strict=True))


@pytest.mark.heavy
@given(st.recursive(TEXTS, lambda inner: st.lists(inner) | st.dictionaries(TEXTS, inner)))
@example(["\x7f", "\u009b", "\U000e0001"])
def test_json_escapes_invisible_characters_and_keeps_its_value(document):
    shown = visible_json(json.dumps(document, ensure_ascii=False))
    assert json.loads(shown) == document
    assert not {unicodedata.category(one) for one in shown} & UNFIT


def test_non_ascii_letters_are_kept_in_text_and_json():
    assert visible("Łódź Süd 東京") == "Łódź Süd 東京"
    assert visible_json('["Łódź Süd 東京"]') == '["Łódź Süd 東京"]'
