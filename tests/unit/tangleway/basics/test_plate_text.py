"""A plate that staff have named is taken out of their reason."""

import pytest

from tangleway.basics.plate_text import hide_plate


@pytest.mark.parametrize(
    ("reason", "saved"),
    [
        ("F-RE 2024 has paid", "*** has paid"),
        ("Straße gesperrt: fre2024, f re-2O24", "Straße gesperrt: ***, ***"),
        ("F-RE 2025 has paid", "F-RE 2025 has paid"),
    ],
)
def test_plate_is_hidden_in_any_spelling_and_the_rest_stays(reason, saved):
    assert hide_plate(reason, "F-RE 2024") == saved
