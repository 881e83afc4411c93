'use strict';

const DOUBLE_DIGITS = 15;
const DECIMAL_DIGITS = 65;

const isPlain = (value) => {
  if (value === null || typeof value !== 'object') return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
};

const isInteger = (column) => /^(tiny|small|medium|big)?int\b/.test(column.type);
const isTimestamp = (column) => /^timestamp\b/.test(column.type);
const hasMembers = (column) => /^(enum|set)\b/.test(column.type);
const isBit = (column) => /^bit\b/.test(column.type);
const isText = (column) => /char\b|text\b|^enum\b|^set\b/.test(column.type);

/**
 * Converts a column's value for mysql2: a document to JSON text, a number for a text column to a string (so that the column's
 * index applies), and an object with its own representation (a library's decimal or date) to that representation.
 */
function forColumn(column, value) {
  if (column.format === 'json' && typeof value === 'boolean') return String(value);
  if (isText(column) && (Number.isFinite(value) || typeof value === 'bigint')) return String(value);
  if (/blob|binary|^bit/.test(column.type) && value?.type === 'Buffer') return Buffer.from(value); // after JSON.stringify
  if (Array.isArray(value) || isPlain(value)) return JSON.stringify(value);
  const ownForm = value !== null && typeof value === 'object' && !(value instanceof Date) && !ArrayBuffer.isView(value);
  return ownForm && typeof value.toJSON === 'function' ? value.toJSON() : value;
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

module.exports = { forColumn, forKey, hasMembers, isInteger, isPlain, isTimestamp, keyCondition, keyMark, keyParams };
