'use strict';

const { batches } = require('./batches.js');
const { jsonParser } = require('./json_columns.js');
const { isPlain, unwrapped } = require('./parameters.js');
const { explained, run, toPrepare } = require('./statement.js');
const { remember, selectRows } = require('./stored_values.js');
const { describe } = require('./table.js');
const { forColumn, isInteger, keyCondition, keyMark, keyParams } = require('./values.js');

const NONE = Symbol('no key');
const ROWS_AHEAD = 100;

/** Returns the rows with these primary keys, in the order of the keys.  Keys without a row are skipped. */
async function readKeys(connection, name, keys) {
  if (!Array.isArray(keys)) throw new TypeError('read.table(name, keys) takes an array of keys');
  const table = await describe(connection, name);
  if (!table.primaryKey.length) throw new TypeError(`${table.name} has no primary key to read by`);
  const wanted = keys.map((key, at) => keyOf(table, key, at));
  const found = [];
  for (const batch of batches(wanted, table.primaryKey.length)) found.push(...(await readBatch(connection, table, batch)));
  return found;
}

/** Converts a key to an array.  It may be a value, an array of values in the key's order, or an object such as the row itself. */
function keyOf({ primaryKey }, key, at) {
  const values = isPlain(key) ? primaryKey.map((column) => named(key, column.name)) : Array.isArray(key) ? key : [key];
  if (values.length !== primaryKey.length || values.includes(undefined)) {
    throw new TypeError(`keys[${at}] must have a value for each of: ${primaryKey.map((column) => column.name).join(', ')}`);
  }
  return values.map((value, part) => (isInteger(primaryKey[part]) ? asInteger(unwrapped(value)) : forColumn(primaryKey[part], value)));
}

const named = (row, name) => row[name] ?? row[Object.keys(row).find((each) => each.toLowerCase() === name.toLowerCase())];

async function readBatch(connection, table, keys) {
  const { primaryKey } = table;
  const possible = keys.filter((key) => !key.includes(NONE));
  const { found: exact } = await readExact(connection, table, possible);
  const found = [];
  for (const [at, key] of possible.entries()) {
    const row = exact[at] ?? (primaryKey.every(isInteger) ? undefined : await readOne(connection, table, key));
    if (row) found.push(row);
  }
  return found;
}

/** Builds the condition for several primary keys, whose parameters are their `keyParams`. */
function keysCondition({ primaryKey }, keys) {
  if (primaryKey.length > 1 && primaryKey.some((column) => column.recoded)) {
    // MariaDB does not convert the strings in a list of rows to the columns' character sets, and so misses rows.
    return `(${keys.map((key) => keyCondition({ primaryKey }, key)).join(' OR ')})`;
  }
  const names = primaryKey.map((column) => column.quoted).join(', ');
  const marks = (key) => primaryKey.map((column, at) => keyMark(column, key[at])).join(', ');
  const list = keys.map((key) => (primaryKey.length > 1 ? `(${marks(key)})` : marks(key))).join(', ');
  return `(${names}) IN (${list})`;
}

/** Returns as `found` the row with exactly the spelling of each key, or undefined, and the `count` of rows in any spelling. */
async function readExact(connection, table, keys, { lock = false } = {}) {
  if (!keys.length) return { found: [], count: 0 };
  const { primaryKey } = table;
  const sql = `${selectRows(table)} WHERE ${keysCondition(table, keys)}${lock ? ' FOR UPDATE' : ''}`;
  const { rows } = await run(connection, sql, keys.flatMap((key) => keyParams(table, key)));
  const spelling = (key) => text(keyParams(table, key));
  const byKey = new Map(rows.map((row) => remember(table, row)).map((row) => [spelling(primaryKey.map((column) => row[column.name])), row]));
  return { found: keys.map((key) => byKey.get(spelling(key))), count: rows.length };
}

/** Returns for each key the row that the server finds by it, or undefined.  If any has another spelling, the unmatched keys cost a statement each. */
async function readExisting(connection, table, keys, { lock }) {
  const { found, count } = await readExact(connection, table, keys, { lock });
  if (new Set(found.filter(Boolean)).size === count) return found;
  for (const [at, key] of keys.entries()) found[at] ??= await readOne(connection, table, key, { lock });
  return found;
}

/** Reads one row by the server's comparison, which may equate different spellings: 'a' and 'A', 1.5 and 1.50, a date and a Date. */
async function readOne(connection, table, key, { lock = false } = {}) {
  const sql = `${selectRows(table)} WHERE ${keyCondition(table, key)}${lock ? ' FOR UPDATE' : ''}`;
  const { rows: [row] } = await run(connection, sql, keyParams(table, key));
  return row && remember(table, row);
}

/** Streams all rows of a table.  It uses a prepared statement because the text protocol rounds FLOAT to six digits. */
async function* scan(connection, name) {
  const table = await describe(connection, name);
  const stream = connection.connection.execute(toPrepare(connection, selectRows(table))).stream({ highWaterMark: ROWS_AHEAD });
  // mysql2 reports a fatal error, such as a refused column name or a lost connection, to the connection and not to the stream.
  const fail = (problem) => stream.destroy(problem);
  connection.connection.on('error', fail);
  let parse;
  stream.once('fields', (fields) => { parse = jsonParser(connection, fields); });
  try {
    for await (const row of stream) yield remember(table, parse(row));
  } catch (problem) {
    throw explained(problem);
  } finally {
    connection.connection.off('error', fail);
  }
}

/** Returns the digits of an integer key.  A value without digits matches no row, although MySQL would treat 'x' as 0. */
function asInteger(value) {
  if (typeof value === 'boolean') return String(Number(value));
  return /^\s*[-+]?\d+\s*$/.test(String(value)) ? String(BigInt(String(value).replace('+', ''))) : NONE;
}

const text = (key) => JSON.stringify(key.map((value) => {
  if (ArrayBuffer.isView(value)) return { hex: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('hex') };
  return String(value);
}));

module.exports = { keysCondition, readExisting, readKeys, scan };
