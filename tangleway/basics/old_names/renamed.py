"""The released names of renamed classes, methods and arguments.

The source only uses the new names. `with_old_names` lets a program call, override and assign a
method by either name. `with_new_names` adapts a program's own object that has the old ones.
"""

import inspect
import sys
from collections.abc import Awaitable, Callable, Mapping
from functools import wraps
from types import FunctionType
from typing import Any, TypeVar, cast

_RECEIVES = {"hear": "receive"}
_PUBLISHES = {"tell": "publish", "keep": "retain", "said": "flush"}

_CLASSES = {"BuyerSession": "Deal", "DialogueState": "Memory", "SellerSession": "Sale"}
"""The old name of each renamed class."""

_METHODS = {
    "BrokerLink": _PUBLISHES,
    "BuildingMeter": _RECEIVES,
    "BuyerSession": {"live": "run_and_close"},
    "DeviceLink": _RECEIVES,
    "Dialogue": _RECEIVES,
    "Directory": _RECEIVES,
    "MemoryLink": _PUBLISHES | _RECEIVES,
    "MemoryListener": {"hear": "receive_from_peer"},
    "PublishLink": _PUBLISHES,
    "SellerSession": {"live": "run_and_report"},
    "Session": _RECEIVES | {"errand": "start_task", "standing_errands": "background_tasks"},
    "Watcher": _RECEIVES,
    "ZmqPublisher": _PUBLISHES,
}
"""The old and new names of each class's renamed methods."""

_WITH_CALLBACK = ("listen", "stop_listening", "run")
"""The methods whose argument `receive` was called `hear`."""

_ClassT = TypeVar("_ClassT", bound=type)
_LinkT = TypeVar("_LinkT")


def with_old_names(cls: _ClassT) -> _ClassT:
    """Give a class its old names. Type checkers do not see them, so no source uses them."""
    if old_name := _CLASSES.get(cls.__name__):  # Pickles look for it in the class's module.
        setattr(sys.modules[cls.__module__], old_name, cls)

    if renamed := _METHODS.get(cls.__name__):
        for old, new in renamed.items():
            setattr(cls, old, _OldMethod(cls, old, new))
        _watch_subclasses(cls, renamed)

    for name in _WITH_CALLBACK:
        method = vars(cls).get(name)
        if method and "receive" in inspect.signature(method).parameters:
            setattr(cls, name, _with_old_keyword(method))
    return cls


class _OldMethod:
    """The old name of one class's method.

    It never leads to a subclass's override, which may be calling it through `super()`. To tools
    that inspect a class, such as mocks with `autospec`, it looks like the function itself.
    """

    __class__: Any = FunctionType

    def __init__(self, owner: type, old: str, new: str) -> None:
        self._owner = owner
        self._old = old
        self._new = new

    def __getattr__(self, name: str) -> object:
        return getattr(vars(self._owner)[self._new], name)

    def __call__(self, *args: object, **named: object) -> object:
        return vars(self._owner)[self._new](*args, **named)

    def __get__(self, instance: object, cls: type | None = None) -> object:
        is_assigned = self._old in getattr(instance, "__dict__", ())
        if is_assigned and inspect.getattr_static(cls, self._old) is self:  # not from `super()`
            return vars(instance)[self._old]
        method = vars(self._owner)[self._new]
        return method.__get__(instance, cls) if hasattr(method, "__get__") else method

    def __set__(self, instance: object, method: object) -> None:
        vars(instance).update({self._old: method, self._new: method})

    def __delete__(self, instance: object) -> None:
        del vars(instance)[self._old], vars(instance)[self._new]


def _watch_subclasses(base: type[Any], renamed: Mapping[str, str]) -> None:
    """Give the overrides in each future subclass both names."""

    def init_subclass(cls: type, /, **options: object) -> None:
        super(base, cls).__init_subclass__(**options)
        for old, new in renamed.items():
            nearest = next(each for each in map(vars, cls.__mro__) if old in each or new in each)
            if new not in nearest:
                method = nearest[old]
            elif old not in nearest and _is_override(nearest[new], vars(base)[new], old=old):
                method = nearest[new]
            else:
                continue
            setattr(cls, new, method)
            setattr(cls, old, _OldMethod(cls, old, new))

    base.__init_subclass__ = cast("Any", classmethod(init_subclass))


def _is_override(member: object, original: Callable[..., object], *, old: str) -> bool:
    """Return whether a member replaces a method; an old program may use the name for its own."""
    if not inspect.isfunction(member) or old in member.__code__.co_names:
        return False
    try:
        inspect.signature(member).bind_partial(*range(original.__code__.co_argcount))
    except TypeError:
        return False
    return inspect.iscoroutinefunction(member) == inspect.iscoroutinefunction(original)


def _with_old_keyword(method: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that takes its last argument, `receive`, as `hear` too."""

    def call(*args: object, **named: object) -> object:
        if "hear" in named:
            return method(*args, receive=named.pop("hear"), **named)
        return method(*args, **named)

    async def call_and_wait(*args: object, **named: object) -> object:
        return await cast("Awaitable[object]", call(*args, **named))

    wrapper: Any = wraps(method)(call_and_wait if inspect.iscoroutinefunction(method) else call)

    # Mocks with `autospec` check calls against the signature, so it has both names.
    signature = inspect.signature(method)
    *others, last = signature.parameters.values()
    old = last.replace(name="hear", default=...)
    new = last.replace(kind=last.KEYWORD_ONLY, default=...)
    wrapper.__signature__ = signature.replace(parameters=[*others, old, new])
    return cast("Callable[..., Any]", wrapper)


def with_new_names(link: _LinkT) -> _LinkT:
    """Return a link itself, or an adapter if it was written against a release."""
    old_names = {
        new: old for old, new in (_PUBLISHES | _RECEIVES).items() if _needs_old(link, old, new)
    }
    return cast("_LinkT", _ReleasedLink(link, old_names)) if old_names else link


def _needs_old(link: object, old: str, new: str) -> bool:
    """Return whether only the old name leads to a link's own method."""
    method = getattr(link, old, None)
    if not callable(method) or method == getattr(link, new, None):
        return False
    defined = inspect.getattr_static(link, old, None)
    if defined is None:  # A wrapper's `__getattr__` passes on what the wrapper does not define.
        return inspect.getattr_static(link, new, None) is None
    is_new_assigned = callable(getattr(link, "__dict__", {}).get(new))
    return not (isinstance(defined, _OldMethod) and is_new_assigned)


class _ReleasedLink:
    """Passes calls on by their old names, even if a link uses the new ones for something else."""

    def __init__(self, link: object, old_names: Mapping[str, str]) -> None:
        self._link = link
        self._old_names = old_names

    def __getattr__(self, name: str) -> object:
        return getattr(self._link, self._old_names.get(name, name))

    def __eq__(self, other: object) -> bool:
        return self._link == other

    def __hash__(self) -> int:
        return hash(self._link)
