from .account_group import AccountGroup as AccountGroup
from .account_statement import StatementLine as StatementLine, statement as statement
from .addresses import (
    address_prefix as address_prefix,
    decode_address as decode_address,
    encode_address as encode_address,
)
from .circulating_money import (
    Circulation as Circulation,
    circulation as circulation,
)
from .errors import (
    ConfirmationError as ConfirmationError,
    PasswordError as PasswordError,
    PaymentUnknownError as PaymentUnknownError,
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
from .passwords import (
    check_new_password as check_new_password,
    password_bytes as password_bytes,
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
