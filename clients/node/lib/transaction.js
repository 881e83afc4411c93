'use strict';

const { setTimeout: pause } = require('node:timers/promises');
const { run } = require('./statement.js');
const { Queries } = require('./queries.js');
const { scan } = require('./read_rows.js');

const ISOLATIONS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
const RETRY_PAUSE_MS = 10; // doubled at each attempt, with jitter so that conflicting transactions do not collide again
const RETRY_PAUSE_MAX_MS = 1000;

/** An open transaction, which `db.transaction` passes to its callback. */
class Transaction extends Queries {
  constructor(connection) {
    super();
    this._connection = connection;
    this._savepoints = 0;
  }

  async _use(work) {
    if (!this._connection) throw new Error('this transaction has ended: await everything inside its function');
    return work(this._connection);
  }

  async _together(work, { readOnly = false }) {
    return readOnly ? this._use(work) : this.savepoint(() => this._use(work));
  }

  get _inTransaction() {
    return true;
  }

  /** Reads all rows before yielding the first, so that the connection is free while the caller handles them. */
  async *_readAll(name) {
    yield* await this._use(async (connection) => {
      const rows = [];
      for await (const row of scan(connection, name)) rows.push(row);
      return rows;
    });
  }

  /** Runs `work` in a savepoint: if it fails, only its changes are rolled back. */
  async savepoint(work) {
    const name = `fauna_${++this._savepoints}`;
    await this.execute(`SAVEPOINT ${name}`);
    let result;
    try {
      result = await work(this);
    } catch (problem) {
      // A deadlock has ended the whole transaction, and with it the savepoint: the caller must see the first error.
      await this.execute(`ROLLBACK TO SAVEPOINT ${name}`).catch(() => {});
      throw problem;
    }
    await this.execute(`RELEASE SAVEPOINT ${name}`);
    return result;
  }
}

function begin({ isolation, readOnly = false }) {
  const statements = [];
  if (isolation !== undefined) {
    // Compared with the known names rather than passed on: it goes into statement text.
    const name = String(isolation).toUpperCase().replace(/[-_\s]+/g, ' ').trim();
    if (!ISOLATIONS.includes(name)) throw new TypeError(`isolation must be one of ${ISOLATIONS.join(', ')}, not ${isolation}`);
    statements.push(`SET TRANSACTION ISOLATION LEVEL ${name}`);
  }
  return [...statements, readOnly ? 'START TRANSACTION READ ONLY' : 'START TRANSACTION'];
}

/** Runs `work(tx)` on this connection between START TRANSACTION and COMMIT; ROLLBACK when it fails. */
async function once(connection, work, options) {
  for (const statement of begin(options)) await run(connection, statement);
  const tx = new Transaction(connection);
  try {
    const result = await work(tx);
    tx._connection = null;
    await run(connection, 'COMMIT');
    return result;
  } catch (problem) {
    tx._connection = null;
    // A connection that cannot roll back must not be reused; the server rolls back when it is closed.
    await run(connection, 'ROLLBACK').catch(() => connection.destroy());
    throw problem;
  }
}

/** Like `once`, but retries after a retryable error, up to `attempts` runs in total. */
async function transaction(lend, work, options = {}) {
  const { attempts = 1 } = options;
  if (typeof work !== 'function') throw new TypeError('transaction(work) takes a function, which is given the transaction');
  if (!(Number.isInteger(attempts) && attempts > 0)) throw new TypeError(`attempts must be a positive integer, not ${attempts}`);
  begin(options);
  for (let attempt = 1; ; attempt++) {
    try {
      return await lend((connection) => once(connection, work, options));
    } catch (problem) {
      if (!problem?.retryable || attempt === attempts) throw problem;
    }
    await pause(Math.min(RETRY_PAUSE_MS * 2 ** (attempt - 1), RETRY_PAUSE_MAX_MS) * (0.5 + Math.random()));
  }
}

module.exports = { transaction };
