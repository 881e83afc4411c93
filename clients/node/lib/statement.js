'use strict';

const { intervalAmount } = require('./intervals.js');
const { jsonParser } = require('./json_columns.js');
const { kindOf, parameters } = require('./parameters.js');
const { noteStatement } = require('./session.js');

// Matches strings, quoted names and comments, in which a question mark is not a placeholder, or else a placeholder.
const TOKEN = /'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*"|`[^`]*`|--[ \t\n][^\n]*|#[^\n]*|\/\*.*?\*\/|\?/gs;

/**
 * Returns the SQL to send and its values in order.  An array value becomes a list, for `IN ?` and for `IN (?)`; an array of arrays
 * becomes a list of rows.  Without arrays both are unchanged.
 */
function arrange(sql, params) {
  const values = Array.isArray(params) ? params : [params];
  if (!values.some(Array.isArray)) return [sql, values];
  const flat = [];
  let next = 0;
  const text = sql.replace(TOKEN, (token, at) => {
    if (token !== '?') return token;
    const value = values[next++];
    if (!Array.isArray(value)) {
      flat.push(value);
      return token;
    }
    const marks = list(value, flat);
    return /\(\s*$/.test(sql.slice(0, at)) && /^\s*\)/.test(sql.slice(at + 1)) ? marks : `(${marks})`;
  });
  if (next !== values.length) {
    throw new TypeError(`the statement has ${next} placeholders, ${values.length} values were given`);
  }
  return [text, flat];
}

function list(values, flat) {
  if (!values.length) throw new TypeError('an empty list cannot be expressed in SQL: omit the condition');
  return values
    .map((value) => {
      if (Array.isArray(value)) return `(${list(value, flat)})`;
      flat.push(value);
      return '?';
    })
    .join(', ');
}

/** Returns the values, with each Duration that stands for an interval as an amount of its unit. */
function withIntervals(sql, values) {
  const isDuration = (value) => kindOf(value) === 'Temporal.Duration';
  if (!values.some(isDuration)) return values;
  const parts = sql.replace(TOKEN, (token) => (token === '?' ? token : ' ')).split('?');
  return values.map((value, at) => (isDuration(value) ? (intervalAmount(value, parts.slice(0, at + 1).join('?'), parts[at + 1] ?? '') ?? value) : value));
}

const CHANGES_MEANING = /\bUSE\b(?!\s+(?:INDEX|KEY)\b)|\bSET\b[^]{0,1000}\b(?:sql_mode|NAMES|collation_connection)\b/i;
const generations = new WeakMap(); // connection -> the number of such statements on it

/**
 * Returns the text to prepare.  mysql2 caches statements by their text, and a prepared statement keeps the database, SQL mode and
 * collation that it was prepared with, so the text must change with those.
 */
function toPrepare(connection, sql) {
  const generation = generations.get(connection.connection);
  return generation ? `/* ${generation} */ ${sql}` : sql;
}

function noteSessionChange(connection, sql) {
  if (CHANGES_MEANING.test(sql) && CHANGES_MEANING.test(sql.replace(TOKEN, (token) => (/^\/\*M?!/.test(token) ? token : ' ')))) {
    generations.set(connection.connection, (generations.get(connection.connection) ?? 0) + 1);
  }
}

const RETRYABLE = [1205, 1213];

/** Adds `retryable` to mysql2's error: whether the transaction may succeed if it is run again from the start. */
function explained(problem) {
  if (problem instanceof Error) problem.retryable = RETRYABLE.includes(problem.errno);
  return problem;
}

/**
 * Runs one statement on a mysql2/promise connection and returns `{ rows, columns, header }`; for CALL, the rows of the first
 * result.  Values are sent as bound parameters, never in the SQL text.  `rowsAsArray` applies to a statement with values.
 */
async function run(connection, sql, params, { rowsAsArray = false } = {}) {
  if (typeof sql !== 'string') throw new TypeError(`the statement must be a string, not ${typeof sql}`);
  let answer;
  noteStatement(connection, sql);
  try {
    if (params === undefined || params === null) answer = await connection.query(sql);
    else {
      const [text, given] = arrange(sql, params);
      const values = await parameters(connection, withIntervals(text, given));
      answer = await (values.length ? connection.execute({ sql: toPrepare(connection, text), rowsAsArray }, values) : connection.query(text));
    }
  } catch (problem) {
    throw explained(problem);
  } finally {
    noteSessionChange(connection, sql);
  }
  const [result, fields] = answer;
  if (!Array.isArray(result)) return { rows: [], columns: [], header: result };
  const several = Array.isArray(fields) && fields.some((each) => each === undefined || Array.isArray(each));
  const parsed = (rows, described) => ({ rows: rows.map(jsonParser(connection, described ?? [], { rowsAsArray })), columns: names(described) });
  if (!several) return { ...parsed(result, fields), header: null };
  const first = result.findIndex(Array.isArray);
  const header = result.findLast((each) => !Array.isArray(each)) ?? null;
  return first < 0 ? { rows: [], columns: [], header } : { ...parsed(result[first], fields[first]), header };
}

const names = (fields) => (fields ?? []).map((field) => field.name);

module.exports = { arrange, explained, run, toPrepare };
