// SQL text. Every name and value in a statement of the console passes through these functions.
import { toHex } from "./bytes";
import { exactTime } from "./time";

export const name = (identifier: string) => `\`${identifier.replaceAll("`", "``")}\``;
export const qualified = (database: string, table: string) => `${name(database)}.${name(table)}`;

/** Return a string literal that means the same with and without NO_BACKSLASH_ESCAPES. */
export function text(value: string): string {
  return /[\\\0\r]/.test(value) ? `_utf8mb4 X'${toHex(new TextEncoder().encode(value))}'` : `'${value.replaceAll("'", "''")}'`;
}

/** Return a quoted string for places that take no expression. It needs backslash escapes, which `writing` turns on. */
export const quoted = (value: string) => `'${value.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;

/** Return a LIKE pattern with its ESCAPE clause that matches `value` literally, between `before` and `after`. */
export const pattern = (before: string, value: string, after: string) =>
  `${text(before + value.replace(/[%_!]/g, "!$&") + after)}${/[%_!\\]/.test(value) ? " ESCAPE '!'" : ""}`;

export const asOf = (us: number | undefined) => (us === undefined ? "" : ` FOR SYSTEM_TIME AS OF '${exactTime(us)}'`);
export const where = (conditions: string[]) => (conditions.length ? ` WHERE ${conditions.join(" AND ")}` : "");
export const shellWord = (word: string) => (/^[\w./:@%+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);
