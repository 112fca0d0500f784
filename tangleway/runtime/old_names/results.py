"""The released methods that answer with sentences, each paired with the one that returns types.

A seller's class that defines one method of a pair gets the other one, which converts. That one
calls the method of its own class, not of the instance. So `super()` works in either style, and our
own sellers answer without a detour.
"""

from collections.abc import Callable
from inspect import getattr_static
from typing import Any, NamedTuple, TypeVar

from tangleway.negotiation import Deferral, Refusal

_ValueT = TypeVar("_ValueT")
_ClassT = TypeVar("_ClassT", bound=type)


def value_or_refusal(answer: _ValueT | str) -> _ValueT | Refusal:
    """Convert an answer in which any text is a refusal."""
    return Refusal.of(answer) if isinstance(answer, str) else answer


def _refusal_or_none(answer: str) -> Refusal | None:
    return Refusal.of(answer) if answer else None


def _deferral_or_none(answer: str) -> Deferral | None:
    return Deferral(answer) if answer else None


def _as_released(result: object) -> object:
    if isinstance(result, Refusal):
        return result.coded_reason
    if isinstance(result, Deferral):
        return result.notice
    return "" if result is None else result


class _Successor(NamedTuple):
    name: str
    as_typed: Callable[[Any], object]


_OF_SELLERS = {
    "quote": _Successor("offer_or_refuse", value_or_refusal),
    "reserve": _Successor("reserve_or_refuse", _refusal_or_none),
    "trust": _Successor("trust_or_refuse", _refusal_or_none),
    "defer": _Successor("grant_deferral", _deferral_or_none),
}

_OF_PLACES = {"terms": "offer_or_refuse", "choices": "choose_or_refuse"}

_AS_DEFINED = "_released_methods_as_defined"
"""The attribute in which a class remembers its released methods, to notice a replacement."""


def with_released_method(old: str) -> Callable[[_ClassT], _ClassT]:
    """Add a released method to `PlaceOffers` or `PlaceAccess`; only users' sellers call it."""

    def add(cls: _ClassT) -> _ClassT:
        _add_method(cls, old, calls=_OF_PLACES[old], convert=_as_released)
        return cls

    return add


def with_released_seller_methods(base: _ClassT) -> _ClassT:
    """Pair the methods of `BaseSeller` and its subclasses. Type checkers see only the new ones."""
    parent: Any = base

    def init_subclass(cls: type, /, **options: object) -> None:
        super(parent, cls).__init_subclass__(**options)
        _complete_pairs(cls)

    def set_attribute(seller: object, name: str, value: object) -> None:
        super(parent, seller).__setattr__(name, value)
        if name in _OF_SELLERS:
            _ask_instance(seller, name)

    parent.__init_subclass__ = classmethod(init_subclass)
    parent.__setattr__ = set_attribute
    _complete_pairs(base)
    return base


def connect_replaced_methods(seller: object) -> None:
    """Let the released methods answer that a program has put into an existing class."""
    for old, defined in getattr(seller, _AS_DEFINED).items():
        if getattr_static(seller, old) is not defined:
            _ask_instance(seller, old)


def _complete_pairs(cls: type) -> None:
    for old, (new, as_typed) in _OF_SELLERS.items():
        nearest = next(each for each in map(vars, cls.__mro__) if old in each or new in each)
        if old not in nearest:
            _add_method(cls, old, calls=new, convert=_as_released)
        elif new not in nearest:
            _add_method(cls, new, calls=old, convert=as_typed)
    setattr(cls, _AS_DEFINED, {old: getattr_static(cls, old) for old in _OF_SELLERS})


def _add_method(cls: type, name: str, *, calls: str, convert: Callable[[Any], object]) -> None:
    def method(self: object, *args: object, **kwargs: object) -> object:
        called = getattr_static(cls, calls)
        if hasattr(called, "__get__"):  # It may also be a static method, or any other callable.
            called = called.__get__(self, type(self))
        return convert(called(*args, **kwargs))

    method.__name__ = name
    method.__doc__ = f"Call `{calls}`, and convert its result."
    setattr(cls, name, method)


def _ask_instance(seller: object, old: str) -> None:
    new, as_typed = _OF_SELLERS[old]
    vars(seller)[new] = lambda *args, **kwargs: as_typed(getattr(seller, old)(*args, **kwargs))
