// A table's definition, and the queries that read its rows.
import { earlierName } from "../history/commits";
import { byName, type Cell, errno, type Options, query, queryInZone, records, type ResultColumn, send } from "../lib/api";
import { START_LENGTH } from "../lib/bytes";
import { isSystem } from "../lib/catalog";
import { t } from "../lib/i18n";
import { changed } from "../lib/live";
import { asOf, name, pattern, qualified, text, where } from "../lib/sql";
import { exactUtc } from "../lib/time";
import { type Column, comparand, equals, identical, isLong, kindOf, malformed, readExpression, shortestFloat } from "./values";

export interface ForeignKey {
  name: string;
  table: string;
  columns: string[];
  parentDatabase: string;
  parent: string;
  parentColumns: string[];
}
export interface Index {
  name: string;
  table: string;
  unique: boolean;
  type: string;
  columns: string[];
}
export interface Table {
  database: string;
  name: string;
  /** The quoted, qualified name; for a time in the past, the one that it had then. */
  sql: string;
  columns: Column[];
  /** The positions of the columns that identify a row; empty if the table has no usable key. */
  key: number[];
  hasPrimaryKey: boolean;
  isView: boolean;
  /** Whether it is read in the server's time zone: a view may derive dates from instants, which an offset would shift. */
  inServerZone?: boolean;
  /** Whether the account may read every column. */
  wholeRows: boolean;
  indexes: Index[];
  foreignKeys: ForeignKey[];
}

/** A row as it was read. `digests` has "bytes:SHA-256" for each cell of which only the start was read. */
export interface Row {
  cells: Cell[];
  digests: Cell[];
}

export async function loadForeignKeys(database: string, table: string | undefined, signal?: AbortSignal): Promise<ForeignKey[]> {
  const only = table === undefined ? "" : ` AND TABLE_NAME = ${text(table)}`;
  const sql = `SELECT * FROM information_schema.KEY_COLUMN_USAGE
WHERE TABLE_SCHEMA = ${text(database)}${only} AND REFERENCED_TABLE_NAME IS NOT NULL ORDER BY ORDINAL_POSITION`;
  const keys = new Map<string, ForeignKey>();
  for (const each of await records(sql, { signal })) {
    const id = qualified(each.TABLE_NAME, each.CONSTRAINT_NAME);
    const parent = { parentDatabase: each.REFERENCED_TABLE_SCHEMA, parent: each.REFERENCED_TABLE_NAME };
    if (!keys.has(id))
      keys.set(id, { name: each.CONSTRAINT_NAME, table: each.TABLE_NAME, ...parent, columns: [], parentColumns: [] });
    keys.get(id)!.columns.push(each.COLUMN_NAME);
    keys.get(id)!.parentColumns.push(each.REFERENCED_COLUMN_NAME);
  }
  return [...keys.values()].filter((key) => table === undefined || key.table === table);
}

/** Return the indexes of a table or of all tables, primary keys first. */
export async function loadIndexes(database: string, table: string | undefined, signal?: AbortSignal): Promise<Index[]> {
  const only = table === undefined ? "" : ` AND TABLE_NAME = ${text(table)}`;
  const sql = `SELECT * FROM information_schema.STATISTICS WHERE TABLE_SCHEMA = ${text(database)}${only} ORDER BY SEQ_IN_INDEX`;
  const indexes = new Map<string, Index>();
  for (const each of await records(sql, { signal })) {
    const id = qualified(each.TABLE_NAME, each.INDEX_NAME);
    if (!indexes.has(id))
      indexes.set(id, {
        name: each.INDEX_NAME,
        table: each.TABLE_NAME,
        unique: each.NON_UNIQUE === "0",
        type: each.INDEX_TYPE,
        columns: [],
      });
    indexes.get(id)!.columns.push(each.COLUMN_NAME);
  }
  return [...indexes.values()]
    .filter((index) => table === undefined || index.table === table)
    .sort((a, b) => Number(b.name === "PRIMARY") - Number(a.name === "PRIMARY"));
}

/** Mark the columns of which the account sees only a mask. */
async function markMasked(from: string, columns: Column[], signal?: AbortSignal) {
  if (!columns.length) return;
  const sql = `SELECT ${columns.map((each) => `LENGTH(${name(each.name)})`).join(", ")} FROM ${from} LIMIT 0`;
  if ((await send(sql, { signal, logged: null })).error?.errno !== 1143) return;
  if (columns.length === 1) columns[0].masked = true;
  else for (const column of columns) await markMasked(from, [column], signal);
}

