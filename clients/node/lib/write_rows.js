'use strict';

const { isDeepStrictEqual } = require('node:util');

const { batches } = require('./batches.js');
const { keysToUpdate, refuseDuplicates } = require('./existing_rows.js');
const { readExisting } = require('./read_rows.js');
const { refuseAmbiguousKeys } = require('./repeated_hour.js');
const { run } = require('./statement.js');
const { storedForm } = require('./stored_values.js');
const { describe, ifReadable } = require('./table.js');
const { forColumn, hasMembers, isTimestamp, keyCondition, keyParams } = require('./values.js');

const DEFAULT = Symbol('DEFAULT'); // the column's default value
const KEPT = Symbol('KEPT'); // the value that the existing row has
const DUPLICATE = 1062;
const NOT_SUPPORTED = 1235;

/** Checks rows and converts them to parameters, for `writeRows`.  With `lock`, existing rows are read FOR UPDATE. */
async function prepareRows(connection, name, rows, { lock }) {
  if (!Array.isArray(rows)) throw new TypeError(`write.table(name, rows) takes an array of objects, not ${typeof rows}`);
  const table = await describe(connection, name);
  const ordered = rows.map((row, at) => inOrder(table, row, at));
  await refuseDuplicates(connection, table, rows, lock);
  await restoreStoredForms(connection, table, ordered, lock);
  const prepared = ordered.map(({ values }) => values);
  await keepSecrets(connection, table, prepared, lock);
  const keys = prepared.map((row) => keyOf(table, row));
  const updated = await keysToUpdate(connection, table, keys.filter((key) => key.every(isGiven)), lock);
  return { table, rows: prepared, toUpdate: new Set(prepared.filter((_, at) => updated.has(keys[at]))) };
}

/**
 * Writes rows into a table, in the transaction that is open on the connection, and returns their number.
 *
 * A row with an existing primary key updates that row in place, so rows that reference it are kept.  A duplicate in any other
 * unique key is an error and overwrites nothing.  Columns that a row does not name get their default,
 * except that an existing row keeps its invisible columns.
 */
async function writeRows(connection, { table, rows, toUpdate }) {
  await refuseAmbiguousKeys(connection, table, rows.map((row) => keyOf(table, row)).filter((key) => key.every(isGiven)));
  for (const group of byKeptColumns(table, rows)) {
    for (const batch of batches(group, table.columns.length)) await writeBatch(connection, table, batch, toUpdate);
  }
  return rows.length;
}

/**
 * Returns `{ values, unresolved }`: the row's parameters in the order of the table's columns, and as `[column, value]` its
 * JSON and geometry values that have no known stored form.
 */
function inOrder(table, row, at) {
  if (!row || typeof row !== 'object' || Array.isArray(row)) throw new TypeError(`rows[${at}] must be an object with a value for each column`);
  const given = new Map(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value]));
  const unresolved = [];
  const values = table.columns.map((column) => {
    const key = column.name.toLowerCase();
    const value = given.get(key);
    given.delete(key);
    if (value === undefined || column.generated) return DEFAULT;
    if (!table.parsed.includes(column)) return forColumn(column, value);
    const stored = storedForm(row, column, value);
    if (stored !== undefined) return stored;
    unresolved.push([column, value]);
    return typeof value === 'number' ? value : forColumn(column, value); // Infinity may be how a stored 1e999 reads
  });
  for (const unknown of given.keys()) throw new TypeError(`rows[${at}]: ${table.name} has no column '${unknown}'`);
  return { values, unresolved };
}

/** Uses the stored form of each unresolved value that equals what the existing row reads as, as in a copy of that row. */
async function restoreStoredForms(connection, table, rows, lock) {
  if (!table.primaryKey.length) return;
  const pending = rows.filter(({ values, unresolved }) => unresolved.length && keyOf(table, values).every(isGiven));
  let next = 0;
  for (const keys of batches(pending.map(({ values }) => keyOf(table, values)), table.primaryKey.length)) {
    const found = await ifReadable(readExisting(connection, table, keys, { lock }));
    if (!found) return;
    for (const existing of found) {
      const { values, unresolved } = pending[next++];
      for (const [column, value] of unresolved) {
        const stored = storedForm(existing, column, value);
        if (stored !== undefined) values[table.columns.indexOf(column)] = stored;
      }
    }
  }
}

