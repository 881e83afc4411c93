'use strict';

// A check for TIMESTAMP keys in the hour that repeats when daylight saving time ends.  The server takes such a local time for the
// first of its two instants, so writing back the row of the second instant would duplicate it or overwrite another row.

const { batches } = require('./batches.js');
const { run } = require('./statement.js');
const { ifReadable } = require('./table.js');
const { forKey, isTimestamp, keyMark } = require('./values.js');

const WINDOW = 3 * 3600; // seconds; at least as much as clocks are set back
const PRECEDES_CHANGE = `TIMESTAMPDIFF(SECOND, ?, FROM_UNIXTIME(UNIX_TIMESTAMP(?) + ${WINDOW})) < ${WINDOW}`;

const localTime = (expression) => `CAST(${expression} AS DATETIME(6))`;

/** Throws if one of these primary keys is also how an existing row with a later instant reads. */
async function refuseAmbiguousKeys(connection, table, keys) {
  const parts = table.primaryKey.flatMap((column, at) => (isTimestamp(column) ? [at] : []));
  if (!parts.length || !keys.length || (await hasFixedOffset(connection))) return;
  for (const batch of batches(keys, 2 * parts.length)) {
    const condition = parts.map(() => PRECEDES_CHANGE).join(' OR ');
    const params = batch.flatMap((key) => parts.flatMap((at) => [key[at], key[at]]));
    const { rows: [near] } = await run(connection, `SELECT ${batch.map((_, at) => `${condition} AS k${at}`).join(', ')}`, params);
    for (const key of batch.filter((_, at) => Number(near[`k${at}`]) === 1)) {
      if (await hasSecondInstant(connection, table, key)) {
        throw new RangeError(
          `the key (${key.join(', ')}) of ${table.name} is ambiguous in the session's time zone: read and write the row after SET time_zone = '+00:00'`,
        );
      }
    }
  }
}

async function hasFixedOffset(connection) {
  const { rows: [{ zone, host }] } = await run(connection, 'SELECT @@time_zone AS zone, @@system_time_zone AS host');
  return /^([-+]|UTC$)/.test(zone === 'SYSTEM' ? host : zone);
}

/** Tells whether a row reads as `key` although its local time denotes another instant. */
async function hasSecondInstant(connection, table, key) {
  const same = table.primaryKey.map((column, at) => {
    if (!isTimestamp(column)) return `${column.quoted} = ${keyMark(column, key[at])}`;
    const range = `${column.quoted} BETWEEN ${localTime('?')} - INTERVAL 1 DAY AND ${localTime('?')} + INTERVAL 1 DAY`; // for the index
    return `${range} AND ${localTime(column.quoted)} = ${localTime('?')}`;
  });
  const params = table.primaryKey.flatMap((column, at) => Array(isTimestamp(column) ? 3 : 1).fill(forKey(column, key[at])));
  const moved = table.primaryKey.filter(isTimestamp).map(({ quoted }) => `UNIX_TIMESTAMP(${quoted}) <> UNIX_TIMESTAMP(${localTime(quoted)})`);
  const sql = `SELECT 1 FROM ${table.name} WHERE ${same.join(' AND ')} AND (${moved.join(' OR ')}) FOR UPDATE`;
  return Boolean((await ifReadable(run(connection, sql, params)))?.rows.length);
}

module.exports = { refuseAmbiguousKeys };
