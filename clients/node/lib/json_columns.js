'use strict';

// The parsing of JSON columns.  mysql2's own would fail on the mask of an ENCRYPTED column, which is not JSON.

const { conversionsOf } = require('./session.js');

const MASK = '<secret>';
const JSON_TYPE = 245;

const isJson = (field) => field.extendedFormat === 'json' || field.columnType === JSON_TYPE;

/** Keeps the digits of an integer beyond 2^53, as for a BIGINT. */
const exact = (_, value, { source }) => (typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? source : value);

/** Returns a function that parses the JSON values of a row with these fields in place, and returns the row. */
function jsonParser(connection, fields, { rowsAsArray = false } = {}) {
  if (!conversionsOf(connection).parsesJson || !fields.some(isJson)) return (row) => row;
  const { supportBigNumbers } = connection.connection.config;
  const byKey = new Map(fields.map((field, at) => [rowsAsArray ? at : field.name, field])); // a row has the last field of each name
  const keys = [...byKey.keys()].filter((key) => isJson(byKey.get(key)));
  return (row) => {
    for (const key of keys) {
      if (row[key] !== MASK) row[key] = JSON.parse(row[key], supportBigNumbers && /\d{16}/.test(row[key]) ? exact : undefined);
    }
    return row;
  };
}

module.exports = { jsonParser };
