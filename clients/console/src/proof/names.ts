// The table and column names of a proved row change. They follow from two other proved changes: the table's row in the
// catalog gives the names and types, and the engine's CREATE TABLE gives the order of the values.
import { t } from "../lib/i18n";
import { type Json, writeJson } from "../lib/json";
import { type Change, ProofError } from "./encoding";

export interface Names {
  database: string;
  name: string;
  columns: { name: string; type: string }[];
}
interface CatalogColumn {
  name: string;
  number: number;
  generated?: string;
  stored?: boolean;
  secret?: string;
  declared?: string;
  type: { kind: string; length?: number; scale?: number; unsigned?: boolean; zerofill?: boolean; members?: string[] };
}

/** The type of a column that DROP COLUMN has left in the stored rows. */
export const DROPPED = "dropped";
const ESCAPES: Record<string, string> = { "'": "''", "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\0": "\\0", "\x1a": "\\Z" };
const INT_WIDTHS: Record<string, number[]> = {
  tinyint: [4, 3],
  smallint: [6, 5],
  mediumint: [9, 8],
  int: [11, 10],
  bigint: [20, 20],
};

/** Return a column's type as SHOW COLUMNS prints it. */
function typeText({
  secret,
  declared,
  type: { kind, length = 0, scale = 0, unsigned, zerofill, members = [] },
}: CatalogColumn): string {
  const name = kind.toLowerCase();
  if (secret || declared) return secret ? secret.split(" ")[0].toLowerCase() : declared!;
  if (name === "json" || name === "year") return name === "json" ? "longtext" : "year(4)";
  if (name === "enum" || name === "set")
    return `${name}(${members.map((each) => `'${each.replace(/['\\\n\r\0\x1a]/g, (found) => ESCAPES[found])}'`)})`;
  if (name.includes("time")) return scale ? `${name}(${scale})` : name;
  if (/^(date|null)$|text$|blob$|geometry/.test(name)) return name;
  let width = `(${length || (INT_WIDTHS[name]?.[unsigned ? 1 : 0] ?? Number(name === "bit"))})`;
  if (name === "decimal" || name === "float" || name === "double")
    width = name === "decimal" || scale < 31 ? `(${length},${scale})` : "";
  return `${name}${width}${unsigned ? " unsigned" : ""}${zerofill ? " zerofill" : ""}`;
}

const sorted = (value: unknown) =>
  JSON.stringify(value, (_, each) => (each?.constructor === Object ? Object.fromEntries(Object.entries(each).sort()) : each));

/** Derive the names, and require that the proof claims the same ones. */
export function provedNames(claimed: Json, change: Change, definition: Change, creation: Change): Names {
  const mismatch = new ProofError(t("The table and column names do not match the proved definition."));
  const [kind, database, name, json] = definition.after ?? [];
  if (
    definition.table !== "catalog_entries" ||
    kind !== "table" ||
    !creation.statement?.startsWith(`CREATE TABLE ${change.table} (`)
  )
    throw mismatch;
  const table: { id: number; columns: CatalogColumn[]; dropped_columns?: { number: number }[] } = JSON.parse(String(json));
  const stored = new Map(
    table.columns
      .filter((column) => !column.generated || column.stored)
      .map((column) => ({ number: column.number, name: column.name, type: typeText(column) }))
      .concat((table.dropped_columns ?? []).map(({ number }) => ({ number, name: `c${number}`, type: DROPPED })))
      .sort((a, b) => a.number - b.number)
      .map(({ number, name, type }) => [`c${number}`, { name, type }]),
  );
  const created = creation.statement
    .replace(/'[^']*'|"[^"]*"/g, "")
    .matchAll(/[( ](_rowid|c\d+) (?:INTEGER|REAL|TEXT|BLOB|ANY)\b/g);
  // A column that was added later comes last, wherever it is declared.
  const order = new Set([...Array.from(created, (found) => found[1]), ...stored.keys()]);
  const columns = [...order].flatMap((each) => (each === "_rowid" ? { name: each, type: "bigint" } : (stored.get(each) ?? [])));
  const names = { database: String(database), name: String(name), columns };
  const fits = [change.before, change.after].every((row) => !row || row.length === columns.length);
  if (`t${table.id}` !== change.table || !fits || sorted(JSON.parse(writeJson(claimed))) !== sorted(names)) throw mismatch;
  return names;
}
