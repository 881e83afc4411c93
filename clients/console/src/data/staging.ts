// Staged edits and their commit.
//
// A statement names only the cells that the user changed. Before it runs, its row is locked and compared with the row that
// the user saw, in the same transaction; any difference is a conflict, and then nothing is written.
import { signal } from "@preact/signals";
import { ApiError, type Cell, errno, INTERRUPTED, isLost, shownInZone } from "../lib/api";
import { t } from "../lib/i18n";
import { type Convert, inServerZone, type Session, writing } from "../lib/session";
import { name } from "../lib/sql";
import { toast } from "../ui/kit";
import { isOutdated, keyOf, type Row, rowCondition, sameRow, selectList, type Table, toRow } from "./table";
import { type Column, isInstant, literal } from "./values";

export interface Edit {
  id: string;
  /** The definition under which the row was read. */
  table: Table;
  /** The row that the user saw; null for a new row. */
  seen: Row | null;
  /** New values by column name. */
  values: Map<string, Cell>;
  deleted: boolean;
  /** Whether the row is known to have changed since it was seen. */
  outdated?: boolean;
  /** Where the grid has shown the row: see `followRows`. */
  place?: { view: object; position: number };
}
export interface Conflict {
  edit: Edit;
  /** The row as it is now; null if it no longer exists. */
  current: Row | null;
}

/** The staged edits of all tables, by id. */
export const staged = signal(new Map<string, Edit>());
/** The edit whose statement the server refused in the last commit. */
export const refused = signal<{ edit: Edit; error: Error } | undefined>(undefined);
/** Return the error of an edit, until it is changed. */
export const problemOf = ({ id }: Edit) =>
  refused.value && staged.value.get(id) === refused.value.edit ? refused.value.error : undefined;
let added = 0;
/** The ids of edits that are being committed, and of new rows that have been: staging one again would insert it twice. */
const sent = new Set<string>();

addEventListener("beforeunload", (event) => staged.peek().size && event.preventDefault());

/** Return the id of a row's edit. Equal rows of a table without a key differ in their position. */
export const editId = (table: Table, row: Row, position: number) =>
  JSON.stringify([table.sql, table.key.length ? keyOf(table, row) : [row.cells, row.digests, position]]);

export const editsOf = (table: Table) => [...staged.value.values()].filter((edit) => edit.table.sql === table.sql);
export const editOf = (table: Table, row: Row, position: number): Edit => {
  const id = editId(table, row, position);
  const edit = staged.value.get(id);
  return edit ? { ...edit, outdated: !sameRow(edit.seen!, row) } : { id, table, seen: row, values: new Map(), deleted: false };
};
export const newRow = (table: Table, values: Map<string, Cell>): Edit => ({
  id: `new ${added++}`,
  table,
  seen: null,
  values,
  deleted: false,
});

export function unstage(edits: Edit[]) {
  const rest = new Map(staged.value);
  for (const edit of edits) rest.delete(edit.id);
  staged.value = rest;
}

export function stage(edit: Edit) {
  if (sent.has(edit.id)) return toast(t("This row has been sent already. Edit it once it is committed."));
  const isEmpty = edit.seen ? !edit.deleted && !edit.values.size : edit.deleted;
  if (isEmpty) unstage([edit]);
  else staged.value = new Map(staged.value).set(edit.id, edit);
}

/**
 * Move the edits of a table without a key to the positions that their rows have after a sort, a filter or a refresh.
 * `rows` has the loaded rows of the query `view`, by position.
 */
export function followRows(table: Table, view: object, rows: Map<number, Row>) {
  for (const edit of table.key.length ? [] : editsOf(table)) {
    if (!edit.seen || !edit.place || sent.has(edit.id)) continue;
    const there = rows.get(edit.place.position);
    if (there ? sameRow(there, edit.seen) : edit.place.view === view && !rows.has(edit.place.position - 1)) continue;
    const free = [...rows].find(([position, row]) => sameRow(row, edit.seen!) && !staged.value.has(editId(table, row, position)));
    if (!free) continue;
    const moved = { ...edit, id: editId(table, edit.seen, free[0]), place: { view, position: free[0] } };
    staged.value = new Map([...staged.value].map((entry) => (entry[1] === edit ? [moved.id, moved] : entry)));
  }
}

export function setCell(edit: Edit, column: string, value: Cell) {
  const values = new Map(edit.values).set(column, value);
  const index = edit.table.columns.findIndex((each) => each.name === column);
  // What is read from a secret column may be a mask, so equal text does not mean an equal value.
  const isSecret = edit.table.columns[index]?.encrypted || edit.table.columns[index]?.hashed;
  if (edit.seen?.cells[index] === value && edit.seen.digests[index] === null && !isSecret && !edit.outdated)
    values.delete(column);
  stage({ ...edit, values });
}

/** Return an edit's statement. With `masked`, the values of secret columns are left out. */
export function statement({ table, seen, values, deleted }: Edit, masked = false): string {
  const assigned = [...values].map(([columnName, value]) => {
    const column = table.columns.find((each) => each.name === columnName);
    if (!column) throw new Error(t("The table's definition has changed. Discard this edit and make it again."));
    return [
      name(columnName),
      masked && value !== null && (column.hashed || column.encrypted) ? "<secret>" : literal(column, value),
    ];
  });
  if (!seen)
    return `INSERT INTO ${table.sql} (${assigned.map((each) => each[0]).join(", ")}) VALUES (${assigned.map((each) => each[1]).join(", ")})`;
  const target = `WHERE ${rowCondition(table, seen)}${table.key.length ? "" : " LIMIT 1"}`;
  return deleted
    ? `DELETE FROM ${table.sql} ${target}`
    : `UPDATE ${table.sql} SET ${assigned.map((each) => each.join(" = ")).join(", ")} ${target}`;
}

