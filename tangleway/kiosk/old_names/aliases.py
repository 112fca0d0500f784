"""Earlier names, which programs may still import from the package."""

from tangleway.kiosk.errors import PaymentServiceUnavailableError

PaymentServiceAwayError = PaymentServiceUnavailableError
