// Row changes as fauna.changes encodes them: JSON with bytes in base64 and TIMESTAMP values in UTC.
import type { Table } from "../data/table";
import { type Column, shortestFloat } from "../data/values";
import { records } from "../lib/api";
import { fromBase64, toHex } from "../lib/bytes";
import { t } from "../lib/i18n";
import { parseRow } from "../lib/json";
import { text, where } from "../lib/sql";
import { exactTime, exactUtc, parseUtc } from "../lib/time";

function asInGrid(column: Column | undefined, value: string): string {
  if (column?.kind === "bytes") return toHex(fromBase64(value));
  if (column?.kind === "float") return shortestFloat(value);
  if (column?.type.startsWith("year")) return value.padStart(4, "0");
  const instant = column?.type.startsWith("timestamp") ? parseUtc(value) : NaN;
  return Number.isNaN(instant) ? value : exactTime(instant).slice(0, value.length);
}

/** Return the parts of a change's key as the grid shows them; none if `json` is not a key. */
export function keyFromChange(table: Table, json: string): string[] {
  try {
    const values = parseRow(json)!;
    if (!table.hasPrimaryKey) return [...values.values()] as string[];
    const inOrder = [...values.values()];
    return table.key.map((index, part) =>
      asInGrid(table.columns[index], values.get(table.columns[index].name) ?? inOrder[part]!),
    );
  } catch {
    return [];
  }
}

/** Return one spelling for a value that the grid and the change stream pad differently. */
function canonical(column: Column | undefined, value: string): string {
  if (column?.kind === "double" || column?.kind === "float" || column?.type.startsWith("year")) return String(Number(value));
  return column?.kind === "integer" || column?.kind === "decimal" ? value.replace(/^0+(?=\d)/, "") : value;
}

/** Find the position of the change that a commit made to a row. */
export async function findChange(table: Table, key: string[], us: number, signal: AbortSignal) {
  const plain = key.filter(
    (value, part) => /^[\w -]+$/.test(value) && ["integer", "text", undefined].includes(table.columns[table.key[part]]?.kind),
  );
  const conditions = [
    `time = '${exactUtc(us)}'`,
    `\`database\` = ${text(table.database)}`,
    `\`table\` IN (${text(table.name)}, ${text(`${table.name}~importing`)})`,
    ...plain.map((value) => `\`key\` REGEXP '[:"]0*${value.replace(/^0+(?=\d)/, "")}[",}]'`),
  ];
  const found = await records(`SELECT position, \`key\` FROM fauna.changes${where(conditions)} LIMIT 100000`, { signal });
  const unpadded = (parts: string[]) =>
    JSON.stringify(parts.map((value, part) => canonical(table.columns[table.key[part]], value)));
  const match = found.findLast((each) => each.key && unpadded(keyFromChange(table, each.key)) === unpadded(key));
  if (!match) throw new Error(t("The change was not found under the table's current name. Prove it from the History screen."));
  return { position: match.position };
}
