'use strict';

const mysql = require('mysql2/promise');
const { AsOf } = require('./as_of.js');
const options = require('./options.js');
const { Queries } = require('./queries.js');
const { scan } = require('./read_rows.js');
const { borrow, giveBack } = require('./session.js');
const { shardConfig } = require('./shards.js');
const { explained, run } = require('./statement.js');
const { transaction } = require('./transaction.js');

const FOR_LATER_CALLS = /^\s*(USE|BEGIN(?=\s*(?:WORK\s*)?;?\s*$)|START\s+TRANSACTION|LOCK\s+TABLES?)\b[^;]*;?\s*$/i;

/** Returns the names with `_2`, `_3` and so on after repeated ones. */
function uniqueNames(given) {
  const names = [...given];
  given.forEach((name, at) => {
    if (names.indexOf(name) === at) return;
    let number = 2;
    while (names.includes(`${name}_${number}`)) number++;
    names[at] = `${name}_${number}`;
  });
  return names;
}

/** A pool of connections to a server, opened on demand.  One object serves a whole program. */
class Database extends Queries {
  constructor(pool, { acquireTimeout, conversions }, closed) {
    super();
    this._pool = pool;
    this._acquireTimeout = acquireTimeout;
    this._conversions = conversions;
    this._closed = closed;
    this._ended = null;
    this.shard = { config: (table, number) => this._use((connection) => shardConfig(connection, table, number)) };
  }

  /**
   * Runs `work(tx)` in a transaction: commits if its promise resolves, and rolls back if it rejects.
   * options: isolation, readOnly, and attempts, the maximum number of runs if it fails with a retryable error.
   */
  async transaction(work, options) {
    return transaction((each) => this._use(each), work, options);
  }

  /** Returns the versions of the row with that primary key, newest first.  A table's column named `user`, for example, is `user_2`. */
  async history(table, ...key) {
    const values = [table, ...key.flat()];
    const sql = `CALL fauna.history(${values.map(() => '?').join(', ')})`;
    const found = await this._use((connection) => run(connection, sql, values, { rowsAsArray: true }));
    const columns = uniqueNames(found.columns);
    const rows = found.rows.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]])));
    return Object.defineProperties(rows, { columns: { value: columns }, affectedRows: { value: 0 }, insertId: { value: 0 } });
  }

  /** Returns the database as it was at a time, for SELECT statements. */
  asOf(moment) {
    return new AsOf(this, moment);
  }

  /** Closes all connections after their statements finish.  It may be called again. */
  async close() {
    if (!this._ended) {
      this._closed();
      this._ended = this._pool.end();
    }
    await this._ended;
  }

  /** Refuses a statement that only prepares for later calls, which would run without it. */
  async _run(sql, params) {
    const [, words] = FOR_LATER_CALLS.exec(sql) ?? [];
    if (words) throw new TypeError(`${words} would have no effect, because each call has a fresh session: use db.transaction(…)`);
    return super._run(sql, params);
  }

  async _together(work, options) {
    return this.transaction((tx) => tx._use(work), options);
  }

  /** Streams all rows on demand, in bounded memory, on a dedicated connection. */
  async *_readAll(name) {
    const connection = await this._connection();
    let atEnd = false;
    try {
      yield* scan(connection, name);
      atEnd = true;
    } finally {
      // A caller that stops early does not wait for the remaining rows.
      if (atEnd) await giveBack(connection);
      else connection.destroy();
    }
  }

  async _use(work) {
    const connection = await this._connection();
    try {
      return await work(connection);
    } finally {
      await giveBack(connection);
    }
  }

  /** Waits up to acquireTimeout for a free connection.  One that arrives later is returned to the pool. */
  async _connection() {
    if (this._ended) throw new Error('the connection is closed');
    const coming = borrow(this._pool, this._conversions);
    let timer;
    const late = new Promise((_, reject) => {
      timer = setTimeout(() => {
        coming.then(giveBack, () => {});
        reject(new Error(
          `no connection was free for ${this._acquireTimeout} ms: inside a transaction, call tx.query(…) instead of db.query(…)`,
        ));
      }, this._acquireTimeout);
    });
    try {
      return await Promise.race([coming, late]);
    } catch (problem) {
      throw explained(problem);
    } finally {
      clearTimeout(timer);
    }
  }
}

async function open(given, closed) {
  const { pool, ...rest } = options.read(given);
  const db = new Database(mysql.createPool(pool), rest, closed);
  try {
    await db._use(() => {});
  } catch (problem) {
    await db._pool.end().catch(() => {});
    throw problem;
  }
  return db;
}

module.exports = { Database, open };
