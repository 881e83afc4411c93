// A column's definition in SHOW CREATE TABLE. MODIFY COLUMN must repeat it, or the column loses its other attributes.
import { name } from "../lib/sql";

const TYPE = /^\w+(\((?:'(?:[^'\\]|''|\\.)*'|[^)'])*\))?( unsigned)?( zerofill)?/i;

/** Return a column's definition with another type, or undefined if `created` does not have the column. */
export function withType(created: string, column: string, type: string): string | undefined {
  const start = `\n  ${name(column)} `;
  const at = created.indexOf(start);
  if (at < 0) return undefined;
  const attributes = created
    .slice(at + start.length)
    .split("\n")[0]
    .replace(/,$/, "")
    .replace(TYPE, "");
  const keepsCollation = /^\s*(\w*char|\w*text|enum|set)\b/i.test(type) && !/\b(CHARACTER SET|CHARSET|COLLATE)\b/i.test(type);
  return `${name(column)} ${type}${keepsCollation ? attributes : attributes.replace(/^( CHARACTER SET \w+)?( COLLATE \w+)?/, "")}`;
}
