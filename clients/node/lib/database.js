'use strict';

const mysql = require('mysql2/promise');
const { AsOf } = require('./as_of.js');
const options = require('./options.js');
const { Queries } = require('./queries.js');
const { scan } = require('./read_rows.js');
const { shardConfig } = require('./shards.js');
const { explained, run } = require('./statement.js');
const { transaction } = require('./transaction.js');

/** A server, reached by a few connections that are made when they are needed: one object serves a whole program. */
class Database extends Queries {
  constructor(pool, acquireTimeout, closed) {
    super();
    this._pool = pool;
    this._acquireTimeout = acquireTimeout;
    this._closed = closed;
    this._ended = null;
    this.shard = { config: (table, number) => this._use((connection) => shardConfig(connection, table, number)) };
  }

  /**
   * Runs `work(tx)` in a transaction: committed when its promise is kept, rolled back when it is not.
   * options: isolation, readOnly, and attempts, how often to run it in all when it ends in a retryable error.
   */
  async transaction(work, options) {
    return transaction((each) => this._use(each), work, options);
  }

  /** The versions of the row with that primary key, newest first. */
  async history(table, ...key) {
    const values = [table, ...key.flat()];
    return this.query(`CALL fauna.history(${values.map(() => '?').join(', ')})`, values);
  }

  /** The database as it was at a time, for SELECT statements. */
  asOf(moment) {
    return new AsOf(this, moment);
  }

  /** Ends all connections once their statements are done.  Again is no error. */
  async close() {
    if (!this._ended) {
      this._closed();
      this._ended = this._pool.end();
    }
    await this._ended;
  }

  async _together(work, options) {
    return this.transaction((tx) => tx._use(work), options);
  }

  /** One at a time as they are asked for, in bounded memory, on a connection of their own. */
  async *_readAll(name) {
    const connection = await this._connection();
    let atEnd = false;
    try {
      yield* scan(connection, name);
      atEnd = true;
    } finally {
      // Whoever has had enough does not wait for the rest, which is on its way.
      if (atEnd) connection.release();
      else connection.destroy();
    }
  }

  async _use(work) {
    const connection = await this._connection();
    try {
      return await work(connection);
    } finally {
      connection.release();
    }
  }

  /** One that is free, waited for no longer than acquireTimeout; a late one goes back. */
  async _connection() {
    if (this._ended) throw new Error('the connection is closed');
    const coming = this._pool.getConnection();
    let timer;
    const late = new Promise((_, reject) => {
      timer = setTimeout(() => {
        coming.then((connection) => connection.release(), () => {});
        reject(new Error(
          `no connection was free for ${this._acquireTimeout} ms: inside a transaction use its own query(…), not that of the database`,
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
  const { pool, acquireTimeout } = options.read(given);
  const db = new Database(mysql.createPool(pool), acquireTimeout, closed);
  try {
    await db._use((connection) => run(connection, 'DO 1'));
  } catch (problem) {
    await db._pool.end().catch(() => {});
    throw problem;
  }
  return db;
}

module.exports = { Database, open };
