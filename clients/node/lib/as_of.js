'use strict';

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

/** Returns the SQL for a time, and its parameter.  A Date is an instant; text is a time in the session's time zone. */
function form(moment) {
  if (moment instanceof Date && !Number.isNaN(moment.getTime())) {
    return ['FROM_UNIXTIME(?)', (moment.getTime() / 1000).toFixed(3)];
  }
  if (typeof moment === 'string' && /^[0-9T :.-]+$/.test(moment)) return ['?', moment.replace('T', ' ')];
  throw new TypeError(`the time must be a Date or a string 'YYYY-MM-DD hh:mm:ss', not ${JSON.stringify(moment)}`);
}

module.exports = { AsOf };