export async function loadTable(database: string, table: string, signal?: AbortSignal): Promise<Table> {
  const sql = qualified(database, table);
  const about = `WHERE TABLE_SCHEMA = ${text(database)} AND TABLE_NAME = ${text(table)}`;
  // information_schema may compare names without regard to case, while tables can differ in case alone.
  const own = async (statement: string) => (await records(statement, { signal })).filter((each) => each.TABLE_NAME === table);
  const [described, indexes, types, foreignKeys, denied] = await Promise.all([
    query(`SHOW FULL COLUMNS FROM ${sql}`, { signal }),
    loadIndexes(database, table, signal),
    own(`SELECT TABLE_NAME, TABLE_TYPE FROM information_schema.TABLES ${about}`),
    loadForeignKeys(database, table, signal),
    query(`SELECT * FROM ${sql} LIMIT 0`, { signal, logged: null }).then(
      () => false,
      (error) => error as Error,
    ),
  ]);
  const defaultAt = described.columns!.findIndex((each) => each.name === "Default");
  for (const row of described.rows) if (row[defaultAt] === "") row[defaultAt] = "''";
  const inServerZone = !isSystem(database) && (types[0]?.TABLE_TYPE.includes("VIEW") ?? false);
  const columns: Column[] = byName(described)
    .filter((each) => !denied || each.Privileges.includes("select"))
    .map((each) => ({
      name: each.Field,
      type: each.Type,
      kind: kindOf(each.Type),
      nullable: each.Null === "YES",
      default: each.Default || null,
      extra: each.Extra,
      generated: /(VIRTUAL|STORED|PERSISTENT) GENERATED/i.test(each.Extra),
      hashed: /\bHASHED\b/.test(each.Extra),
      encrypted: /\bENCRYPTED\b/.test(each.Extra),
      comment: each.Comment,
      inServerZone,
    }));
  if (!columns.length) throw denied;
  // A view does not tell which of its columns are secret.
  const mayBeSecret = columns.filter((each) => each.hashed || each.encrypted || inServerZone);
  await markMasked(
    sql,
    mayBeSecret.filter((each) => isLong(each) || readExpression(each) !== name(each.name)),
    signal,
  );

  const positions = (index: Index) => index.columns.map((each) => columns.findIndex((column) => column.name === each));
  const identifying = indexes.find((index) => index.unique && positions(index).every((at) => at >= 0 && !columns[at].nullable));
  const isView = isSystem(database) || inServerZone;
  const key = identifying ? positions(identifying) : [];
  return {
    database,
    name: table,
    sql,
    columns,
    key,
    hasPrimaryKey: identifying?.name === "PRIMARY",
    isView,
    inServerZone,
    wholeRows: !denied,
    indexes,
    foreignKeys,
  };
}

/** Tell whether a table's columns differ from one of these definitions of it. If so, the screens load it again. */
export async function isOutdated(known: Table[]): Promise<boolean> {
  const shape = (table: Table) => JSON.stringify([table.key, table.columns.map((each) => [each.name, each.type, each.extra])]);
  const now = shape(await loadTable(known[0].database, known[0].name));
  const differs = known.some((table) => shape(table) !== now);
  if (differs) changed(true);
  return differs;
}

/** Return a column that is known only from a result. */
function resultColumn({ name, type, binary }: ResultColumn): Column {
  const kind = binary && type !== "bit" ? "bytes" : kindOf(type);
  return {
    name,
    type,
    kind,
    nullable: true,
    default: null,
    extra: "",
    generated: false,
    hashed: false,
    encrypted: false,
    comment: "",
  };
}

/**
 * Return the table with the columns that it had at a time. `now` is undefined if the table has been dropped.
 * A column that is unchanged since then is the same object as in `now`.
 */
export async function tableAt(
  database: string,
  table: string,
  now: Table | undefined,
  at: number,
  signal?: AbortSignal,
): Promise<Table> {
  if (now && !now.wholeRows) return now;
  let sql = qualified(database, table);
  const shape = async (time?: number, list = "*") =>
    (
      await queryInZone(`SELECT ${list} FROM ${time === undefined ? now!.sql : sql}${asOf(time)} LIMIT 0`, {
        signal,
        logged: null,
      })
    ).columns!;
  async function underEarlierName(error: unknown) {
    const isRenamable = now && !now.isView && (errno(error) === 1146 || errno(error) === 1049);
    const earlier = isRenamable && (await earlierName(database, table, at, signal).catch(() => undefined));
    if (!earlier) throw error;
    sql = qualified(earlier.database, earlier.table!);
    return shape(at);
  }
  const [then, current] = await Promise.all([shape(at).catch(underEarlierName), now ? shape() : []]);
  const unchanged = (column: ResultColumn) => current.some((each) => each.name === column.name && each.type === column.type);
  const columns = then.map(
    (column) =>
      (unchanged(column) && now?.columns.find((each) => each.name === column.name)) || {
        ...resultColumn(column),
        inServerZone: now?.inServerZone,
      },
  );
  for (const [position, column] of now?.columns.entries() ?? []) {
    if (!/INVISIBLE/i.test(column.extra) || then.some((each) => each.name === column.name)) continue;
    const existed = await shape(at, name(column.name)).catch((error) => (errno(error) === 1054 ? false : Promise.reject(error)));
    if (existed) columns.splice(position, 0, column);
  }
  if (now?.sql === sql && columns.length === now.columns.length && columns.every((each, index) => each === now.columns[index]))
    return now;
  const key = (now?.key ?? []).map((position) => columns.findIndex((each) => each.name === now!.columns[position].name));
  const dropped = {
    database,
    name: table,
    hasPrimaryKey: false,
    isView: false,
    wholeRows: true,
    indexes: [],
    foreignKeys: [],
  };
  return { ...dropped, ...now, sql, columns, key: key.includes(-1) ? [] : key };
}

