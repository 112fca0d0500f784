"""The wallet of a person or a fleet: secret words, keys, addresses, an encrypted file, payments.

- *Words*: `new_words`, `check_words` and `Seed.from_words`, as in BIP-39. Everybody who knows the
  words controls the wallet.
- *Keys*: `AccountGroup` derives accounts from a seed, as in SLIP-0010: a main account, and a new
  one for each trip (`fresh_account`, `next_fresh_index`). `derivation` has the standard.
- *Addresses*: `encode_address` and `decode_address`; `bech32m` is the text format, as in BIP-350.
- *The file*: `create_keystore`, `open_keystore`, `keystore_network`; encrypted with a password
  (`sealing`), and readable by its owner only (`secret_files`). `password_bytes` and
  `check_new_password` define valid passwords.
- *Payments*: `Teller` makes payments through a node, `statement` lists an account's transactions,
  and `circulation` shows how many of a network's tokens are in use.
- *Errors*: `errors`, with their hierarchy.

This is not the wallet of an agent: `tangleway.runtime.Wallet` signs with the single key of its
agent, which this wallet derives and funds. Secrets never appear in text forms or errors.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
