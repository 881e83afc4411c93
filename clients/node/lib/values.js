'use strict';

const isPlain = (value) => {
  if (value === null || typeof value !== 'object') return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
};

const isInteger = (column) => /^(tiny|small|medium|big)?int\b/.test(column.type);
const isText = (column) => /char\b|text\b|^enum\b|^set\b/.test(column.type);

/**
 * A value for a column, as mysql2 can send it: documents as JSON text; a number for a column of text as text, for the index of
 * such a column is by text; what has a form of its own (a decimal or date of some library) in that form.
 */
function forColumn(column, value) {
  if (column.format === 'json' && typeof value === 'boolean') return String(value);
  if (isText(column) && (typeof value === 'number' || typeof value === 'bigint')) return String(value);
  if (Array.isArray(value) || isPlain(value)) return JSON.stringify(value);
  const ownForm = value !== null && typeof value === 'object' && !(value instanceof Date) && !ArrayBuffer.isView(value);
  return ownForm && typeof value.toJSON === 'function' ? value.toJSON() : value;
}

module.exports = { forColumn, isInteger, isPlain };
