'use strict';

const { open } = require('./database.js');

/** The open databases, newest last.  `shard` uses the newest. */
const connected = [];

/**
 * Connects to a server, and fails if it does not answer.
 * `options` are those of mysql2's pool, or a URL `mysql://user:password@host:port/database`.
 */
async function connect(options) {
  const db = await open(options, () => connected.splice(connected.indexOf(db), 1));
  connected.push(db);
  return db;
}

/** Like `db.shard`, for the most recently opened connection. */
const shard = {
  async config(table, number) {
    const db = connected.at(-1);
    if (!db) throw new Error('shard.config needs a connection: call connect(options) first, and await it');
    return db.shard.config(table, number);
  },
};

module.exports = { connect, shard };
