"""Lets Numba's kernels call code that Python writes in LLVM's intermediate representation.

Numba calls an `operation` while it compiles a kernel, and the generated code becomes part of the
kernel. Addresses are not checked, as in C, except with `NUMBA_BOUNDSCHECK=1`.
"""

from collections.abc import Callable, Sequence
from inspect import Parameter, Signature
from typing import Any, TypeAlias

from llvmlite import ir
from numba import types
from numba.core import cgutils as numba_cgutils, config as numba_config
from numba.extending import intrinsic

cgutils: Any = numba_cgutils
config: Any = numba_config

Value: TypeAlias = Any
"""An LLVM value or builder; llvmlite has no types for mypy."""

NumbaPart: TypeAlias = Any
"""A type or a context of Numba, which has no types for mypy."""

INDEX = ir.IntType(64)
"""The type of an index into an array."""


class Array:
    """The memory of an array, as seen by the code generator.

    Args:
        builder: Generates the code.
        parts: The address of the first word, and the lengths of the first and the last axis.
        raise_error: Generates code that raises an `IndexError`; None leaves indexes unchecked.
    """

    def __init__(
        self,
        builder: Value,
        parts: Sequence[Value],
        raise_error: Callable[[], None] | None = None,
    ) -> None:
        self._builder = builder
        self.parts = parts
        self._data, self._count, self.width = parts
        """The address of the first word, and the lengths of the first and the last axis."""
        self._raise_error = raise_error

    def at(self, index: Value, words: Value | int, count: int = 1) -> Value:
        """Return the address of the item at an index.

        If indexes are checked, the generated code also checks that `count` items from there fit
        into the array.
        """
        if self._raise_error is not None:
            end = self._builder.add(index, ir.Constant(INDEX, count))
            is_outside = self._builder.or_(
                self._builder.icmp_signed("<", index, ir.Constant(INDEX, 0)),
                self._builder.icmp_signed(">", end, self._count),
            )
            with cgutils.if_unlikely(self._builder, is_outside):
                self._raise_error()
        size = ir.Constant(INDEX, words) if isinstance(words, int) else words
        offset = self._builder.mul(index, size)
        return self._builder.gep(self._data, [offset])

    def or_other(self, condition: Value, other: "Array") -> "Array":
        """Return the array `other` if a condition holds, otherwise this array."""
        pairs = zip(other.parts, self.parts, strict=True)
        parts = [self._builder.select(condition, *pair) for pair in pairs]
        return Array(self._builder, parts, self._raise_error)


Emitter = Callable[..., None]
"""A function that generates code. Its arguments are LLVM's builder, then an `Array` or an integer
for each argument of the generated function."""


def operation(*names: str) -> Callable[[Emitter], Callable[..., None]]:
    """Turn a code generator into a function that kernels can call."""

    def decorate(emit: Emitter) -> Callable[..., None]:
        def definition(_context: NumbaPart, *kinds: NumbaPart) -> NumbaPart:
            taken = [types.int64 if isinstance(kind, types.Integer) else kind for kind in kinds]

            def generate(*given: NumbaPart) -> Value:
                context, builder, signature, values = given
                operands = [
                    _array_parts((context, builder), kind, value)
                    if isinstance(kind, types.Array)
                    else (value,)
                    for kind, value in zip(signature.args, values, strict=True)
                ]
                # Only the kernel's own code can raise an error, so checks cannot be in a function.
                if config.BOUNDSCHECK:

                    def raise_error() -> None:
                        error = context.call_conv.return_user_exc
                        error(builder, IndexError, ("an item outside its array",))

                    _emit_inline(emit, builder, operands, raise_error=raise_error)
                else:
                    _emit_call(emit, builder, operands)
                return context.get_dummy_value()

            return types.void(*taken), generate

        # Numba needs the names of the arguments, and star arguments have none.
        parameters = [Parameter(name, Parameter.POSITIONAL_ONLY) for name in ("context", *names)]
        definition.__signature__ = Signature(parameters)  # type: ignore[attr-defined]
        definition.__name__ = emit.__name__
        definition.__doc__ = emit.__doc__
        made: Callable[..., None] = intrinsic(definition)
        return made

    return decorate


def _array_parts(
    generating: tuple[NumbaPart, Value], kind: NumbaPart, value: Value
) -> tuple[Value, ...]:
    """Return the address and the lengths of a Numba array, as `Array` needs them."""
    context, builder = generating
    array = context.make_array(kind)(context, builder, value=value)
    shape = cgutils.unpack_tuple(builder, array.shape)
    return array.data, shape[0], shape[-1]


def _emit_inline(
    emit: Emitter,
    builder: Value,
    operands: Sequence[tuple[Value, ...]],
    *,
    raise_error: Callable[[], None] | None = None,
) -> None:
    """Generate an operation's code at the current place."""
    taken = [
        Array(builder, parts, raise_error) if len(parts) > 1 else parts[0] for parts in operands
    ]
    emit(builder, *taken)


def _emit_call(emit: Emitter, builder: Value, operands: Sequence[tuple[Value, ...]]) -> None:
    """Generate a call of an operation's function. The function is generated at its first call.

    Kernels use an operation in many places, but its function is compiled only once.
    """
    values = [value for parts in operands for value in parts]
    kinds = [value.type for value in values]
    name = "_".join(["lanes", emit.__name__.strip("_"), *(f"{kind}" for kind in kinds)])
    function = builder.module.globals.get(name)
    if function is None:
        kind = ir.FunctionType(ir.VoidType(), kinds)
        function = ir.Function(builder.module, kind, name)
        function.linkage = "internal"
        for attribute in ("noinline", "nounwind"):
            function.attributes.add(attribute)
        inner = ir.IRBuilder(function.append_basic_block())
        arguments = iter(function.args)
        _emit_inline(emit, inner, [tuple(next(arguments) for _ in parts) for parts in operands])
        inner.ret_void()
    builder.call(function, values)
