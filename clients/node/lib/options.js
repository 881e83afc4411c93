'use strict';

const { ConnectionConfig } = require('mysql2');

const DIALECTS = ['mysql', 'mariadb'];

/** Default options for mysql2: exact values and bounded queues. */
const DEFAULTS = {
  charset: 'utf8mb4',
  supportBigNumbers: true, // a BIGINT beyond 2^53 is returned as a string, not rounded
  dateStrings: true, // Date cannot represent microseconds or dates without a time zone
  connectionLimit: 10,
  queueLimit: 10_000,
  maxPreparedStatements: 256, // on each connection; the server counts those of all clients together
};

const ACQUIRE_TIMEOUT_MS = 30_000;

/**
 * Returns `pool`, the options of mysql2's pool; `acquireTimeout`, the time to wait for a connection, in ms; and `conversions`:
 * whether instants are written in the session's time zone, and whether this package parses JSON instead of mysql2.
 */
function read(options) {
  const given = typeof options === 'string' ? { uri: options } : options;
  if (given === null || typeof given !== 'object') {
    throw new TypeError('connect(options) takes an object such as { host, user, password, database }, or a mysql:// address');
  }
  const { dialect = 'mysql', acquireTimeout = ACQUIRE_TIMEOUT_MS, ...rest } = given;
  if (!DIALECTS.includes(dialect)) throw new TypeError(`dialect must be 'mysql' or 'mariadb', not ${JSON.stringify(dialect)}`);
  if (!(acquireTimeout > 0)) throw new TypeError(`acquireTimeout must be a positive number of milliseconds, not ${acquireTimeout}`);
  for (const name of ['rowsAsArray', 'nestTables']) {
    if (rest[name]) throw new TypeError(`${name} is not supported: rows are always objects`);
  }
  // mysql2 would ignore the Python package's option, and connect without encryption.
  const tls = rest.tls ?? new URLSearchParams(rest.uri?.split('?')[1]).get('tls');
  if (tls && !['off', 'prefer'].includes(tls) && !rest.ssl) throw new TypeError("tls is not supported: use mysql2's option ssl");
  for (const name of Object.keys(rest)) if (rest[name] === undefined || rest[name] === null) delete rest[name];
  const pool = { ...DEFAULTS, ...rest };
  const { timezone, jsonStrings, typeCast = true } = { ...(rest.uri && ConnectionConfig.parseUrl(rest.uri)), ...rest };
  // mysql2 reads a Date in the zone of `timezone`, so one that is written back must be in that zone too.
  const conversions = { inSessionZone: !timezone && pool.dateStrings === true, parsesJson: !jsonStrings && typeCast === true };
  return { pool: conversions.parsesJson ? { ...pool, jsonStrings: true } : pool, acquireTimeout, conversions };
}

module.exports = { read };
