"""The dispatch table from each kind of statement to the function that writes it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fauna.ir import row_statements as r
from fauna.ir import statements as s
from fauna.ir.dialect import Emitted
from fauna.ir.expressions import BoundSelect, BoundSetOperation, BoundValues, Typed
from fauna.shard.sqlite.compile import rows, side_queries, writes
from fauna.shard.sqlite.compile.queries import Emitter

STATEMENTS: Final[dict[type[s.Statement], Callable[[Emitter, Any], str]]] = {
    BoundSelect: Emitter.query,
    BoundSetOperation: Emitter.query,
    BoundValues: Emitter.query,
    s.Computed: writes.computed,
    s.Matching: writes.matching,
    s.Named: writes.named,
    s.NewValues: writes.new_values,
    s.ChangedRow: writes.changed_row,
    s.Update: writes.update,
    s.Delete: writes.delete,
    s.Upsert: writes.upsert,
    s.UpsertValues: writes.upsert_values,
}
ROW_STATEMENTS: Final[dict[type[r.RowStatement], Callable[[Any], str]]] = {
    r.Insert: writes.insert,
    r.DeleteDuplicates: rows.delete_duplicates,
    r.UpdateRow: rows.update_row,
    r.SetValues: rows.set_values,
    r.SetReferences: rows.set_references,
    r.DeleteRow: rows.delete_row,
    r.DeleteRows: rows.delete_rows,
    r.AddRow: rows.add_row,
    r.ReadRow: rows.read_row,
    r.ReadReturned: writes.read_returned,
    r.ReadRows: rows.read_rows,
    r.ReadTable: rows.read_table,
    r.ReadKey: rows.read_key,
    r.ReadEqual: rows.read_equal,
    r.ReadOther: rows.read_other,
    r.ReadIdentical: rows.read_identical,
}


class SqliteDialect:
    """The SQLite implementation of `ir.dialect.Dialect`."""

    side_query = staticmethod(side_queries.side_query)
    row_test = staticmethod(side_queries.row_test)

    def statement(self, statement: s.Statement) -> Emitted:
        emitter = Emitter(statement)
        text = STATEMENTS[type(statement)](emitter, statement)
        if emitter.has_barrier:
            emitter = Emitter(statement, has_barrier=True)
            text = STATEMENTS[type(statement)](emitter, statement)
        tables = tuple(emitter.tables)
        return Emitted(
            text,
            emitter.params,
            emitter.references,
            tables,
            emitter.is_pure,
            emitter.calls,
            emitter.reads_past,
            emitter.has_own_effects,
        )

    def row_statement(self, statement: r.RowStatement) -> str:
        return ROW_STATEMENTS[type(statement)](statement)

    def expression(self, node: Typed) -> str | None:
        emitter = Emitter(searches=False)
        text = emitter.expr(node)
        return text if not emitter.params else None
