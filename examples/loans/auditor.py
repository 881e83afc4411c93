"""The auditor: checks the bank's delivery without its database, and keeps the key and the checkpoint for the next audit."""

import json
import sys
from pathlib import Path

import fauna

DELIVERY = Path(__file__).parent / "delivery"
OWN = Path(__file__).parent / "auditor"


def audit():
    is_first = not OWN.exists()
    key = ((DELIVERY if is_first else OWN) / "key.pem").read_text()  # later deliveries must be signed with the first one's key
    checkpoint = (DELIVERY / "checkpoint.json").read_text()
    if not is_first and checkpoint != (OWN / "checkpoint.json").read_text():
        checkpoint = fauna.verify_consistency(DELIVERY / "consistency.json", OWN / "checkpoint.json", public_key=key).to_text()
        print("Nothing was rewritten since the last audit.")

    balances = {}
    for document in json.loads((DELIVERY / "proofs.json").read_text()):
        proof = fauna.verify_proof(document, checkpoint, public_key=key)
        change = proof.change
        if change is None or change.table_name != "bank.loan":
            raise fauna.ProofError("this is no proof of a change to a loan")
        before, after = change.values_before or {}, change.values_after or {}
        loan = (after or before)["id"]
        if before.get("balance") != balances.get(loan):
            raise fauna.ProofError(f"a change to loan {loan} is missing, repeated or out of order")
        balances[loan] = after.get("balance")
        print(f"Proved: loan {loan}, balance {before.get('balance', '-')} -> {after.get('balance', '-')}")
    if not balances:
        raise fauna.ProofError("the delivery contains no proofs")

    OWN.mkdir(exist_ok=True)
    (OWN / "key.pem").write_text(key)
    (OWN / "checkpoint.json").write_text(checkpoint)


try:
    audit()
except (fauna.ProofError, OSError, TypeError, ValueError) as problem:
    sys.exit(f"REJECTED: {problem}")
