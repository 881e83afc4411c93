'use strict';

const { unwrapped } = require('./parameters.js');

/** A read-only view of a past time, from `db.asOf(…)`.  Names are resolved as of that time. */
class AsOf {
  constructor(db, moment) {
    this._db = db;
    [this._form, this._value] = form(moment);
  }

  /** Like `db.query`, as of that time. */
  async query(sql, params) {
    if (!/^[\s(]*(SELECT|WITH|VALUES|TABLE)\b/i.test(sql)) throw new TypeError('asOf(…) supports only SELECT statements');
    const values = params === undefined || params === null ? [] : Array.isArray(params) ? params : [params];
    return this._db.query(`SET STATEMENT system_versioning_asof = ${this._form} FOR ${sql}`, [this._value, ...values]);
  }
}

/** Returns the SQL for a time, and its parameter.  A time without a zone is in the session's time zone. */
function form(given) {
  const moment = unwrapped(given);
  if (moment instanceof Date) return form(moment.toTemporalInstant());
  if (moment instanceof Temporal.Instant) return ['FROM_UNIXTIME(?)', (Number(moment.epochNanoseconds / 1000n) / 1e6).toFixed(6)];
  if (typeof moment === 'string' && /^\d{4}[0-9T :.-]*$/.test(moment)) return ['?', moment.replace('T', ' ')];
  throw new TypeError(`the time must be a Date, a Temporal date or a string 'YYYY-MM-DD hh:mm:ss', not ${moment}`);
}

module.exports = { AsOf };