/** Marks the HASHED and ENCRYPTED values that equal what the existing row reads as, because that may be a hash or a mask. */
async function keepSecrets(connection, table, rows, lock) {
  const secrets = table.columns.filter((column) => column.secret && !table.primaryKey.includes(column));
  if (!secrets.length || !table.primaryKey.length) return;
  for (const batch of batches(rows.filter((row) => keyOf(table, row).every(isGiven)), table.primaryKey.length)) {
    const found = await ifReadable(readExisting(connection, table, batch.map((row) => keyOf(table, row)), { lock }));
    found?.forEach((existing, number) => {
      for (const column of existing ? secrets : []) {
        const at = table.columns.indexOf(column);
        if (isDeepStrictEqual(batch[number][at], existing[column.name])) batch[number][at] = KEPT;
      }
    });
  }
}

const keyOf = (table, row) => table.primaryKey.map((column) => row[table.columns.indexOf(column)]);
const isKept = (column, value) => value === KEPT || (column.invisible && value === DEFAULT);

/** Splits rows into runs that keep the same columns, because a statement has one list of assignments. */
function byKeptColumns(table, rows) {
  const groups = [];
  for (const row of rows) {
    const first = groups.at(-1)?.[0];
    if (first && table.columns.every((column, at) => isKept(column, row[at]) === isKept(column, first[at]))) groups.at(-1).push(row);
    else groups.push([row]);
  }
  return groups;
}

/**
 * Builds the condition that a TIMESTAMP already shows the new local time.  Such a column keeps its instant, because a local
 * time is ambiguous in the hour that repeats when daylight saving time ends.
 */
const showsTime = (column, expression) => `CAST(${column.quoted} AS CHAR) = CAST(${expression} AS CHAR)`;

/** Tells whether several stored values may read as this one: ENUM's error value reads as '', and a SET may hide its empty member. */
function isAmbiguousMember(column, value) {
  if (!hasMembers(column) || !(typeof value === 'string' || Buffer.isBuffer(value))) return false;
  return column.type.startsWith('enum') ? value.length === 0 : /[(,]''[,)]/.test(column.type);
}

/** Builds a column's assignment for ON DUPLICATE KEY UPDATE. */
function assignment(column) {
  const value = `VALUES(${column.quoted})`;
  return `${column.quoted} = ${isTimestamp(column) ? `IF(${showsTime(column, value)}, ${column.quoted}, ${value})` : value}`;
}

/** Finds the ambiguous values that a row leaves as they are.  IF cannot do so in UPDATE: a parameter makes its result text. */
async function unchangedColumns(connection, table, columns, valueOf, where) {
  const given = columns.filter((column) => (isTimestamp(column) && isGiven(valueOf(column))) || isAmbiguousMember(column, valueOf(column)));
  if (!given.length) return [];
  const shows = (column) => (isTimestamp(column) ? showsTime(column, '?') : `HEX(CAST(${column.quoted} AS CHAR)) = HEX(CAST(? AS CHAR))`);
  const list = given.map((column) => `${shows(column)} AS ${column.quoted}`).join(', ');
  const params = [...given.map(valueOf), ...keyParams(table, table.primaryKey.map(valueOf))];
  const result = await ifReadable(run(connection, `SELECT ${list} FROM ${table.name}${where} FOR UPDATE`, params));
  return given.filter((column) => Number(result?.rows[0]?.[column.name]) === 1);
}

const getsNumber = (column, value) => column.autoIncrement && (String(value) === '0' || (value === null && column.nullable));

/** Tells whether INSERT may change a value of an existing row: one that AUTO_INCREMENT replaces, a kept secret, or an ambiguous ENUM or SET value. */
function needsUpdate(table, row) {
  return table.columns.some((column, at) => getsNumber(column, row[at]) || row[at] === KEPT || isAmbiguousMember(column, row[at]));
}

