'use strict';

// The state of a pooled connection's session.  Each borrower gets the state that the connection was opened with.

const AUTOCOMMIT = 2; // SERVER_STATUS_AUTOCOMMIT

/** What a borrower may have left behind: nothing, what a reset removes, or also a database, role or encoding, which it keeps. */
const [NOTHING, STATE, CONTEXT] = [0, 1, 2];

const OF_ROWS = /^[\s(]*(?:SELECT|SHOW|WITH|INSERT|UPDATE|DELETE|REPLACE|START TRANSACTION|COMMIT|ROLLBACK|SAVEPOINT|RELEASE)\b[^;]*$/i;
const QUERY = /^[\s(]*(?:SELECT|SHOW)\b/i;
const HARMLESS_CALL = /\b(?:SELECT|FROM|JOIN|ON|USING|WHERE|AND|OR|NOT|IN|EXISTS|COUNT|SUM|AVG|MIN|MAX|CAST|COALESCE)\s*\(/gi;
const MAY_LEAVE_STATE = /@|\/\*|--|#|[^\s(,=<>+*/-]\s*\(|\b(?:VALUE|NEXTVAL|SQL_CALC_FOUND_ROWS)\b/i; // a variable, a comment or a call

const sessions = new WeakMap(); // connection -> { context, left, conversions }

function leftBy(sql) {
  if (!OF_ROWS.test(sql)) return CONTEXT;
  return QUERY.test(sql) && !MAY_LEAVE_STATE.test(sql.replace(HARMLESS_CALL, '(')) ? NOTHING : STATE;
}

/** Records a statement of the borrower. */
function noteStatement(connection, sql) {
  const session = sessions.get(connection.connection);
  session.left = Math.max(session.left, leftBy(sql));
}

/** Returns the `conversions` of the options that the connection was opened with. */
const conversionsOf = (connection) => sessions.get(connection.connection).conversions;

async function contextOf(connection) {
  const [rows] = await connection.query('SELECT DATABASE(), CURRENT_ROLE() LIMIT 1');
  return JSON.stringify([rows, connection.connection.clientEncoding]);
}

/** Turns autocommit on.  The server's default may be off, and nobody would commit a write. */
async function autocommit(connection) {
  if (!(connection.connection.serverStatus & AUTOCOMMIT)) await connection.query('SET autocommit = 1');
}

/** Returns a connection of mysql2's pool, with a fresh session. */
async function borrow(pool, conversions) {
  const connection = await pool.getConnection();
  if (sessions.has(connection.connection)) return connection;
  try {
    await autocommit(connection);
    sessions.set(connection.connection, { context: await contextOf(connection), left: NOTHING, conversions });
    return connection;
  } catch (problem) {
    connection.destroy();
    throw problem;
  }
}

/** Returns a connection to its pool with a fresh session, or else closes it.  It never throws. */
async function giveBack(connection) {
  const session = sessions.get(connection.connection);
  try {
    if (session.left !== NOTHING) {
      await connection.reset();
      await autocommit(connection);
    }
    if (session.left === CONTEXT && (await contextOf(connection)) !== session.context) return connection.destroy();
    session.left = NOTHING;
    return connection.release();
  } catch {
    return connection.destroy();
  }
}

module.exports = { borrow, conversionsOf, giveBack, noteStatement };
