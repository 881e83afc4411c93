'use strict';

const { run } = require('./statement.js');
const { describe } = require('./table.js');

/**
 * Returns the slot map: one object per shard, or with `number` that shard's object (null if it does not exist).
 *
 * Without a table they are the rows of `fauna.shards`.  For a table: placement KEY (spread by the hash of the columns `key`),
 * BROADCAST (whole on every shard) or SINGLE (whole on the first), and the slots that each shard holds.
 */
async function shardConfig(connection, table, number) {
  if (number !== undefined && number !== null && !(Number.isInteger(Number(number)) && Number(number) >= 0)) {
    throw new TypeError(`the shard number must be a non-negative integer, not ${JSON.stringify(number)}`);
  }
  await mustBeFaunaDB(connection);
  const { rows } = await run(connection, 'SELECT * FROM fauna.shards ORDER BY shard');
  const shards = table === undefined || table === null ? rows : await ofTable(connection, table, rows);
  if (number === undefined || number === null) return shards;
  return shards.find((each) => each.shard === Number(number)) ?? null;
}

async function ofTable(connection, name, shards) {
  const table = await describe(connection, name);
  const { rows: [created] } = await run(connection, `SHOW CREATE TABLE ${table.name}`);
  const placement = placementOf(String(created['Create Table'] ?? ''), table);
  const first = Math.min(...shards.map((each) => each.shard));
  return shards
    .filter((each) => placement.placement !== 'SINGLE' || each.shard === first)
    .map(({ shard, slots, slot_ranges }) => {
      if (placement.placement === 'KEY') return { shard, ...placement, slots, slot_ranges };
      return { shard, ...placement, slots: SLOTS, slot_ranges: `0-${SLOTS - 1}` };
    });
}

const SLOTS = 16_384;

/** Parses the placement from the end of SHOW CREATE TABLE: a comment, or the shard key unless it is the primary key. */
function placementOf(created, table) {
  const [, whole] = /\/\*!\d+ (BROADCAST|SINGLE) \*\/\s*$/.exec(created) ?? [];
  if (whole) return { placement: whole, key: [] };
  const [, listed] = /\n PARTITION BY KEY \((.*)\)\s*$/.exec(created) ?? [];
  const place = (column) => listed.indexOf(column.quoted);
  const columns = listed ? table.columns.filter((each) => place(each) >= 0).sort((a, b) => place(a) - place(b)) : table.primaryKey;
  return { placement: 'KEY', key: columns.map((column) => column.name) };
}

async function mustBeFaunaDB(connection) {
  const { rows: [{ version }] } = await run(connection, 'SELECT VERSION() AS version');
  if (!version.includes('FaunaDB')) throw new Error(`shard.config requires a FaunaDB server, but this server is ${version}`);
}

module.exports = { shardConfig };
