'use strict';

// Stored forms of JSON and geometry values.  mysql2 parses both with loss (the digits of a number, JSON null, the SRID), so
// read.table also selects the stored form, and write.table sends that form for a value that the program has not changed.

const ofRow = new WeakMap(); // row -> Map of lower-case column name -> original
const ofValue = new WeakMap(); // object or array -> original; this survives a shallow copy of the row
const origins = new WeakMap(); // row of a table without a primary key -> the table's origin

const storedAs = (column) => (column.format === 'geometry' || /blob|binary/.test(column.type) ? 'BINARY' : 'CHAR');
const alias = (at) => `fauna stored ${at}`;

/** Builds the SELECT of whole rows, up to its WHERE.  Each row of the result must go through `remember`. */
function selectRows(table) {
  const keys = table.primaryKey.filter((column) => column.invisible).map((column) => column.quoted);
  const stored = table.parsed.map((column, at) => `CAST(${column.quoted} AS ${storedAs(column)}) AS \`${alias(at)}\``);
  return `SELECT ${['*', ...keys, ...stored].join(', ')} FROM ${table.name}`;
}

/** Moves the stored forms out of a row of `selectRows`, shortens its FLOAT values, and returns the row. */
function remember(table, row) {
  if (table.origin) origins.set(row, table.origin);
  for (const { name } of table.floats) if (typeof row[name] === 'number') row[name] = shortFloat(row[name]);
  if (!table.parsed.length) return row;
  const originals = new Map();
  table.parsed.forEach(({ name, format }, at) => {
    // A key stays JSON text, because different keys may parse to the same value.
    if (format === 'json' && table.primaryKey.includes(table.parsed[at])) row[name] = row[alias(at)];
    const value = row[name];
    const original = { format, stored: row[alias(at)], fingerprint: fingerprint(value) };
    delete row[alias(at)];
    originals.set(name.toLowerCase(), original);
    if (value !== null && typeof value === 'object') ofValue.set(value, original);
  });
  ofRow.set(row, originals);
  return row;
}

/** Rounds a FLOAT to six digits if they denote the same value: 0.1 instead of 0.10000000149011612. */
function shortFloat(value) {
  const short = Number(value.toPrecision(6));
  return Math.fround(short) === value ? short : value;
}

/** Returns the stored form of `value` if it was read, by itself or as this column of `row`, and is unchanged; else undefined. */
function storedForm(row, column, value) {
  const originals = [ofValue.get(value), ofRow.get(row)?.get(column.name.toLowerCase())];
  return originals.find((each) => each && each.format === column.format && each.fingerprint === fingerprint(value))?.stored;
}

/** Serializes a value for comparison.  JSON.stringify alone would confuse Infinity with null and refuse a bigint. */
function fingerprint(value) {
  const isSpecial = (each) => typeof each === 'bigint' || (typeof each === 'number' && !Number.isFinite(each));
  return JSON.stringify(value, (_, each) => (isSpecial(each) ? `\0${each}` : each));
}

const originOf = (row) => origins.get(row);

module.exports = { originOf, remember, selectRows, storedForm };
