"""Field multiplication on AVX2, whose 16 registers are allocated by `assembly`.

Each point operation is compiled once, as a function that all other code calls.
"""

from collections.abc import Callable, Sequence

from llvmlite import ir
from numba.core import cgutils as numba_cgutils

from ledger_core.engines.lanes.assembly import OPERANDS_MAX, InstructionList, write_function
from ledger_core.engines.lanes.field import Factor, FieldElement, FieldVariables, Numbers
from ledger_core.engines.lanes.fused_field import FusedField, write_product, write_square
from ledger_core.engines.lanes.layout import LIMBS
from ledger_core.engines.lanes.vectors import INDEX, REALS, Value

cgutils: Value = numba_cgutils


class AssembledField(FusedField):
    """Generates arithmetic on doubles for AVX2, as functions."""

    def write_operation(
        self, name: str, write: Callable[..., Numbers], *operands: FieldElement | Factor
    ) -> Numbers:
        """Generate a call of an operation's function; operands and results are passed in memory."""
        function = self.function(name, write, operands)
        taken = cgutils.alloca_once(self.builder, REALS, size=LIMBS * len(operands))
        self.store_operands(taken, 0, operands)
        returned = cgutils.alloca_once(self.builder, REALS, size=LIMBS * len(function.returned))
        self.builder.call(function, [returned, taken])
        return tuple(
            self.load_result(returned, number, result)
            for number, result in enumerate(function.returned)
        )

    def variables(self, *numbers: FieldElement | Factor) -> FieldVariables:
        """Store the variables of a loop in memory, where generated functions can change them."""
        return _MemoryVariables(self, numbers)

    def function(
        self, name: str, write: Callable[..., Numbers], operands: Sequence[FieldElement | Factor]
    ) -> Value:
        """Return the function of an operation; generate it if it is needed for the first time."""
        name = f"lanes_{name}"
        return self.builder.module.globals.get(name) or self._generate_function(
            name, write, operands
        )

    def store_operands(
        self, place: Value, first: int, numbers: Sequence[FieldElement | Factor]
    ) -> None:
        """Store a function's operands in memory, starting at the index `first`."""
        limbs = [
            limb
            for number in numbers
            for limb in (
                number.limbs if isinstance(number, Factor) else self.variable_limbs(number)
            )
        ]
        for index, limb in enumerate(limbs, LIMBS * first):
            self.builder.store(self.as_reals(limb), self._address(place, index))

    def load_result(
        self, place: Value, number: int, kind: FieldElement | Factor
    ) -> FieldElement | Factor:
        """Return a function's result from memory.

        The limbs of a field element are only loaded when they are used.
        """

        def load() -> tuple[Value, ...]:
            places = (self._address(place, LIMBS * number + index) for index in range(LIMBS))
            return tuple(self.builder.load(place) for place in places)

        if isinstance(kind, Factor):
            return Factor(load(), kind.bounds)
        return FieldElement(lambda: list(map(self.as_words, load())), kind.bounds, kind.offsets)

    def _call_multiplier(
        self, name: str, write: Callable[..., FieldElement], *factors: Factor
    ) -> FieldElement:
        [product] = self.write_operation(name, lambda *taken: (write(*taken),), *factors)
        assert isinstance(product, FieldElement)
        return product

    def _generate_function(
        self,
        name: str,
        write: Callable[..., Numbers],
        operands: Sequence[FieldElement | Factor],
    ) -> Value:
        """Generate a function, and remember the types of its parameters and results."""
        returned: list[FieldElement | Factor] = []

        def record(recorder: InstructionList, vectors: Sequence[Value]) -> Sequence[Value]:
            field = _RecordedField(recorder)
            taken = []
            for number, operand in enumerate(operands):
                limbs = list(vectors[LIMBS * number : LIMBS * (number + 1)])
                is_factor = isinstance(operand, Factor)
                taken.append(
                    field.factor_of_variable(limbs)
                    if is_factor
                    else field.element_of_variable(limbs)
                )
            returned.extend(write(field, *taken))
            return [limb for result in returned for limb in result.limbs]

        function = write_function(self.builder.module, name, record)
        function.returned = returned
        return function

    def _address(self, start: Value, index: int) -> Value:
        return self.builder.gep(start, [ir.Constant(INDEX, index)])


class _MemoryVariables(FieldVariables):
    """Variables of a loop in memory; generated functions read and replace them."""

    def __init__(self, field: AssembledField, numbers: Sequence[FieldElement | Factor]) -> None:
        self._code = field
        self._address = cgutils.alloca_once(field.builder, REALS, size=OPERANDS_MAX)
        field.store_operands(self._address, 0, numbers)
        self._kinds = [
            number if isinstance(number, Factor) else field.element_of_variable([])
            for number in numbers
        ]

    def change(
        self,
        name: str,
        write: Callable[..., Numbers],
        *others: FieldElement | Factor,
        count: int | None = None,
    ) -> None:
        """Replace the variables with the results of an operation."""
        taken = self._kinds[:count]
        function = self._code.function(name, write, [*taken, *others])
        for kind, result in zip(self._kinds, function.returned, strict=False):
            if isinstance(kind, FieldElement):
                assert kind.offsets == result.offsets, "they are taken as they are left"
                assert max(result.bounds) <= max(kind.bounds), "they may grow no more"
        self._code.store_operands(self._address, len(taken), others)
        self._code.builder.call(function, [self._address, self._address])

    def get(self) -> Numbers:
        """Return the current values of the variables."""
        return [
            self._code.load_result(self._address, number, kind)
            for number, kind in enumerate(self._kinds)
        ]


class _RecordedField(FusedField):
    """Generates arithmetic inside a function. Multiplications are inserted, not called."""

    def fused(self, left: Value, right: Value, summand: Value) -> Value:
        """Return `left` · `right` + `summand` for doubles, rounded only once."""
        return self.builder.fma(left, right, summand)

    def multiply_evenly(
        self, left: FieldElement | Factor, right: FieldElement | Factor
    ) -> FieldElement:
        """Multiply; unlike with `multiply`, no half limb is added to each limb of the product."""
        return write_product(self, self._as_factor(left), self._as_factor(right), has_halves=False)

    def square_evenly(self, element: FieldElement | Factor) -> FieldElement:
        """Square; unlike with `square`, no half limb is added to each limb of the result."""
        return write_square(self, self._as_factor(element), has_halves=False)

    def _call_multiplier(
        self, name: str, write: Callable[..., FieldElement], *factors: Factor
    ) -> FieldElement:
        return write(self, *factors)
