'use strict';

// Durations in places that take an amount of a unit.  The server would read their TIME form, '48:00:00', as 48 of any unit.

const { TypedParameter } = require('mysql2');

const UNIT = /\b(?:(?:YEAR|DAY|HOUR|MINUTE|SECOND)_)?(?:MICROSECOND|SECOND|MINUTE|HOUR|DAY|WEEK|MONTH|QUARTER|YEAR)\b(?!\s*\()/i;
const TAKES_NUMBER = /\b(?:ADDDATE|SUBDATE|TIMESTAMPADD|SEC_TO_TIME|SLEEP)\s*\([^()]*$/i;
const MICROSECONDS_IN = { MICROSECOND: 1n, SECOND: 10n ** 6n, MINUTE: 60n * 10n ** 6n, HOUR: 3600n * 10n ** 6n, DAY: 86400n * 10n ** 6n, WEEK: 604800n * 10n ** 6n };
const MONTHS_IN = { MONTH: 1n, QUARTER: 3n, YEAR: 12n };

function refuse(duration, place) {
  throw new TypeError(`the duration ${duration} cannot be expressed in ${place}: write INTERVAL ? SECOND, or pass a number`);
}

/**
 * Returns the parameter for a Duration in `INTERVAL ? unit`, or undefined where it is a TIME.  `before` and `after` are the
 * statement's text around the placeholder, without strings and comments.  Throws a TypeError if no amount is exact.
 */
function intervalAmount(duration, before, after) {
  if (/\bINTERVAL\s*$/i.test(before)) return amountOf(duration, /^\s*(\w*)/.exec(after)[1].toUpperCase());
  const sinceInterval = before.split(/\bINTERVAL\b/i).slice(1).at(-1);
  if (sinceInterval !== undefined && !UNIT.test(sinceInterval)) refuse(duration, 'an expression after INTERVAL');
  let open = before;
  while (open !== (open = open.replace(/\([^()]*\)/g, ' ')));
  if (TAKES_NUMBER.test(open)) refuse(duration, 'an argument that is a number');
  return undefined;
}

function amountOf(duration, unit) {
  if (['HOUR_SECOND', 'DAY_SECOND'].includes(unit) && !duration.milliseconds && !duration.microseconds) return undefined;
  const months = BigInt(duration.years * 12 + duration.months);
  const { weeks, days, hours, minutes, seconds, milliseconds, microseconds, nanoseconds } = duration;
  const whole = (((BigInt(weeks) * 7n + BigInt(days)) * 24n + BigInt(hours)) * 60n + BigInt(minutes)) * 60n + BigInt(seconds);
  const length = (whole * 1000n + BigInt(milliseconds)) * 1000n + BigInt(microseconds) + BigInt(nanoseconds) / 1000n;
  const [amount, size, rest] = unit in MONTHS_IN ? [months, MONTHS_IN[unit], length] : [length, MICROSECONDS_IN[unit], months];
  if (!size || rest || (unit !== 'SECOND' && amount % size)) refuse(duration, `INTERVAL ? ${unit}`);
  if (!(amount % size)) return Number(amount / size);
  const digits = String(amount < 0n ? -amount : amount).padStart(7, '0');
  return TypedParameter.NEWDECIMAL(`${amount < 0n ? '-' : ''}${digits.slice(0, -6)}.${digits.slice(-6)}`);
}

module.exports = { intervalAmount };