const isCut = (table: Table, index: number) =>
  isLong(table.columns[index]) && !table.columns[index].masked && !table.key.includes(index);
export const digestExpression = (column: Column) => `CONCAT(LENGTH(${name(column.name)}), ':', SHA2(${name(column.name)}, 256))`;

export function selectList(table: Table): string {
  const values = table.columns.map((column, index) =>
    isCut(table, index) ? `LEFT(${name(column.name)}, ${START_LENGTH})` : readExpression(column),
  );
  const digests = table.columns
    .filter((_, index) => isCut(table, index))
    .map((column) => `IF(CHAR_LENGTH(${name(column.name)}) > ${START_LENGTH}, ${digestExpression(column)}, NULL)`);
  return [...values, ...digests].join(", ");
}

/** Convert a result row of `selectList`. */
export function toRow(table: Table, values: Cell[]): Row {
  let next = table.columns.length;
  const isSingle = (value: string) => Math.fround(Number(value)) === Number(value); // the type may have changed meanwhile
  return {
    cells: table.columns.map((column, index) =>
      column.kind === "float" && values[index] !== null && isSingle(values[index]) ? shortestFloat(values[index]) : values[index],
    ),
    digests: table.columns.map((_, index) => (isCut(table, index) ? values[next++] : null)),
  };
}

export const fullBytes = (row: Row, index: number) => (row.digests[index] === null ? undefined : parseInt(row.digests[index]));
export const sameRow = (a: Row, b: Row) =>
  a.cells.every((cell, index) => cell === b.cells[index] && a.digests[index] === b.digests[index]);
export const keyOf = (table: Table, row: Row) => table.key.map((index) => row.cells[index]!);
export const valuesOf = (table: Table, row: Row) =>
  new Map(table.columns.map((column, index) => [column.name, row.cells[index]]));
export const binaryColumns = (table: Table) =>
  new Set(table.columns.filter((each) => each.kind === "bytes").map((each) => each.name));
export const keyCondition = (table: Table, key: string[]) =>
  table.key.map((index, part) => equals(table.columns[index], key[part])).join(" AND ");

/** Return the condition that finds a row: by its key, or else by the exact value of every column that can be compared. */
export function rowCondition(table: Table, row: Row): string {
  if (table.key.length) return keyCondition(table, keyOf(table, row));
  const conditions = table.columns.flatMap((column, index) => {
    if (column.hashed || column.encrypted || column.generated) return [];
    return row.digests[index] === null
      ? identical(column, row.cells[index])
      : `${digestExpression(column)} = ${text(row.digests[index])}`;
  });
  return conditions.join(" AND ") || "TRUE";
}

/** Return the table at a time, for a FROM clause. */
export const source = (table: Table, at: number | undefined) =>
  at !== undefined && table.inServerZone
    ? `${table.sql} FOR SYSTEM_TIME AS OF CONVERT_TZ('${exactUtc(at)}', '+00:00', @@time_zone)`
    : table.sql + asOf(at);

export async function readRows(
  table: Table,
  at: number | undefined,
  clauses: string,
  signal?: AbortSignal,
  warned?: Options["warned"],
): Promise<Row[]> {
  const { rows } = await queryInZone(
    `SELECT ${selectList(table)} FROM ${source(table, at)}${clauses}`,
    { signal, warned },
    table.inServerZone,
  );
  return rows.map((values) => toRow(table, values));
}

/** Return the rows with the given keys. In the past, today's key may not have been unique. */
export async function readByKeys(table: Table, at: number | undefined, keys: string[][], signal?: AbortSignal) {
  const first = table.columns[table.key[0]];
  const condition =
    table.key.length === 1
      ? `${name(first.name)} IN (${keys.map((key) => comparand(first, key[0])).join(", ")})`
      : keys.map((key) => `(${keyCondition(table, key)})`).join(" OR ");
  return keys.length ? readRows(table, at, ` WHERE ${condition}`, signal) : [];
}

