"""Earlier names, which programs may still import from the package."""

from tangleway.capacity.operator_limits import OperatorLimitState

OperatorWord = OperatorLimitState
