'use strict';

// Checks for rows that must not be written with INSERT because the table already has them.  INSERT … ON DUPLICATE KEY UPDATE first
// builds a new row: it runs the BEFORE INSERT triggers, and checks constraints against the defaults of invisible columns.

const { batches } = require('./batches.js');
const { keysCondition } = require('./read_rows.js');
const { run } = require('./statement.js');
const { originOf } = require('./stored_values.js');
const { databaseOf, ifReadable, quoted } = require('./table.js');
const { keyParams } = require('./values.js');

const TRIGGER_GRANT = /^GRANT (?:ALL PRIVILEGES|[A-Z_, ]*\bTRIGGER\b[A-Z_, ]*) ON (.+?) TO /;

/** Returns those of `keys` whose rows must be tried with UPDATE first.  One existing key counts for its whole batch. */
async function keysToUpdate(connection, table, keys, lock) {
  const found = new Set();
  if (!table.primaryKey.length || !keys.length) return found;
  const hidesValues = table.columns.some((column) => column.invisible && !column.generated && !table.primaryKey.includes(column));
  if (!hidesValues && !(await mayHaveInsertTrigger(connection, table))) return found;
  for (const batch of batches(keys, table.primaryKey.length)) {
    const sql = `SELECT 1 FROM ${table.name} WHERE ${keysCondition(table, batch)} LIMIT 1${lock ? ' FOR UPDATE' : ''}`;
    const result = await ifReadable(run(connection, sql, batch.flatMap((key) => keyParams(table, key))));
    if (result?.rows.length) for (const key of batch) found.add(key);
  }
  return found;
}

/** Tells whether the table has a BEFORE INSERT trigger, or the account may lack the privilege to see one. */
async function mayHaveInsertTrigger(connection, table) {
  const database = await databaseOf(connection, table);
  const scopes = ['*.*', `${quoted(database)}.*`, `${quoted(database)}.${quoted(table.bareName)}`];
  const grants = (await run(connection, 'SHOW GRANTS')).rows.map((row) => String(Object.values(row)[0]));
  if (grants.some((line) => line.startsWith('REVOKE')) || !grants.some((line) => scopes.includes(TRIGGER_GRANT.exec(line)?.[1]))) return true;
  const sql = `SELECT 1 FROM information_schema.triggers WHERE event_object_schema = ? AND event_object_table = ?
    AND event_manipulation = 'INSERT' AND action_timing = 'BEFORE'`;
  return (await run(connection, sql, [database, table.bareName])).rows.length > 0;
}

/** Throws if a row was read from this table, which has no primary key to find it by and has not been emptied since. */
async function refuseDuplicates(connection, table, rows, lock) {
  const at = table.primaryKey.length ? -1 : rows.findIndex((row) => originOf(row) === table.origin);
  if (at < 0) return;
  const result = await ifReadable(run(connection, `SELECT 1 FROM ${table.name} LIMIT 1${lock ? ' FOR UPDATE' : ''}`));
  if (result && !result.rows.length) return;
  throw new TypeError(`rows[${at}] was read from ${table.name}, which has no primary key to replace it by: use UPDATE, or write { ...row } to add a row`);
}

module.exports = { keysToUpdate, refuseDuplicates };
