"""Derivation: the published vectors, and paths that can not be."""

from typing import Any

import pytest

from tangleway.wallet import Seed
from tangleway.wallet.derivation import COIN_TYPE, HARDENED, Branch, account_path, derive, path_text
from tangleway.wallet.errors import PathError
from tests.support.wallet.published import WORDS, vectors

PUBLISHED = vectors("slip_0010_ed25519")


@pytest.mark.parametrize("case", PUBLISHED["cases"], ids=lambda case: case["public"][:8])
def test_derived_keys_match_the_slip_0010_test_vectors(case: dict[str, Any]) -> None:
    branch = Branch.root(bytes.fromhex(case["seed"])).descendant(case["path"])
    pair = branch.key_pair()
    assert branch.chain_code.hex() == case["chain_code"]
    assert pair.seed.hex() == case["private"]
    assert pair.public_key.hex() == case["public"]


def test_all_twelve_slip_0010_test_vectors_are_present() -> None:
    """There are two seeds with six steps each."""
    assert len(PUBLISHED["cases"]) == 12


@pytest.mark.parametrize("number", [-1, HARDENED, HARDENED + 1])
def test_child_index_out_of_range_is_refused(number: int) -> None:
    """Hardening must not wrap around at 32 bits."""
    branch = Branch.root(bytes(16))
    with pytest.raises(PathError, match="is outside the range of 0 to 2147483647"):
        branch.child(number)
    with pytest.raises(PathError):
        branch.descendant([0, number])


def test_largest_child_index_derives_its_own_key() -> None:
    assert Branch.root(bytes(16)).child(HARDENED - 1).key_pair() != (
        Branch.root(bytes(16)).child(0).key_pair()
    )


def test_account_path_and_its_derived_key_are_stable() -> None:
    """The path is the documented one. Existing wallets depend on both."""
    assert COIN_TYPE == 1_415_004_505
    assert path_text(account_path(2, 5)) == "m/44'/1415004505'/2'/0'/5'"
    pair = derive(Seed.from_words(WORDS), account_path(0, 0))
    assert pair.public_key.hex() == (
        "f11bc32277c3ad25ff55e74f09b7cbd2f609d2d8ca451e4f550fe076ebb36f53"
    )


def test_repr_of_a_derivation_branch_hides_its_key() -> None:
    """It may appear in a log or a traceback."""
    branch = Branch.root(bytes(16))
    assert repr(branch) == str(branch) == "Branch(hidden)"
    assert not hasattr(branch, "__dict__")
