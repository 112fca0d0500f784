from .account_group import (
    AccountGroup as AccountGroup,
    next_fresh_index as next_fresh_index,
)
from .account_statement import (
    Event as Event,
    StatementLine as StatementLine,
    statement as statement,
)
from .addresses import (
    address_prefix as address_prefix,
    decode_address as decode_address,
    encode_address as encode_address,
)
from .circulating_money import (
    Circulation as Circulation,
    circulation as circulation,
)
from .derivation import (
    account_path as account_path,
    path_text as path_text,
)
from .errors import (
    AddressError as AddressError,
    AddressNetworkError as AddressNetworkError,
    ConfirmationError as ConfirmationError,
    ForeignLedgerError as ForeignLedgerError,
    KeystoreDamagedError as KeystoreDamagedError,
    MemoryShortError as MemoryShortError,
    NodeBusyError as NodeBusyError,
    PasswordError as PasswordError,
    PathError as PathError,
    PaymentDeclinedError as PaymentDeclinedError,
    PaymentUnknownError as PaymentUnknownError,
    SecretFileError as SecretFileError,
    SecretFileExistsError as SecretFileExistsError,
    SecretFileExposedError as SecretFileExposedError,
    SecretFileMissingError as SecretFileMissingError,
    UnknownWordError as UnknownWordError,
    WordChecksumError as WordChecksumError,
    WordCountError as WordCountError,
    WordsError as WordsError,
    WrongPasswordError as WrongPasswordError,
)
from .keystore import (
    OpenWallet as OpenWallet,
    create_keystore as create_keystore,
    keystore_network as keystore_network,
    open_keystore as open_keystore,
    reseal_keystore as reseal_keystore,
)
from .ledger_port import (
    WalletLedger as WalletLedger,
)
from .passwords import (
    check_new_password as check_new_password,
    password_bytes as password_bytes,
)
from .sealing import (
    MODERATE as MODERATE,
    Cost as Cost,
)
from .secret_files import (
    check_absent as check_absent,
    read_secret as read_secret,
    write_secret as write_secret,
)
from .teller import (
    Payment as Payment,
    Teller as Teller,
)
from .words import (
    Seed as Seed,
    check_words as check_words,
    new_words as new_words,
)
