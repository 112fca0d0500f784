"""The curve of Ed25519 in Python integers: constants, point arithmetic, and points for tests.

This is the readable counterpart of the vector engine. It is slow, but runs only once, when the
engine is loaded. Tests compare the compiled arithmetic with it. Formulas and names are those of RFC
8032.
"""

from collections.abc import Iterator
from typing import NamedTuple

PRIME = 2**255 - 19
"""The prime p of the field: coordinates are numbers modulo p."""

ORDER = 2**252 + 27742317777372353535851937790883648493
"""The order of the base point; called L in RFC 8032."""

CURVE_D = -121665 * pow(121666, -1, PRIME) % PRIME
"""The constant d of the curve -x² + y² = 1 + d·x²·y²."""

ROOT_OF_MINUS_ONE = pow(2, (PRIME - 1) // 4, PRIME)
"""One of the two numbers whose square is -1."""


class ExtendedPoint(NamedTuple):
    """A point in extended coordinates: x = X/Z, y = Y/Z, and X·Y = Z·T."""

    x: int
    y: int
    z: int
    """Z, never 0."""
    t: int


IDENTITY = ExtendedPoint(0, 1, 1, 0)
"""The identity: adding this point changes nothing."""


def add(first: ExtendedPoint, second: ExtendedPoint) -> ExtendedPoint:
    """Add two points. The formula is also valid for equal points and for the identity."""
    a = (first.y - first.x) * (second.y - second.x)
    b = (first.y + first.x) * (second.y + second.x)
    c = 2 * CURVE_D * first.t * second.t
    d = 2 * first.z * second.z
    e = b - a
    f = d - c
    g = d + c
    h = b + a
    return ExtendedPoint(e * f % PRIME, g * h % PRIME, f * g % PRIME, e * h % PRIME)


def times(factor: int, point: ExtendedPoint) -> ExtendedPoint:
    """Multiply a point by a number."""
    result = IDENTITY
    while factor:
        if factor & 1:
            result = add(result, point)
        point = add(point, point)
        factor >>= 1
    return result


def affine(point: ExtendedPoint) -> tuple[int, int]:
    """Return the coordinates x and y."""
    inverse = pow(point.z, -1, PRIME)
    return point.x * inverse % PRIME, point.y * inverse % PRIME


def encode(point: ExtendedPoint) -> bytes:
    """Return the 32 bytes of a point: y, and the parity of x in the highest bit."""
    x, y = affine(point)
    return (y | (x & 1) << 255).to_bytes(32, "little")


def recover_x(y: int, parity: int) -> int | None:
    """Return the x with a given parity that belongs to a y coordinate; None if there is none."""
    numerator = y * y - 1
    denominator = CURVE_D * y * y + 1
    square = numerator * pow(denominator, -1, PRIME) % PRIME
    x = pow(square, (PRIME + 3) // 8, PRIME)
    if (x * x - square) % PRIME:
        x = x * ROOT_OF_MINUS_ONE % PRIME
    if (x * x - square) % PRIME:
        return None
    return x if x & 1 == parity else -x % PRIME


def decode(encoded: bytes) -> ExtendedPoint | None:
    """Return the point that 32 bytes encode, or None if they encode no point.

    The encoded y may be the prime or larger.
    """
    number = int.from_bytes(encoded, "little")
    y = (number & (1 << 255) - 1) % PRIME
    x = recover_x(y, number >> 255)
    return None if x is None else ExtendedPoint(x, y, 1, x * y % PRIME)


def _base_point() -> ExtendedPoint:
    y = 4 * pow(5, -1, PRIME) % PRIME
    x = recover_x(y, 0)
    assert x is not None, "the base point is on the curve"
    return ExtendedPoint(x, y, 1, x * y % PRIME)


BASE = _base_point()
"""The base point B. Public keys are multiples of it."""


def _points_of_small_order() -> Iterator[ExtendedPoint]:
    """Yield the eight points whose order divides eight."""
    for y in range(2, 100):
        x = recover_x(y, 0)
        generator = IDENTITY if x is None else times(ORDER, ExtendedPoint(x, y, 1, x * y % PRIME))
        if affine(times(4, generator)) != affine(IDENTITY):
            yield from (times(factor, generator) for factor in range(8))
            return


SMALL_ORDER_YS = tuple(sorted({affine(point)[1] for point in _points_of_small_order()}))
"""The y coordinates of all points of small order: 0, 1, -1, and those of the points of order
eight."""

assert len(SMALL_ORDER_YS) == 5, "eight points, of which pairs share their y"
