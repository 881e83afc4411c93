'use strict';

const { run } = require('./statement.js');
const { readKeys } = require('./read_rows.js');
const { prepareRows, writeRows } = require('./write_rows.js');

/** The base class of Database and Transaction.  `_use(work)` calls `work` with a mysql2/promise connection. */
class Queries {
  constructor() {
    // Arrow functions, so that `const { read, write } = db` works.
    this.write = { table: (name, rows) => this._write(name, rows) };
    this.read = { table: (name, keys) => (keys === undefined || keys === null ? this._readAll(name) : this._readKeys(name, keys)) };
  }

  /** Runs one statement and returns its rows; for CALL, those of its first SELECT. */
  async query(sql, params) {
    const { rows, columns, header } = await this._run(sql, params);
    const hidden = { columns, affectedRows: header?.affectedRows ?? 0, insertId: header?.insertId ?? 0 };
    for (const [name, value] of Object.entries(hidden)) Object.defineProperty(rows, name, { value, enumerable: false });
    return rows;
  }

  /** Runs one statement and returns the number of affected rows. */
  async execute(sql, params) {
    return (await this._run(sql, params)).header?.affectedRows ?? 0;
  }

  async _run(sql, params) {
    return this._use((connection) => run(connection, sql, params));
  }

  async _readKeys(name, keys) {
    return this._together((connection) => readKeys(connection, name, keys), { readOnly: true });
  }

  async _write(name, rows) {
    // Preparing reads rows.  A plain read inside a transaction would take its snapshot, and concurrent writers would conflict.
    const prepared = await this._use((connection) => prepareRows(connection, name, rows, { lock: this._inTransaction }));
    return this._together((connection) => writeRows(connection, prepared), { attempts: 5 });
  }
}

module.exports = { Queries };
