import pytest

from tangleway.basics.wording import reworded


@pytest.mark.parametrize(
    ("released", "shown"),
    [
        ("Records before position 70 were deleted", "Transactions before position 70 were deleted"),
        ("the node's sums differ from its records", "the node's sums differ from its transactions"),
        ("checked again, record by record: a", "checked again, transaction by transaction: a"),
        ("the story ended in time", "the scenario ended in time"),
        ("gate 'a': this stay has changed.", "gate 'a': this parking session has changed."),
        ("it owes 2 for an earlier passage", "it owes 2 for an earlier crossing"),
    ],
)
def test_released_sentences_are_shown_in_the_words_of_the_manual(released, shown):
    assert reworded(released) == shown


@pytest.mark.parametrize(
    "sentence",
    [
        "name its records.toml, or 2026 records/march.csv",
        "outlet 'a stay' has no record of this session",
        "12 passage Verdeau/records 2026 anna.toml",
        "north-passage lets anna stay",
    ],
)
def test_other_meanings_and_users_text_do_not_change(sentence):
    assert reworded(sentence) == sentence
