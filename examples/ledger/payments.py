"""The ledger as a library: a transfer, a double spend, a hold, a large batch and a proof."""

import time

import ledger_core as core

NOW = time.time_ns() // 1_000  # The ledger has no clock: times are arguments, in microseconds.
tokens = core.parse_amount  # Amounts are integers: tokens("1") is 1,000,000.
alice, bob, carol = (core.KeyPair.generate() for _ in range(3))
first = core.genesis(alice, network=1, target=alice.public_key, amount=tokens("100"), issued_at=NOW)
# The ledger keeps balances, and we keep the history.
ledger = core.Ledger(first)
log = [first]
common = {"network": 1, "parents": [ledger.genesis_id] * 2, "issued_at": NOW, "valid_for": 600}


def pay(payee, amount, sequence):
    return core.transfer(alice, target=payee.public_key, amount=amount, sequence=sequence, **common)


def submit(label, batch):
    verdicts = [core.Verdict(code) for code in ledger.apply(batch, at=NOW)]
    log.extend(each for each, v in zip(batch, verdicts, strict=True) if v == core.Verdict.ACCEPTED)
    balances = (core.format_amount(ledger.balance(key.public_key)) for key in (alice, bob, carol))
    names = ", ".join(sorted({verdict.name for verdict in verdicts}))
    print(f"{label:16}{names:15}", "Alice {}, Bob {}, Carol {}".format(*balances))


# Each account numbers its payments, and each number works only once.
payment = pay(bob, tokens("60"), sequence=0)
submit("transfer", [payment])
submit("double spend", [pay(carol, tokens("60"), sequence=0)])

# A hold reserves money. Vouchers are running totals, and the payee submits only the last one.
hold = core.hold(alice, target=carol.public_key, amount=tokens("10"), sequence=1, **common)
submit("hold", [hold])
vouchers = [
    core.settle(alice, hold_id=core.id_of_record(hold), amount=tokens(total), number=n, **common)
    for n, total in enumerate(["1", "2", "3.5"])
]
submit("last voucher", [vouchers[-1]])
submit("earlier voucher", [vouchers[0]])

# A batch is validated as a whole. A large job also loads the fastest engine.
for label, size in (("warm-up batch", 25_000), ("timed batch", 5_000)):
    start = ledger.next_sequence(alice.public_key)
    batch = [pay(bob, tokens("0.0001"), start + n) for n in range(size)]
    began_s = time.process_time()
    submit(label, batch)
rate = len(batch) / (time.process_time() - began_s)
engine = core.engine_in_use()
print(f"{rate:,.0f} transfers a second (engine: {engine.name}). {engine.reason}")

# A Merkle proof convinces anyone who trusts the root, without the other transactions.
tree = core.Frontier()
payment_id = core.id_of_record(payment)
levels = tree.append(core.record_ids(log))
index = ledger.position(payment_id)
path = core.inclusion_proof(index, ledger.size, lambda level, n: levels[level][n])
core.verify_inclusion(payment_id, index=index, size=ledger.size, path=path, root=tree.root())
print(f"{len(path)} hashes prove that the transfer is among {ledger.size:,} transactions")
