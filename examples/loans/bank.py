"""The bank: grants a loan, books repayments, and delivers proofs of the loan's changes to an auditor."""

import json
from decimal import Decimal
from pathlib import Path

from fauna import database
from fauna.settings import Settings

HERE = Path(__file__).parent
DELIVERY = HERE / "delivery"
AUDITORS_CHECKPOINT = HERE / "auditor" / "checkpoint.json"  # the auditor sends this with each request
AUDITED = Settings(server_audit_logging=True, server_audit_events="QUERY_DDL,QUERY_DML_NO_SELECT")


def do_business(db):
    db.execute("""CREATE TABLE IF NOT EXISTS loan (
        id INT AUTO_INCREMENT PRIMARY KEY, borrower VARCHAR(50) NOT NULL, balance DECIMAL(12,2) NOT NULL CHECK (balance >= 0))""")
    loan = db.query("INSERT INTO loan (borrower, balance) VALUES (%s, %s)", ("Corner Bakery", Decimal("5000.00"))).lastrowid
    for repayment in (Decimal("1250.50"), Decimal("749.50")):
        db.execute("UPDATE loan SET balance = balance - %s WHERE id = %s", (repayment, loan))


def show_audit_trail(db):
    """Print the latest audit records. Each was committed together with its change."""
    for record in reversed(db.query("SELECT time, user, statement, outcome FROM fauna.audit ORDER BY id DESC LIMIT 3")):
        print(f"{record.time:%H:%M:%S} UTC  {record.user}  {record.outcome}  {record.statement}")


def deliver(db):
    """Write a signed checkpoint of the whole history, and a proof of each change to a loan."""
    DELIVERY.mkdir(exist_ok=True)
    # List the changes first, so that the checkpoint covers them all even if other connections go on writing.
    changes = db.query("""SELECT position FROM fauna.changes
        WHERE `database` = 'bank' AND `table` = 'loan' AND op IN ('c', 'u', 'd') ORDER BY time""")
    if AUDITORS_CHECKPOINT.exists():  # prove that nothing which the auditor has seen was rewritten
        consistency = db.query("CALL fauna.consistency(%s)", (AUDITORS_CHECKPOINT.read_text(),)).scalar()
        (DELIVERY / "consistency.json").write_text(consistency)
        checkpoint = json.dumps(json.loads(consistency)["checkpoint"])
    else:
        checkpoint = db.query("CALL fauna.checkpoint()").scalar()
    proofs = [json.loads(db.query("CALL fauna.change_proof(%s, %s)", (each.position, checkpoint)).scalar()) for each in changes]
    (DELIVERY / "proofs.json").write_text(json.dumps(proofs, indent=1))
    (DELIVERY / "checkpoint.json").write_text(checkpoint)
    (DELIVERY / "key.pem").write_text(db.query("CALL fauna.checkpoint_key()").first().pem)
    print(f"Delivered {len(proofs)} proofs to {DELIVERY.name}/")


with database.connect(path=HERE / "data", database="bank", settings=AUDITED) as db:
    do_business(db)
    show_audit_trail(db)
    deliver(db)
