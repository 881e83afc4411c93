// Columns, and the exact conversions between their values, the text in the grid and SQL.
import type { Cell } from "../lib/api";
import { t } from "../lib/i18n";
import { name, text } from "../lib/sql";

export type Kind = "integer" | "decimal" | "float" | "double" | "bit" | "bytes" | "time" | "text";

export interface Column {
  name: string;
  /** The full type, such as decimal(10,2). */
  type: string;
  kind: Kind;
  nullable: boolean;
  default: Cell;
  /** EXTRA of information_schema.COLUMNS. */
  extra: string;
  generated: boolean;
  hashed: boolean;
  encrypted: boolean;
  /** Whether the account sees only a mask, which no expression may use. */
  masked?: boolean;
  comment: string;
  /** See `Table.inServerZone`. */
  inServerZone?: boolean;
}

export function kindOf(type: string): Kind {
  const base = /^\w*/.exec(type)![0].toLowerCase();
  if (/^(tiny|small|medium|big)?int$/.test(base)) return "integer";
  if (base === "decimal" || base === "float" || base === "double" || base === "bit") return base;
  if (/binary|blob|geom|point|linestring|polygon|vector/.test(base)) return "bytes";
  return /^(date|time|year)/.test(base) ? "time" : "text";
}

export const isNumeric = ({ kind }: Column) => kind !== "bytes" && kind !== "time" && kind !== "text";
export const isInstant = (column: Column) => column.type.startsWith("timestamp");
export const isLong = (column: Column) => /^(medium|long)?(text|blob)|^json/.test(column.type) && !column.hashed;

/** Return the members of an ENUM or SET type. */
export function members(type: string): string[] {
  const escapes: Record<string, string> = { n: "\n", r: "\r", "0": "\0" };
  const unquote = (body: string) => body.replace(/''|\\(.)/gs, (_, escaped) => (escaped ? (escapes[escaped] ?? escaped) : "'"));
  return /^(enum|set)\(/.test(type) ? [...type.matchAll(/'((?:[^'\\]|''|\\.)*)'/gs)].map((found) => unquote(found[1])) : [];
}

/** Return the expression that reads a column without loss: MySQL prints only six digits of a FLOAT. */
export function readExpression(column: Column): string {
  if (column.masked) return name(column.name);
  if (column.kind === "float") return `CAST(${name(column.name)} AS DOUBLE)`;
  return column.kind === "bit" ? `CAST(${name(column.name)} AS UNSIGNED)` : name(column.name);
}

/** Return the shortest decimal that denotes the same single-precision number as the double in `exact`. */
export function shortestFloat(exact: string): string {
  const value = Math.fround(Number(exact));
  for (let digits = 1; digits <= 9; digits++) {
    const candidate = Number(value.toPrecision(digits));
    // The server refuses a number above the largest float, even one that would round to it.
    if (Math.fround(candidate) === value && Math.abs(candidate) <= 3.4028234663852886e38) return String(candidate);
  }
  return exact;
}

const INTEGER = /^[+-]?\d+$/;
const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)$/;
const REAL = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
const HEX = /^([0-9a-f]{2})*$/i;
const FORMS: Partial<Record<Kind, RegExp>> = {
  integer: INTEGER,
  bit: /^\d+$/,
  decimal: DECIMAL,
  float: REAL,
  double: REAL,
  bytes: HEX,
};

const MOMENT = /^\d{4}-(0?\d|1[0-2])-([0-2]?\d|3[01])([ T]([01]?\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)?)?$/;

/** Return the unambiguous form of a temporal type, and an example. MySQL reads 1230 as 00:12:30, and a bad date as zero. */
function temporalForm(type: string): [RegExp, string] {
  if (type === "year(2)") return [/^(\d\d){1,2}$/, "2026"];
  if (type.startsWith("year")) return [/^\d{4}$/, "2026"];
  if (/^time\b/.test(type)) return [/^-?\d{1,3}:[0-5]\d(:[0-5]\d(\.\d+)?)?$/, "14:30:00"];
  return [MOMENT, type === "date" ? "2026-01-31" : "2026-01-31 14:30:00"];
}

/** Return what is wrong with the form of `value` for a column, so that the server never converts it silently. */
export function malformed(column: Column, value: string): string | undefined {
  if (column.kind === "time") {
    const [form, example] = temporalForm(column.type);
    return form.test(value) ? undefined : t("Enter a value such as {example}.", { example });
  }
  if (FORMS[column.kind]?.test(value) !== false) return undefined;
  if (column.kind === "bytes") return t("Enter pairs of hexadecimal digits.");
  return column.kind === "integer" || column.kind === "bit" ? t("Enter a whole number.") : t("Enter a number, such as 12.5.");
}

