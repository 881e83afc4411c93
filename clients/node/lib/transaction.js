'use strict';

const { AsyncLocalStorage } = require('node:async_hooks');
const { setTimeout: pause } = require('node:timers/promises');
const { run } = require('./statement.js');
const { Queries } = require('./queries.js');
const { scan } = require('./read_rows.js');

const ISOLATIONS = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
const RETRY_PAUSE_MS = 10; // doubled at each attempt, with jitter so that conflicting transactions do not collide again
const RETRY_PAUSE_MAX_MS = 1000;

const CONFLICTS = [1213, 1020]; // a deadlock or a conflict, and MariaDB's number for a conflict
const COMMITS_FIRST = /^\s*(CREATE|ALTER|DROP|TRUNCATE|RENAME|GRANT|REVOKE|LOCK)\b/i;
const IN_TRANSACTION = 1; // SERVER_STATUS_IN_TRANS
const savepoints = new AsyncLocalStorage(); // the queues of the savepoints that the caller is inside

/** Returns whether an error has ended the transaction.  An error packet has no status flags, so the server is asked. */
async function isRolledBack(connection, problem) {
  if (CONFLICTS.includes(problem?.errno)) return true;
  if (!problem?.sqlState || COMMITS_FIRST.test(problem.sql ?? '')) return false;
  return run(connection, 'DO 0').then(({ header }) => !(header.serverStatus & IN_TRANSACTION), () => true);
}

/** Runs calls one after another. */
class Queue {
  constructor() {
    this.last = Promise.resolve();
  }

  run(call) {
    const result = this.last.then(call);
    this.last = result.catch(() => {});
    return result;
  }
}

/**
 * An open transaction, which `db.transaction` passes to its callback.  Its calls run one at a time, so that none is sent after
 * an error has rolled the transaction back, or inside another caller's savepoint.
 */
class Transaction extends Queries {
  constructor(connection) {
    super();
    this._connection = connection;
    this._savepoints = 0;
    this._queues = [new Queue()]; // that of the transaction, and one for each open savepoint
    this._undone = new WeakSet(); // the queues of savepoints that were rolled back
    this._failure = null;
  }

  get _queue() {
    const inside = savepoints.getStore() ?? [];
    return this._queues.findLast((queue) => inside.includes(queue)) ?? this._queues[0];
  }

  async _use(work) {
    const inside = savepoints.getStore() ?? [];
    return this._queue.run(async () => {
      if (inside.some((queue) => this._undone.has(queue))) throw new Error('this savepoint was rolled back: await everything inside it');
      if (this._failure) throw this._failure;
      if (!this._connection) throw new Error('this transaction has ended: await everything inside its function');
      const connection = this._connection;
      try {
        return await work(connection);
      } catch (problem) {
        if (await isRolledBack(connection, problem)) this._failure = problem;
        throw problem;
      }
    });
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

  /** Runs `work` in a savepoint: if it fails, only its changes are rolled back.  Calls from outside it wait for its end. */
  async savepoint(work) {
    const own = new Queue();
    const inside = [...(savepoints.getStore() ?? []), own];
    return this._queue.run(async () => {
      this._queues.push(own);
      try {
        return await savepoints.run(inside, () => this._withSavepoint(work, own));
      } finally {
        this._queues = this._queues.filter((queue) => queue !== own);
        await own.last;
      }
    });
  }

  async _withSavepoint(work, queue) {
    const name = `fauna_${++this._savepoints}`;
    await this.execute(`SAVEPOINT ${name}`);
    let result;
    try {
      result = await work(this);
    } catch (problem) {
      // A deadlock has ended the whole transaction, and with it the savepoint: the caller must see the first error.
      const undo = (connection) => {
        this._undone.add(queue);
        return run(connection, `ROLLBACK TO SAVEPOINT ${name}`);
      };
      await this._use(undo).catch(() => {});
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
    await tx._queues[0].last;
    tx._connection = null;
    if (tx._failure) throw tx._failure;
    await run(connection, 'COMMIT');
    return result;
  } catch (problem) {
    tx._connection = null;
    await tx._queues.at(-1).last; // a running call may have more statements to send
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