/** Index rows by the JSON of their key. */
export const byKey = (table: Table, rows: Row[]) => new Map(rows.map((row) => [JSON.stringify(keyOf(table, row)), row]));

/** Read the whole of a long value, provided that it is still the one that `row` saw. */
export async function readWhole(table: Table, at: number | undefined, row: Row, index: number): Promise<Cell | undefined> {
  const column = table.columns[index];
  const conditions = [rowCondition(table, row), `${digestExpression(column)} = ${text(row.digests[index]!)}`];
  const sql = `SELECT ${name(column.name)} FROM ${source(table, at)}${where(conditions)} LIMIT 1`;
  return (await queryInZone(sql, {}, table.inServerZone)).rows[0]?.[0];
}

export const OPERATORS = ["=", "≠", "<", "≤", ">", "≥", "contains", "starts with", "is NULL", "is not NULL"] as const;
export type Filter = [column: string, operator: (typeof OPERATORS)[number], value: string];

export const isFilter = (item: unknown) =>
  Array.isArray(item) &&
  item.length === 3 &&
  item.every((part) => typeof part === "string") &&
  OPERATORS.includes(item[1] as "=");

/** Return why a filter would not match the values as the grid shows them. */
export function unsuitable(column: Column, operator: Filter[1], value: string): string | undefined {
  if (operator.length === 1 || column.kind === "bytes") return malformed(column, value);
  return column.kind === "float" && !operator.endsWith("NULL") ? t("Compare a FLOAT with =, < or >.") : undefined;
}

/** Return why a filter cannot apply to a table, as happens when its column has been renamed or given another type. */
export function inapplicable(table: Table, [columnName, operator, value]: Filter): string | undefined {
  const column = table.columns.find((each) => each.name === columnName);
  if (!column) return t("The table has no such column.");
  return operator.endsWith("NULL") ? undefined : unsuitable(column, operator, value);
}

export function filterCondition(table: Table, [columnName, operator, value]: Filter): string {
  const quoted = name(columnName);
  if (operator === "is NULL" || operator === "is not NULL") return `${quoted} ${operator.toUpperCase()}`;
  const column = table.columns.find((each) => each.name === columnName);
  const wrong = column && unsuitable(column, operator, value);
  if (wrong) throw new Error(`${columnName}: ${wrong}`);
  if (column?.kind === "bytes" && operator.length > 1)
    return `LOCATE(${comparand(column, value)}, CAST(${quoted} AS BINARY)) ${operator === "contains" ? "> 0" : "= 1"}`;
  const subject = column ? readExpression(column) : quoted;
  if (operator === "contains" || operator === "starts with")
    return `${subject} LIKE ${pattern(operator === "contains" ? "%" : "", value, "%")}`;
  // A date stands for its whole day.
  if (column && /^(datetime|timestamp)/.test(column.type) && /^[1-9]\d{3}-\d+-\d+$/.test(value)) {
    const [first, last] = [text(value), text(`${value} 23:59:59.999999`)];
    if (operator === "=" || operator === "≠") return `${quoted} ${operator === "≠" ? "NOT " : ""}BETWEEN ${first} AND ${last}`;
    if (operator === "≤" || operator === ">") return `${quoted} ${operator === "≤" ? "<=" : ">"} ${last}`;
  }
  const sign = { "≠": "<>", "≤": "<=", "≥": ">=" }[operator as string] ?? operator;
  return `${quoted} ${sign} ${column ? comparand(column, value) : text(value)}`;
}

export type Sort = { column: string; descending: boolean } | undefined;

/** Return an expression whose order separates values that the collation, or a sort's length limit, treats as equal. */
export function tieBreaker(column: Column): string {
  if (column.kind === "bytes" || isLong(column)) return digestExpression(column);
  return column.kind === "text" ? `CAST(${name(column.name)} AS BINARY)` : name(column.name);
}

/** Return an ORDER BY that ends with the key, or with all columns if there is none, so that pages neither repeat nor skip rows. */
export function orderBy(table: Table, sort: Sort): string {
  const key = table.key.map((index) => table.columns[index].name);
  const names = sort ? [sort.column, ...key.filter((each) => each !== sort.column)] : key;
  const ties = sort && !key.length ? table.columns.filter((each) => !each.hashed && !each.encrypted && !each.masked) : [];
  const terms = [...new Set([...names.map((each) => name(each)), ...ties.map(tieBreaker)])];
  return terms.length ? ` ORDER BY ${terms.map((each) => each + (sort?.descending ? " DESC" : "")).join(", ")}` : "";
}
