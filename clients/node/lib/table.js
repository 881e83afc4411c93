'use strict';

const { explained, run } = require('./statement.js');

const quoted = (name) => `\`${name.replaceAll('`', '``')}\``;

const NO_SUCH_TABLE = [1044, 1049, 1142, 1146]; // includes access denied when the name is read as database.table
const ACCESS_DENIED = [1142, 1143];

const FORMATS = { 245: 'json', 255: 'geometry' }; // by the protocol's column type
const MAY_BE_PARSED = /json|text|char|blob|binary|geom|point|linestring|polygon/;

/**
 * Describes a table as `{ name, columns, primaryKey, uniqueKeys, parsed }`, the name quoted, `primaryKey` the columns in the key's order, and
 * `uniqueKeys` whether there are others.  `database.table` is a table of another database, or else one with a dot in its name.
 * `parsed` lists the visible columns whose values mysql2 parses; their `format` is 'json' or 'geometry'.  `floats` are those of type FLOAT outside the key.
 * `qualifier` and `bareName` are the unquoted parts of the name.  `origin` identifies a table that has no primary key.
 */
async function describe(connection, name) {
  if (typeof name !== 'string' || !name) throw new TypeError(`the table name must be a non-empty string, not ${JSON.stringify(name)}`);
  const dot = name.indexOf('.');
  if (dot < 1 || dot === name.length - 1) return described(connection, name);
  try {
    return await described(connection, name.slice(dot + 1), name.slice(0, dot));
  } catch (problem) {
    if (!NO_SUCH_TABLE.includes(problem.errno)) throw problem;
    return described(connection, name).catch(() => { throw problem; });
  }
}

async function described(connection, bareName, qualifier) {
  const name = qualifier ? `${quoted(qualifier)}.${quoted(bareName)}` : quoted(bareName);
  const { rows: fields } = await run(connection, `SHOW FULL COLUMNS FROM ${name}`);
  if (Buffer.isBuffer(fields[0]?.Field)) throw new TypeError("read.table and write.table need a text charset, not 'binary'");
  const { rows: indexes } = await run(connection, `SHOW INDEX FROM ${name}`);
  const sameBytes = /^(?:utf8|cesu8)$/.test(connection.connection.clientEncoding) ? /^(?:utf8|binary)/ : /^binary/;
  const columns = fields.map((field) => ({
    name: field.Field,
    quoted: quoted(field.Field),
    type: String(field.Type).toLowerCase(),
    generated: /\b(VIRTUAL|STORED|PERSISTENT)\b/i.test(field.Extra),
    invisible: /\bINVISIBLE\b/i.test(field.Extra),
    secret: /\b(ENCRYPTED|HASHED)\b/i.test(field.Extra),
    autoIncrement: /\bauto_increment\b/i.test(field.Extra),
    recoded: !sameBytes.test(field.Collation || 'binary'), // its text may have other bytes than the client's
    nullable: field.Null === 'YES',
  }));
  await addFormats(connection, name, columns.filter((column) => MAY_BE_PARSED.test(column.type)));
  const parts = indexes.filter((each) => each.Key_name === 'PRIMARY').sort((a, b) => a.Seq_in_index - b.Seq_in_index);
  return {
    name,
    bareName,
    qualifier,
    columns,
    primaryKey: parts.map((part) => columns.find((column) => column.name === part.Column_name)),
    hasPrefixKey: parts.some((part) => part.Sub_part !== null),
    origin: parts.length ? undefined : await locate(connection, { bareName, qualifier }),
    uniqueKeys: indexes.some((each) => each.Key_name !== 'PRIMARY' && Number(each.Non_unique) === 0),
    floats: columns.filter((column) => /^float\b/.test(column.type) && !parts.some((part) => part.Column_name === column.name)),
    parsed: columns.filter((column) => column.format && !column.invisible),
  };
}

/** Returns the name of the table's database. */
async function databaseOf(connection, table) {
  return table.qualifier ?? String((await run(connection, 'SELECT DATABASE() AS name')).rows[0].name);
}

/** Returns a string that identifies the table among those of all servers. */
async function locate(connection, table) {
  const { host, port, socketPath } = connection.connection.config;
  return JSON.stringify([host, port, socketPath, await databaseOf(connection, table), table.bareName]);
}

/** Sets `format` from result metadata, because SHOW COLUMNS reports JSON as LONGTEXT.  Only preparing the query takes no snapshot. */
async function addFormats(connection, name, columns) {
  if (!columns.length) return;
  const sql = `SELECT ${columns.map((column) => column.quoted).join(', ')} FROM ${name} LIMIT 0`;
  const prepared = await ifReadable(connection.prepare(sql));
  if (!prepared) return;
  connection.unprepare(sql); // a cached statement would keep its metadata after ALTER TABLE
  prepared.statement.columns.forEach((field, at) => {
    columns[at].format = field.extendedFormat === 'json' ? 'json' : FORMATS[field.columnType];
  });
}

/** Awaits a read, and returns undefined if the account lacks the privilege: writing rows does not require SELECT. */
async function ifReadable(reading) {
  try {
    return await reading;
  } catch (problem) {
    if (ACCESS_DENIED.includes(problem.errno)) return undefined;
    throw explained(problem);
  }
}

module.exports = { databaseOf, describe, ifReadable, quoted };
