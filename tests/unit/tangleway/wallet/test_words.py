"""Words: the published vectors, and errors that never repeat a word."""

import traceback

import pytest
from hypothesis import given, strategies as st

from ledger_core import InputError
from tangleway.wallet import Seed, WordsError, check_words, new_words
from tangleway.wallet.errors import UnknownWordError, WordChecksumError, WordCountError
from tests.support.wallet.published import WORDS, vectors

PUBLISHED = vectors("bip_0039_english")


@pytest.mark.parametrize("case", PUBLISHED["cases"], ids=lambda case: case["seed"][:8])
def test_seeds_match_the_bip_39_test_vectors(case: dict[str, str]) -> None:
    seed = Seed.from_words(case["words"], passphrase=PUBLISHED["passphrase"])
    assert seed.secret.hex() == case["seed"]


@pytest.mark.parametrize("count", [12, 24])
def test_generated_mnemonic_is_valid_and_differs_each_time(count: int) -> None:
    words = new_words(count)
    assert len(words.split()) == count
    assert check_words(words) == words
    assert new_words(count) != words


@pytest.mark.parametrize("count", [0, 11, 15, 23, 25])
def test_mnemonic_must_have_12_or_24_words(count: int) -> None:
    with pytest.raises(WordCountError, match=f"12 or 24 words, not {count}"):
        new_words(count)
    with pytest.raises(WordCountError):
        check_words(" ".join(["abandon"] * count))


def test_case_and_whitespace_in_a_mnemonic_are_ignored() -> None:
    typed = "\n " + WORDS.upper().replace(" ", "  \t") + "\n"
    assert check_words(typed) == WORDS
    assert Seed.from_words(typed) == Seed.from_words(WORDS)


def test_passphrase_gives_a_different_seed_and_is_unicode_normalised() -> None:
    composed, decomposed = "Grüße", "Gru\u0308ße"
    assert composed != decomposed
    seed = Seed.from_words(WORDS, passphrase=composed)
    assert seed == Seed.from_words(WORDS, passphrase=decomposed)
    assert seed != Seed.from_words(WORDS)
    assert len({seed, Seed.from_words(WORDS)}) == 2


@pytest.mark.parametrize("letters", [4, 5])
def test_words_cut_after_four_letters_are_completed(letters: int) -> None:
    assert check_words(" ".join(each[:letters].upper() for each in WORDS.split())) == WORDS


@pytest.mark.parametrize("word", ["leg4", "lega1", "legals", "aba"])
def test_word_that_is_too_short_or_goes_on_wrongly_is_not_guessed(word: str) -> None:
    with pytest.raises(UnknownWordError, match=r"^Word 1 of"):
        check_words(" ".join([word, *WORDS.split()[1:]]))


@pytest.mark.parametrize("number", [1, 7, 24])
def test_unknown_word_is_reported_by_its_position_without_echoing_it(number: int) -> None:
    words = WORDS.split()
    words[number - 1] = "sekret"
    with pytest.raises(UnknownWordError, match=f"^Word {number} of 24 is not in") as caught:
        check_words(" ".join(words))
    assert caught.value.number == number
    assert_no_word_shows(caught.value, "sekret")


@pytest.mark.heavy
@given(st.integers(0, 23), st.sampled_from(["legal", "zoo", "winner", "abandon", "title", "thank"]))
def test_replaced_word_fails_the_checksum_or_gives_a_different_seed(place: int, other: str) -> None:
    words = WORDS.split()
    words[place] = other
    text = " ".join(words)
    try:
        check_words(text)
    except WordChecksumError as error:
        assert_no_word_shows(error, other)
        assert text != WORDS
    else:
        assert text == WORDS or Seed.from_words(text) != Seed.from_words(WORDS)


def test_known_words_with_a_wrong_checksum_raise_checksum_error() -> None:
    with pytest.raises(WordChecksumError, match="checksum is wrong"):
        check_words(" ".join(["abandon"] * 24))


def assert_no_word_shows(error: WordsError, *words: str) -> None:
    """Make sure that neither the sentence nor the traceback repeats what was typed."""
    assert isinstance(error, InputError)
    error_text = str(error) + "".join(f"{link}" for link in chain(error))
    assert not any(word in error_text.split() for word in (*words, "sausage", "winner"))


def chain(error: BaseException) -> list[str]:
    """Return the sentences that a traceback would show."""
    whole = traceback.TracebackException.from_exception(error, capture_locals=False)
    sentences = []
    link: traceback.TracebackException | None = whole
    while link is not None:
        sentences.append(" ".join(link.format_exception_only()))
        link = link.__cause__ or (None if link.__suppress_context__ else link.__context__)
    return sentences


def test_repr_of_a_seed_hides_the_secret() -> None:
    """It may appear in a log or a traceback. A seed does not equal its own bytes."""
    seed = Seed.from_words(WORDS)
    assert repr(seed) == str(seed) == f"{seed}" == "Seed(hidden)"
    assert seed != seed.secret
    assert not hasattr(seed, "__dict__")


def listed(mark: str) -> str:
    """Return the words as a numbered list with a mark behind each number."""
    return "\n".join(f"{number}{mark}{word}" for number, word in enumerate(WORDS.split(), 1))


COLUMNS = "\n".join(
    f"{row + 1:2}. {WORDS.split()[row]:12} {row + 13:2}. {WORDS.split()[row + 12]}"
    for row in range(12)
)
"""The words on paper: two columns, each to be read from top to bottom."""


@pytest.mark.parametrize(
    "written",
    [
        "\ufeff" + WORDS,
        WORDS.replace(" ", ", ") + ".",
        f'"{WORDS}"',
        "\u201c" + WORDS.replace(" ", "\u201d, \u201c") + "\u201d",
        WORDS.replace(" ", "\u00a0"),
        WORDS.replace(" ", "\u200b "),
        WORDS.replace(" ", "\r\n"),
        "- " + WORDS.replace(" ", "\n- "),
        listed(". "),
        listed(") "),
        listed("."),
        listed(" "),
        listed(":\t"),
        COLUMNS,
    ],
)
def test_mnemonic_is_read_despite_punctuation_bullets_and_numbering(written: str) -> None:
    """The numbers give the order."""
    assert check_words(written) == WORDS


def test_numbered_mnemonic_with_a_missing_word_is_refused() -> None:
    whole = listed(". ").splitlines()
    with pytest.raises(WordCountError, match="12 or 24 words, not 23"):
        check_words("\n".join(whole[:5] + whole[6:]))