async function writeBatch(connection, table, batch, toUpdate) {
  const replaced = table.columns.filter((column, at) => !table.primaryKey.includes(column) && !column.generated && !isKept(column, batch[0][at]));
  if (table.primaryKey.length && batch.some((row) => toUpdate.has(row) || needsUpdate(table, row))) {
    for (const row of batch) await writeRow(connection, table, replaced, row);
    return;
  }
  // With other unique keys ON DUPLICATE KEY UPDATE might change a row that has another primary key.
  const replaces = table.primaryKey.length > 0 && !table.uniqueKeys;
  const [{ quoted: first } = {}] = table.primaryKey;
  const assignments = replaced.map(assignment).join(', ') || `${first} = ${first}`;
  await run(connection, 'SAVEPOINT fauna_batch');
  try {
    await insert(connection, table, batch, replaces ? ` ON DUPLICATE KEY UPDATE ${assignments}` : '');
  } catch (problem) {
    if (!table.primaryKey.length || ![DUPLICATE, NOT_SUPPORTED].includes(problem.errno)) throw problem;
    await run(connection, 'ROLLBACK TO SAVEPOINT fauna_batch');
    for (const row of batch) await writeRow(connection, table, replaced, row);
  }
}

async function insert(connection, table, rows, rest) {
  const names = table.columns.map((column) => column.quoted).join(', ');
  const groups = rows.map((row) => `(${row.map(mark).join(', ')})`).join(', ');
  await run(connection, `INSERT INTO ${table.name} (${names}) VALUES ${groups}${rest}`, rows.flat().filter(isGiven));
}

const isGiven = (value) => value !== DEFAULT && value !== KEPT;
const mark = (value) => (isGiven(value) ? '?' : 'DEFAULT');

/** Builds the condition for the row that reads as this key.  Throws if several do, which a prefix key or an empty ENUM or SET member allows. */
async function rowCondition(connection, table, key) {
  if (!table.hasPrefixKey && !table.primaryKey.some((column, at) => isAmbiguousMember(column, key[at]))) return keyCondition(table, key);
  const asText = table.primaryKey.map((column) => (hasMembers(column) ? { ...column, quoted: `CONCAT(${column.quoted})` } : column));
  const where = keyCondition({ primaryKey: asText }, key);
  const result = await ifReadable(run(connection, `SELECT 1 FROM ${table.name} WHERE ${where} LIMIT 2`, keyParams(table, key)));
  if (result?.rows.length > 1) throw new RangeError(`several rows of ${table.name} read as the key ${JSON.stringify(key)}; use UPDATE`);
  return where; // an index would find only one of the stored values that read so
}

/** Writes a single row.  The server decides, by its own comparison rules, whether the key exists. */
async function writeRow(connection, table, replaced, row) {
  const valueOf = (column) => row[table.columns.indexOf(column)];
  const key = keyParams(table, keyOf(table, row));
  if (key.every(isGiven)) {
    const found = ` WHERE ${await rowCondition(connection, table, keyOf(table, row))}`;
    if (!replaced.length) {
      const { rows } = await run(connection, `SELECT 1 FROM ${table.name}${found} FOR UPDATE`, key);
      if (rows.length) return;
    } else {
      const same = await unchangedColumns(connection, table, replaced, valueOf, found);
      // Assigning a column to itself keeps ON UPDATE CURRENT_TIMESTAMP from changing it.
      const assignments = replaced.map((column) => `${column.quoted} = ${same.includes(column) ? column.quoted : mark(valueOf(column))}`).join(', ');
      const params = replaced.filter((column) => !same.includes(column)).map(valueOf).filter(isGiven);
      const { header } = await run(connection, `UPDATE ${table.name} SET ${assignments}${found}`, [...params, ...key]);
      // Without the flag FOUND_ROWS, only the message counts an unchanged row: "Rows matched: 1  Changed: 0".
      if (header.affectedRows || /^\D*[1-9]/.test(header.info)) return;
    }
  }
  if (row.includes(KEPT)) throw new RangeError(`a row of ${table.name} was deleted while it was being written; write it again`);
  await insert(connection, table, [row], '');
}

module.exports = { prepareRows, writeRows };
