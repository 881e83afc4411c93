'use strict';

// The local times of instants in the session's time zone, in which the server reads a TIMESTAMP.  Only the server knows the
// rules of the zone SYSTEM, and any statement may have changed the zone, so the server is asked each time.

const LAST_SECOND = 2 ** 31 - 1; // outside the range of FROM_UNIXTIME, the offset at its nearer end applies
const COLUMNS_MAX = 500;

const minuteOf = (instant) => Math.floor(instant.epochMilliseconds / 60_000) * 60;
const offsetAt = (second) => `TIMESTAMPDIFF(SECOND, '1970-01-01', FROM_UNIXTIME(${second})) - ${second}`;

/** Returns a function that gives the PlainDateTime of each of these instants. */
async function localTimes(connection, instants) {
  const offsets = new Map();
  const minutes = [...new Set(instants.map(minuteOf))];
  for (let from = 0; from < minutes.length; from += COLUMNS_MAX) {
    const part = minutes.slice(from, from + COLUMNS_MAX);
    const list = part.map((second) => offsetAt(Math.min(Math.max(second, 0), LAST_SECOND)));
    const [[row]] = await connection.query({ sql: `SELECT ${list.join(', ')} LIMIT 1`, rowsAsArray: true, typeCast: (field) => field.string() });
    part.forEach((second, at) => offsets.set(second, Number(row[at])));
  }
  return (instant) => instant.toZonedDateTimeISO('UTC').toPlainDateTime().add({ seconds: offsets.get(minuteOf(instant)) });
}

module.exports = { localTimes };
