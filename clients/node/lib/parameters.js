'use strict';

// The conversion of JavaScript values to bound parameters.  mysql2 sends any object with toJSON as JSON text, quotes included,
// which the server would compare as the zero date or as 0.

const { isAnyArrayBuffer, isBoxedPrimitive, isDate } = require('node:util').types;
const { TypedParameter } = require('mysql2');
const { conversionsOf } = require('./session.js');
const { localTimes } = require('./session_zone.js');

const MICROSECONDS = { smallestUnit: 'microsecond', roundingMode: 'trunc' };
const INSTANT = /^[-+]?\d{4,6}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[-+]\d\d:\d\d)$/;

const isPlain = (value) => value !== null && typeof value === 'object' && [Object.prototype, null].includes(Object.getPrototypeOf(value));
const kindOf = (value) => Object.prototype.toString.call(value).slice('[object '.length, -1);

function refuse(what) {
  throw new TypeError(`${what} cannot be expressed in SQL`);
}

/** Returns a PlainDate or a PlainDateTime as the server writes it. */
function calendarText(value) {
  const iso = value.withCalendar('iso8601');
  if (iso.year < 0 || iso.year > 9999) refuse(`the year ${iso.year}`);
  return withoutZeros(iso.toString(MICROSECONDS).replace('T', ' '));
}

const withoutZeros = (time) => time.replace(/\.0+$/, '');

/** Returns a Duration as a TIME. */
function durationText(value) {
  if (value.years || value.months || value.weeks) refuse(`the duration ${value}, whose length depends on the calendar,`);
  const { hours, minutes, seconds, milliseconds, microseconds } = value.abs().round({ largestUnit: 'hour', ...MICROSECONDS });
  if (hours > 838) refuse(`the duration ${value}, which is longer than a TIME,`);
  const rest = new Temporal.PlainTime(0, minutes, seconds, milliseconds, microseconds).toString(MICROSECONDS).slice('00'.length);
  return `${value.sign < 0 ? '-' : ''}${String(hours).padStart(2, '0')}${withoutZeros(rest)}`;
}

/** The conversions by Symbol.toStringTag, which a polyfill's objects have too. */
const TEMPORAL = {
  'Temporal.Instant': (value) => new Temporal.Instant(value.epochNanoseconds),
  'Temporal.ZonedDateTime': (value) => new Temporal.Instant(value.epochNanoseconds),
  'Temporal.PlainDate': calendarText,
  'Temporal.PlainDateTime': calendarText,
  'Temporal.PlainTime': (value) => withoutZeros(value.toString(MICROSECONDS)),
  'Temporal.Duration': durationText,
};

/**
 * Returns the value that an object stands for: a primitive, bytes, a Date, a Temporal.Instant, or a document's JSON text.
 * Throws a TypeError if SQL has no such value.
 */
function unwrapped(value) {
  if (typeof value === 'number' && !Number.isFinite(value)) refuse(value);
  if (value === null || ['string', 'number', 'bigint', 'boolean'].includes(typeof value)) return value;
  if (typeof value !== 'object') refuse(value === undefined ? 'undefined' : `a ${typeof value}`);
  if (isDate(value)) return Number.isNaN(value.getTime()) ? refuse('an invalid Date') : value;
  if (ArrayBuffer.isView(value) || value.constructor?.name === 'TypedParameter') return value;
  if (isAnyArrayBuffer(value)) return Buffer.from(value);
  if (isBoxedPrimitive(value)) return unwrapped(value.valueOf());
  const kind = kindOf(value);
  if (kind.startsWith('Temporal.')) return TEMPORAL[kind]?.(value) ?? refuse(`a ${kind}`);
  if (typeof value.toJSON !== 'function') {
    return Array.isArray(value) || isPlain(value) ? JSON.stringify(value) : refuse(`a ${value.constructor?.name}, which has no toJSON(),`);
  }
  const form = value.toJSON();
  if (form === null) refuse(`an invalid ${value.constructor?.name}`); // as date libraries report one
  if (typeof form === 'object') return JSON.stringify(form);
  return INSTANT.test(form) ? Temporal.Instant.from(form) : unwrapped(form);
}

/** Returns the parameters for mysql2, which would send an integer as a DOUBLE, whose text may have an exponent. */
async function parameters(connection, given) {
  const { inSessionZone } = conversionsOf(connection);
  const values = given.map(unwrapped).map((value) => (inSessionZone && isDate(value) ? Temporal.Instant.fromEpochMilliseconds(value.getTime()) : value));
  const isInstant = (value) => value instanceof Temporal.Instant;
  const local = inSessionZone ? await localTimes(connection, values.filter(isInstant)) : inZone(connection.connection.config.timezone);
  return values.map((value) => {
    if (isInstant(value)) return calendarText(local(value));
    return Number.isSafeInteger(value) && !Object.is(value, -0) ? TypedParameter.LONGLONG(value) : value;
  });
}

/** Returns a function that gives an instant's local time as mysql2 writes a Date: in the zone of its option `timezone`. */
function inZone(timezone) {
  return (instant) => instant.toZonedDateTimeISO({ local: Temporal.Now.timeZoneId, Z: () => 'UTC' }[timezone]?.() ?? timezone).toPlainDateTime();
}

module.exports = { isPlain, kindOf, parameters, unwrapped };
