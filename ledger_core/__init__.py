"""The rules of the ledger, and its records, keys, holds and proofs.

Every result is computed from arguments, even the time, and nothing here opens a socket. Only the
optional compiled `engines` use the machine: they start a compiler process, and cache its code in
files.

- *What is sent*: `RECORD`, `Kind`, `parse_records`, `record_ids`; the builders `genesis`,
  `transfer`, `data`, `hold`, `settle`, `release`, `reclaim`. `KeyPair` signs; `verify_batch` and
  `verify_signature` check.
- *Answers*: `Verdict`; every submitted record gets exactly one.
- *The state*: `Ledger` applies whole batches, with NumPy or with compiled kernels (`use_judging`);
  `rules` does the same one record at a time, and is the readable reference.
- *Choosing parents*: `TipPool`.
- *Proofs for others*: `Frontier` grows the Merkle tree; `inclusion_proof`, `consistency_proof` and
  their `verify_` functions; a `Checkpoint` is signed by the log (`Note`), and validators `cosign`
  it; a `Policy` names the validators that must sign, `verify_checkpoint` checks whether they have;
  a `PolicyChange` replaces one policy by the next (`policy_terms`); a `Receipt` proves one record
  offline, `verify_receipt`; a `Tile` is a file of a published log.
- *Snapshots*: a `Snapshot` contains the ledger's state, in one format for both implementations;
  validators sign its `SnapshotHead`, and `verify_snapshot_note` checks for a quorum.
- *Errors*: `ledger_core.errors` contains the base classes of all errors of the project.
"""

import lazy_loader

__getattr__, __dir__, __all__ = lazy_loader.attach_stub(__name__, __file__)