/** Return the place of the last nonzero digit after the point of a number or time; 0 or less if there is none. */
function fractionDigits(value: string): number {
  const [mantissa, exponent = "0"] = value.split(/e/i);
  const [whole, fraction = ""] = mantissa.split(".");
  return Number(mantissa) === 0 ? 0 : (whole + fraction).replace(/0+$/, "").length - whole.length - Number(exponent);
}

/** Return why a column cannot store `value` exactly. MySQL rounds extra digits even in strict mode. */
export function unstorable(column: Column, value: Cell): string | undefined {
  if (value === null) return column.nullable ? undefined : t("This column cannot be NULL.");
  const hasScale = column.kind === "decimal" || /^(datetime|time)/.test(column.type) || /^(float|double)\(/.test(column.type);
  const scale = Number(/(\d+)\)/.exec(column.type)?.[1] ?? 0);
  if (hasScale && fractionDigits(value) > scale) return t("This column keeps {n} digits after the point.", { n: scale });
  if (column.type === "date" && /[ T]\d/.test(value)) return t("This column keeps a date without a time.");
  if ((column.kind === "float" || column.kind === "double") && /^[^e]*[1-9]/i.test(value)) {
    const stored = column.kind === "float" ? Math.fround(Number(value)) : Number(value);
    if (stored === 0) return t("This number is too small for the column.");
    const nearest = column.kind === "float" ? shortestFloat(value) : String(stored);
    const digits = (number: string) => number.replace(/e.*|\D/gi, "").replace(/^0+|0+$/g, "");
    if (Number.isFinite(stored) && ![nearest, String(stored)].some((each) => digits(each) === digits(value)))
      return t("The nearest value that this column can store is {value}.", { value: nearest });
  }
  // MySQL reads a number that is not a member as a bit mask.
  if (column.type.startsWith("set(") && INTEGER.test(value.trim()) && !members(column.type).includes(value))
    return t("Enter a value such as {example}.", { example: members(column.type).slice(0, 2).join(",") });
  return malformed(column, value);
}

/** Remove what people type around a number or bytes. Text is never changed. */
export function tidy(column: Column, typed: string): string {
  if (column.kind === "bytes") return typed.replace(/\s/g, "").replace(/^0x/i, "").toLowerCase();
  return column.kind === "text" ? typed : typed.trim();
}

export function literal(column: Column, value: Cell): string {
  if (value === null) return "NULL";
  const wrong = malformed(column, value);
  if (wrong) throw new Error(`${column.name}: ${wrong}`);
  if (column.kind === "bytes") return `X'${value}'`;
  // Without an exponent the literal is a DECIMAL, which has at most 38 digits after the point.
  if ((column.kind === "double" || column.kind === "float") && value.length > 30 && DECIMAL.test(value)) return `${value}e0`;
  return isNumeric(column) ? value : text(value);
}

/** Return a literal for comparisons, in which a FLOAT column takes part as a double. */
export function comparand(column: Column, value: string): string {
  const written = literal(column, value);
  if (column.kind !== "float") return written;
  const exact = Math.fround(Number(value));
  return Number.isFinite(exact) ? exact.toExponential() : written;
}

/** Return a condition that holds for `value` under the column's collation, which is how a unique key compares. */
export const equals = (column: Column, value: Cell) =>
  `${name(column.name)} ${value === null ? "IS NULL" : `= ${comparand(column, value)}`}`;

/** Return a condition that holds only for exactly `value`: case, accents and trailing blanks count. */
export function identical(column: Column, value: Cell): string {
  if (value === null || column.kind !== "text") return equals(column, value);
  return `CAST(CONVERT(${name(column.name)} USING utf8mb4) AS BINARY) = CAST(${text(value)} AS BINARY)`;
}

/**
 * Apply an edit made in a <textarea> to the original text. A textarea turns every line ending into \n, so the unchanged
 * start and end are taken from the original, replaced lines keep their endings, and new lines follow its convention.
 */
export function keepLineEndings(original: string, edited: string): string {
  if (!original.includes("\r")) return edited;
  const units = original.match(/\r\n|[^]/g)!;
  const shown = units.map((unit) => (unit[0] === "\r" ? "\n" : unit));
  const shorter = Math.min(shown.length, edited.length);
  let [start, end] = [0, 0];
  while (start < shorter && shown[start] === edited[start]) start++;
  while (end < shorter - start && shown[shown.length - 1 - end] === edited[edited.length - 1 - end]) end++;
  const replaced = units
    .slice(start, units.length - end)
    .filter((unit) => /[\r\n]/.test(unit))
    .reverse();
  const usual = /\r\n|\r|\n/.exec(original)![0];
  const middle = edited.slice(start, edited.length - end).replaceAll("\n", () => replaced.pop() ?? usual);
  return units.slice(0, start).join("") + middle + units.slice(units.length - end).join("");
}
