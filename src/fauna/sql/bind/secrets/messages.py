"""The writes that compute with values which their account may not read, and whose messages therefore quote none."""

from __future__ import annotations

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.encrypted_columns import json_check
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.security.row_policies import policies_for, updates_hidden_rows


def checks_plaintext(table: Table) -> bool:
    """Tell whether a CHECK of the table, other than that of the JSON type, reads an ENCRYPTED column."""
    return any(
        quote_name(column.name).lower() in check.text.lower() and check.text != json_check(column.name)
        for check in table.checks for column in table.columns if column.is_encrypted
    )  # fmt: skip


def note_hidden_values(context: BindContext, written: Table) -> None:
    """Hide the values in messages if a CHECK, a generated column or a trigger may get hidden ones, also through a cascade."""
    subject, reached = context.policies.subject, [written]
    for table in reached:  # the list grows
        children = [child for child, _ in context.catalog.children_of(table)]
        reached += {child.id: child for child in children if all(child.id != each.id for each in reached)}.values()
        if subject is None or (readable := policies_for(subject, table, "SELECT")) is None:
            meets_hidden_rows = False
        elif table is written and all(child.id != table.id for child in children):
            meets_hidden_rows = updates_hidden_rows(subject, table) or policies_for(subject, table, "DELETE") not in (
                [],
                readable,
            )
        else:
            meets_hidden_rows = True
        computes = table.checks or table.triggers or any(column.generated for column in table.columns)
        if meets_hidden_rows and computes or checks_plaintext(table):
            context.needed.concealed.add(table.id)
