"""The errors of this package by cause; the base classes are explained in `ledger_core.errors`.

::

    InputError
    ├── WordsError                   words that are not those of a wallet
    │   ├── WordCountError               neither 12 nor 24 of them
    │   ├── UnknownWordError             one is not in the list; names its number
    │   └── WordChecksumError            all are in the list, but do not match
    ├── PathError                    a number that is not valid in a derivation path
    ├── AddressError                 not an address: mistyped, incomplete, or something else
    │   └── AddressNetworkError          a valid address of another network
    ├── ForeignLedgerError           the node keeps another network's ledger
    ├── PasswordError                a password that is too short, or was not given
    ├── WrongPasswordError           the password does not open the wallet
    ├── ConfirmationError            the user did not confirm the words
    └── SecretFileError              a file with a secret cannot be read or written
        ├── SecretFileMissingError       it does not exist
        ├── SecretFileExistsError        it exists already, and is never overwritten
        └── SecretFileExposedError       other users can read it
    UnavailableError
    ├── MemoryShortError             the machine has too little memory to check the password
    ├── NodeBusyError                the node was too busy for the payment
    └── PaymentUnknownError          the answer was lost: it may have been paid, or not
    RefusedError
    └── PaymentDeclinedError         the ledger refused the payment, with a verdict
    DamagedError
    └── KeystoreDamagedError         a wallet's file is damaged

No message shows a word, a password or a key; addresses, paths and ids may appear.
"""

from ledger_core import DamagedError, InputError, RefusedError, UnavailableError, Verdict


class WordsError(InputError):
    """The given words are not the secret words of a wallet."""


class WordCountError(WordsError):
    """There are too few or too many words."""


class UnknownWordError(WordsError):
    """A word is not in the word list.

    The error contains only the word's position, because the word may be part of a secret.

    Args:
        message: One sentence that also says what to do.
        number: The word's position, from 1.
    """

    def __init__(self, message: str, *, number: int) -> None:
        super().__init__(message)
        self.number = number


class WordChecksumError(WordsError):
    """All words are in the list, but their checksum is wrong, so at least one word is wrong."""


class PathError(InputError):
    """A number is not valid in a derivation path."""


class AddressError(InputError):
    """A text is not an address."""


class AddressNetworkError(AddressError):
    """An address belongs to another network."""


class ForeignLedgerError(InputError):
    """The node keeps the ledger of another network."""


class PasswordError(InputError):
    """A password is missing or not acceptable."""


class WrongPasswordError(InputError):
    """This password does not open the wallet."""


class ConfirmationError(InputError):
    """Nothing was created, because the user did not confirm that the words are written down."""


class SecretFileError(InputError):
    """A file with a secret cannot be read or written."""


class SecretFileMissingError(SecretFileError):
    """A file with a secret does not exist."""


class SecretFileExistsError(SecretFileError):
    """The file exists already. Overwriting its secret could lose money."""


class SecretFileExposedError(SecretFileError):
    """Other users can read a file with a secret."""


class MemoryShortError(UnavailableError):
    """The machine has too little memory to check the password."""


class NodeBusyError(UnavailableError):
    """The node was too busy for the payment; nothing was paid."""


class PaymentUnknownError(UnavailableError):
    """It is unknown whether a payment was made. The message says when this will be known.

    Args:
        message: One sentence that also says what to do.
        transaction_id: The payment's id, 32 bytes.
        expires_at_us: When the payment expires, by this machine's clock. [µs]
    """

    def __init__(self, message: str, *, transaction_id: bytes, expires_at_us: int) -> None:
        super().__init__(message)
        self.transaction_id = transaction_id
        self.expires_at_us = expires_at_us


class PaymentDeclinedError(RefusedError):
    """The ledger refused a payment; nothing was paid.

    Args:
        message: One sentence with the remedy.
        verdict: The ledger's verdict.
    """

    def __init__(self, message: str, *, verdict: Verdict) -> None:
        super().__init__(message)
        self.verdict = verdict


class KeystoreDamagedError(DamagedError):
    """A wallet's file is damaged."""