/** Return an edit with the instants that its statement names converted. */
function converted(edit: Edit, convert: Convert): Edit {
  const { columns, key } = edit.table;
  const cell = (column: Column, value: Cell) => (value !== null && isInstant(column) ? convert(value) : value);
  const values = [...edit.values].map(
    ([own, value]) =>
      [
        own,
        cell(
          columns.find((each) => each.name === own)!,
          value,
        ),
      ] as const,
  );
  const cells = edit.seen?.cells.map((value, at) => (!key.length || key.includes(at) ? cell(columns[at], value) : value));
  return { ...edit, values: new Map(values), seen: edit.seen && { ...edit.seen, cells: cells! } };
}

/** Order edits so that a key is freed before it is used again, and a reference is moved before its parent is deleted. */
export function inOrder(edits: Edit[]): Edit[] {
  const movesReference = ({ table, values }: Edit) =>
    table.foreignKeys.some((key) => key.parent === table.name && key.columns.some((each) => values.has(each))) &&
    !table.indexes.some((index) => index.unique && index.columns.some((each) => values.has(each)));
  const deletes = edits.some((edit) => edit.deleted);
  const rank = (edit: Edit) => (edit.deleted ? 1 : !edit.seen ? 3 : deletes && movesReference(edit) ? 0 : 2);
  return [...edits].sort((a, b) => rank(a) - rank(b));
}

/** Lock the row of an edit and return it as it is now. Refuses a row that cannot be told from another one. */
async function lock(session: Session, { table, seen }: Edit): Promise<Row | null> {
  const { rows } = await session.query(
    `SELECT ${selectList(table)} FROM ${table.sql} WHERE ${rowCondition(table, seen!)} LIMIT 100 FOR UPDATE`,
  );
  const interchangeable = !table.key.length && table.wholeRows && !table.columns.some((each) => each.hashed || each.encrypted);
  const found = rows.map((values) => toRow(table, values));
  if (found.length > 1 && !(interchangeable && found.every((row) => sameRow(row, found[0]))))
    throw new Error(
      t("Several rows look the same in the columns that can be compared, so nothing was written. Add a primary key, or use SQL."),
    );
  return found[0] ?? null;
}

/** Commit the edits of a table as one transaction. Returns its id, or the conflicts that prevented it. */
export async function commit(edits: Edit[], cancelled: AbortSignal) {
  refused.value = undefined;
  for (const edit of edits) sent.add(edit.id);
  try {
    return await write(edits, cancelled);
  } finally {
    for (const edit of edits) if (edit.seen || staged.value.has(edit.id)) sent.delete(edit.id);
  }
}

/** Attribute the server's error to an edit. Each statement has one row, so the server's row number says nothing. */
function blamed(edit: Edit, error: Error): Error {
  if (!errno(error) || isLost(error) || errno(error) === INTERRUPTED) return error;
  error.message = error.message.replace(/ at row 1$/, "");
  refused.value = { edit, error };
  return error;
}

function write(edits: Edit[], cancelled: AbortSignal): Promise<{ conflicts: Conflict[]; transaction?: string | null }> {
  return writing(cancelled, async (session) => {
    if (await isOutdated(edits.map((edit) => edit.table)))
      throw new Error(t("The table's definition has changed. Discard this edit and make it again."));
    await session.run("BEGIN");
    const conflicts: Conflict[] = [];
    for (const edit of edits.filter((each) => each.seen)) {
      const current = await lock(session, edit);
      if (!current || !sameRow(current, edit.seen!)) conflicts.push({ edit, current });
    }
    if (conflicts.length) return { conflicts };
    for (const [position, edit] of inOrder(edits).entries()) {
      // An earlier statement may have changed this row, through a trigger, a foreign key or an equal row without a key.
      const isGone = position > 0 && edit.seen && !(await lock(session, edit));
      if (isGone && edit.deleted && edit.table.key.length) continue;
      if (isGone)
        throw new Error(
          t("One of the changes removes or alters the row of another, so nothing was written. Commit them separately."),
        );
      const sql = await inServerZone(session, (convert) => statement(converted(edit, convert)));
      const { results, conditions } = await session
        .run(sql, { logged: shownInZone(statement(edit, true)) })
        .catch((error) => Promise.reject(blamed(edit, error)));
      // Even strict mode cuts trailing blanks with a mere note.
      const cut = conditions.find(
        (each) => each.errno === 1265 && [...edit.values.keys()].some((column) => each.message.includes(`'${column}'`)),
      );
      if (cut) throw blamed(edit, new ApiError(cut.errno, cut.message));
      if (!results[0].matched_rows) throw new Error(t("A row policy forbids one of the changes, so nothing was written."));
      if (results[0].affected_rows > 1) throw new Error(t("The statement matched more than one row, so nothing was written."));
    }
    const { last_commit } = await session.run("COMMIT");
    unstage(edits.filter((edit) => staged.value.get(edit.id) === edit));
    return { conflicts, transaction: last_commit };
  });
}
