'use strict';

const { unwrapped } = require('./parameters.js');

const DOUBLE_DIGITS = 15;
const DECIMAL_DIGITS = 65;

const isInteger = (column) => /^(tiny|small|medium|big)?int\b/.test(column.type);
const isTimestamp = (column) => /^timestamp\b/.test(column.type);
const hasMembers = (column) => /^(enum|set)\b/.test(column.type);
const isBit = (column) => /^bit\b/.test(column.type);
const isText = (column) => /char\b|text\b|^enum\b|^set\b/.test(column.type);

/**
 * Converts a column's value like `unwrapped`, and a number for a text column to a string, so that the column's index applies.
 * In a text column, an instant keeps its own spelling, which names its zone.
 */
function forColumn(column, given) {
  if (/blob|binary|^bit/.test(column.type) && given?.type === 'Buffer') return Buffer.from(given); // after JSON.stringify
  const value = unwrapped(given);
  if (column.format === 'json' && typeof value === 'boolean') return String(value);
  if (!isText(column)) return value;
  if (value instanceof Temporal.Instant) return column.format === 'json' ? JSON.stringify(given) : given.toJSON();
  return typeof value === 'number' || typeof value === 'bigint' ? String(value) : value;
}

/** Converts bytes to the form that compares equal in WHERE: digits for BIT, and text for a member of a binary ENUM or SET. */
function forKey(column, value) {
  if (!ArrayBuffer.isView(value)) return value;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  if (isBit(column)) return String(BigInt(`0x0${bytes.toString('hex')}`));
  return hasMembers(column) && Buffer.from(bytes.toString()).equals(bytes) ? bytes.toString() : value;
}

/** Returns the placeholder for `forKey(column, value)`.  MariaDB would look up a BIT key as bytes, and a DECIMAL in a list as DOUBLE. */
function keyMark(column, value) {
  if (isBit(column) && ArrayBuffer.isView(value)) return 'CAST(? AS UNSIGNED)';
  const digits = column.type.startsWith('decimal') && /^-?(\d+)\.?(\d{0,38})$/.exec(String(value));
  const count = digits ? digits[1].length + digits[2].length : 0;
  return count > DOUBLE_DIGITS && count <= DECIMAL_DIGITS ? `CAST(? AS DECIMAL(${DECIMAL_DIGITS},${digits[2].length}))` : '?';
}

/** Builds the condition for one primary key, whose parameters are `keyParams(table, key)`. */
const keyCondition = (table, key) => table.primaryKey.map((column, at) => `${column.quoted} = ${keyMark(column, key[at])}`).join(' AND ');

/** Applies `forKey` to each value of a primary key. */
const keyParams = (table, key) => key.map((value, at) => forKey(table.primaryKey[at], value));

module.exports = { forColumn, forKey, hasMembers, isInteger, isTimestamp, keyCondition, keyMark, keyParams };
