"""The auditor: checks the bank's delivery without its database, and keeps the key and the checkpoint for the next audit."""

import json
import sys
from pathlib import Path

import fauna

DELIVERY = Path(__file__).parent / "delivery"
OWN = Path(__file__).parent / "auditor"
COLUMNS = {"id", "borrower", "balance"}


def audit():
    key = (DELIVERY / "key.pem").read_text()
    if (OWN / "key.pem").exists() and key.strip() != (OWN / "key.pem").read_text().strip():
        raise fauna.ProofError("the bank's key has changed")
    checkpoint = (DELIVERY / "checkpoint.json").read_text()
    if not checkpoint.startswith("{"):  # the verifier would take any other text for a file name
        raise fauna.ProofError("checkpoint.json does not contain a checkpoint")
    if (OWN / "checkpoint.json").exists() and checkpoint != (OWN / "checkpoint.json").read_text():
        later = fauna.verify_consistency(DELIVERY / "consistency.json", OWN / "checkpoint.json", public_key=key)
        if json.loads(later.to_text()) != json.loads(checkpoint):
            raise fauna.ProofError("the consistency proof leads to another checkpoint")
        print("Nothing was rewritten since the last audit.")

    rows, changed_at = {}, {}
    for document in json.loads((DELIVERY / "proofs.json").read_text()):
        proof = fauna.verify_proof(document, checkpoint, public_key=key)
        change = proof.change
        if change is None or change.table_name != "bank.loan":
            raise fauna.ProofError("this is no proof of a change to a loan")
        before, after = change.values_before or {}, change.values_after or {}
        if any(row and not row.keys() >= COLUMNS for row in (before, after)):
            raise fauna.ProofError(f"a change lacks one of the columns {', '.join(sorted(COLUMNS))}")
        loan = (after or before)["id"]
        last = rows.get(loan, {})
        follows = bool(before) == bool(last) and all(before[name] == last[name] for name in before.keys() & last.keys())
        if not follows or proof.header.time_us <= changed_at.get(loan, 0):
            raise fauna.ProofError(f"a change to loan {loan} is missing, repeated or out of order")
        rows[loan], changed_at[loan] = after, proof.header.time_us
        print(f"Proved: loan {loan}, balance {before.get('balance', '-')} -> {after.get('balance', '-')}")
    if not rows:
        raise fauna.ProofError("the delivery contains no proofs")

    OWN.mkdir(exist_ok=True)
    (OWN / "key.pem").write_text(key)
    (OWN / "checkpoint.json").write_text(checkpoint)


try:
    audit()
except (fauna.ProofError, OSError, TypeError, ValueError) as problem:
    sys.exit(f"REJECTED: {problem}")
