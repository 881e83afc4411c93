// Rows as CSV or JSON lines, by the rules of `faunadb export`, so that an import reads them back.
import type { Cell, ResultColumn } from "../lib/api";

export interface Batch {
  columns: ResultColumn[];
  rows: Cell[][];
}

/** Text that a spreadsheet may evaluate, including such text that already has a leading apostrophe. */
const FORMULA = /^'*([\s\0-\x1f\x7f\x85\u200b-\u200f\u202a-\u202e\u2060-\u2069]*[=+\-@＝＋－＠]|[\t\r\n\0])/;
const inert = (text: string) => (FORMULA.test(text) ? `'${text}` : text);

/** NULL is an empty field and the empty string is "", as in PostgreSQL's CSV. Quotes also protect \N and other delimiters. */
const csvField = (value: Cell) =>
  value === null ? "" : /^$|[",;|\t\\\r\n]|^[\s#`]|\s$/.test(value) ? `"${value.replaceAll('"', '""')}"` : value;

/** Return the names with a suffix on repeated ones, because a JSON reader keeps one member of each name. */
function distinct(names: string[]): string[] {
  const taken = new Set(names);
  return names.map((name, index) => {
    if (names.indexOf(name) === index) return name;
    let number = 2;
    while (taken.has(`${name}_${number}`)) number++;
    taken.add(`${name}_${number}`);
    return `${name}_${number}`;
  });
}

function parses(json: string): boolean {
  try {
    return (JSON.parse(json), true);
  } catch {
    return false;
  }
}

export function formatRows(format: string, { columns, rows }: Batch, first: boolean): string {
  const shown = (value: Cell, index: number) => (value !== null && columns[index].binary ? `0x${value}` : value);
  if (format === "csv") {
    const isText = columns.map((column) => !column.numeric && !column.binary && column.type !== "time");
    const cell = (value: Cell, index: number) => (value !== null && isText[index] ? inert(value) : shown(value, index));
    const lines = [...(first ? [columns.map((column) => inert(column.name))] : []), ...rows.map((row) => row.map(cell))];
    // An import would skip a line without any text.
    return lines
      .map((line) => `${line.every((value) => value === null) ? "\\N" : ""}${line.map(csvField).join(",")}\r\n`)
      .join("");
  }
  const names = distinct(columns.map((column) => column.name)).map((name) => JSON.stringify(name));
  const isNumber = (value: Cell, index: number) =>
    columns[index].numeric && /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(value ?? "");
  function member(value: Cell, index: number) {
    const isJson = value !== null && columns[index].type === "json" && parses(value);
    return `${names[index]}:${isJson || isNumber(value, index) ? value!.replace(/[\r\n]+/g, " ") : JSON.stringify(shown(value, index))}`;
  }
  return rows.map((row) => `{${row.map(member).join(",")}}\n`).join("");
}

/** Return the columns that hold bytes as `formatRows` writes them, judging by the start of a file. */
export function bytesColumns(start: string, isWhole: boolean): string[] {
  const text = isWhole ? `${start}\n` : start;
  let rows: [string, unknown][][];
  if (text.startsWith("{")) {
    const lines = text.split("\n").slice(0, -1).filter(parses);
    rows = lines.map((line) => Object.entries(JSON.parse(line) ?? {}));
  } else {
    const lines: string[][] = [[]];
    for (const [, quoted, plain, end] of text.matchAll(/(?:"((?:[^"]|"")*)"|([^",\r\n]*))(,|\r?\n)/gy)) {
      lines.at(-1)!.push(quoted?.replaceAll('""', '"') ?? plain);
      if (end !== ",") lines.push([]);
    }
    rows = lines.slice(1, -1).map((line) => line.map((value, at) => [lines[0][at], value]));
  }
  const isBytes = new Map<string, boolean>();
  for (const [column, value] of rows.flat())
    if (column && value !== null && value !== "" && value !== "\\N")
      isBytes.set(column, isBytes.get(column) !== false && typeof value === "string" && /^0x([0-9a-f]{2})*$/i.test(value));
  return [...isBytes].flatMap(([column, is]) => (is ? column : []));
}
