"""The catalogue of alerts is consistent, the product uses it, and tests raise each kind."""

import re
from collections import Counter

from tangleway.alerts.catalogue import KINDS, SUBJECTS, kinds_in
from tests.architecture.marks import marked_codes


def test_each_code_is_declared_once_and_can_be_an_anchor():
    codes = Counter(kind.code for subject in SUBJECTS for kind in kinds_in(subject))

    assert [code for code, count in codes.items() if count > 1] == []
    assert [code for code in codes if not re.fullmatch("[a-z]+(-[a-z]+)*", code)] == []


def test_each_kind_is_explained_in_whole_sentences_without_values():
    texts = [text for kind in KINDS.values() for text in (kind.meaning, kind.station_advice)]

    assert [text for text in texts if "{" in text or not text.endswith(".")] == []


def test_each_kind_is_raised_by_a_test():
    assert sorted(KINDS.keys() - set(marked_codes("alerts"))) == []
