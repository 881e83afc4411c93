// Round trips: a row that is read and written back is unchanged, as the server sees it.  FAUNA_DB_TEST names the server.
'use strict';

const assert = require('node:assert/strict');
const { after, before, test } = require('node:test');
const fauna = require('..');

const NAME = 'node_round_trip';
let db;

before(async () => {
  const first = await fauna.connect(process.env.FAUNA_DB_TEST);
  await first.execute(`CREATE OR REPLACE DATABASE ${NAME} CHARACTER SET utf8mb4`);
  await first.close();
  db = await fauna.connect({ uri: process.env.FAUNA_DB_TEST, database: NAME, connectionLimit: 1 });
});

after(async () => {
  await db.execute(`DROP DATABASE ${NAME}`);
  await db.close();
});

const texts = (...values) => values.map((value) => `'${value.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`);
const shapes = (...values) => values.map((value) => `ST_GeomFromText('${value}', 4326)`);

/** Values of each column type, as SQL. */
const VALUES = {
  'TINYINT': [-128, 127], 'SMALLINT UNSIGNED': [0, 65535], 'MEDIUMINT': [-8388608, 8388607], 'INT UNSIGNED': [4294967295],
  'INT(5) ZEROFILL': [7], 'BOOLEAN': [0, 1, 2], 'BIGINT UNSIGNED': ['18446744073709551615', '9007199254740992'],
  'BIGINT': ['-9223372036854775808', '9223372036854775807', '9007199254740991', '9007199254740993', '-9007199254740993'],
  'DECIMAL(65,30)': [`-${'9'.repeat(35)}.${'9'.repeat(30)}`, `0.${'0'.repeat(29)}1`],
  'FLOAT': [0.1, 16777216, 1.2345678, 3.4028234663852886e38, -1.17549435e-38, 1e-45], 'FLOAT(10,3)': [1234567.125, 0.001],
  'DOUBLE': [0.30000000000000004, Number.MAX_VALUE, Number.MIN_VALUE, -2.2250738585072014e-308, 1.2345678901234567e-100],
  'BIT(1)': [0, 1], 'BIT(64)': ['18446744073709551615', 0, 49], 'YEAR': [0, 1901, 2155],
  'DATE': texts('0000-00-00', '0001-01-01', '2024-00-00', '9999-12-31'),
  'DATETIME': texts('0000-00-00 00:00:00', '2024-03-31 02:30:00', '2024-01-01 00:00:00'),
  'DATETIME(6)': texts('0000-00-00 00:00:00', '9999-12-31 23:59:59.999999', '1000-01-01 00:00:00.000001'),
  'TIMESTAMP(6) NULL': texts('0000-00-00 00:00:00', '1970-01-02 00:00:00.000001', '2038-01-18 03:14:07.999999'),
  'TIME(6)': texts('-838:59:59.999999', '838:59:59.999999', '00:00:00', '-00:00:00.000001', '24:00:00.05'),
  'CHAR(5)': texts('', ' a'), 'VARCHAR(20)': texts('a  ', "😀\\'?\0", '\ufeffx', 'null'), 'VARCHAR(5) CHARACTER SET latin1': texts('é€'),
  'TINYTEXT': texts(''), 'TEXT': texts('\r\n'), 'MEDIUMTEXT': ["REPEAT('名', 30000)"], 'LONGTEXT': texts('"42"', '{ "a": 1.0 }', 'dark'),
  'BINARY(3)': ["x'00'", "x'ff2000'"], 'VARBINARY(5)': ["''", "x'c328'"], 'BLOB': ["x'00ff5c27'"], 'LONGBLOB': ["REPEAT(x'ff', 70000)"],
  "ENUM('2','1','')": texts('1', '2', ''), "SET('2','1','x')": texts('', '1', '2,1,x'),
  'UUID': texts('123e4567-e89b-12d3-a456-426614174000'), 'INET4': texts('255.255.255.255'), 'INET6': texts('::', '::ffff:1.2.3.4'),
  'JSON': texts('"42"', '"dark"', '""', 'null', '"null"', 'true', '12345678901234567890', '1.0', '1e999', '"{\\"a\\": 1}"', '[]',
    '{ "b": 1.10, "1": [12345678901234567890, null], "é": "\\u00e9😀" }'),
  'POINT': shapes('POINT(0.1 -2)'), 'LINESTRING': shapes('LINESTRING(0 0,1 1)'), 'POLYGON': shapes('POLYGON((0 0,1 0,1 1,0 0))'),
  'GEOMETRY': shapes('MULTIPOINT(0 0,1 1)', 'MULTILINESTRING((0 0,1 1))', 'MULTIPOLYGON(((0 0,1 0,1 1,0 0)))', 'GEOMETRYCOLLECTION(POINT(1 2))'),
};
const TYPES = Object.keys(VALUES);
const IDS = Array.from({ length: VALUES.JSON.length + 1 }, (_, at) => at + 1); // the last row is all NULL

async function scanned(source, table) {
  const rows = [];
  for await (const row of source.read.table(table)) rows.push(row);
  return rows;
}

/** Returns the table's values in forms that the driver does not convert. */
function contents(table) {
  const exact = (type, at) => `MD5(CAST(${/^FLOAT/.test(type) ? `CAST(c${at} AS DOUBLE)` : `c${at}`} AS BINARY)) AS \`${type}\``;
  return db.query(`SELECT id, ${TYPES.map(exact).join(', ')} FROM ${table} ORDER BY id`);
}

// A second unique key makes write.table use UPDATE instead of ON DUPLICATE KEY UPDATE.
for (const unique of ['', 'UNIQUE']) {
  const suffix = unique && ', with a second unique key';

  test(`every column type${suffix}`, async () => {
    const columns = `id INT PRIMARY KEY, u INT ${unique}, ${TYPES.map((type, at) => `c${at} ${type}`).join(', ')}`;
    for (const table of ['t', 'copy']) await db.execute(`CREATE OR REPLACE TABLE ${table} (${columns})`);
    for (const id of IDS) await db.execute(`INSERT INTO t VALUES (${id}, ${id}, ${TYPES.map((type) => VALUES[type][id - 1] ?? 'NULL')})`);
    const expected = await contents('t');
    for (const read of [() => db.read.table('t', IDS), () => scanned(db, 't'), () => db.transaction((tx) => scanned(tx, 't'))]) {
      const rows = await read();
      await db.execute('DELETE FROM copy');
      await db.write.table('copy', rows);
      assert.deepEqual(await contents('copy'), expected);
      await db.write.table('t', rows.map((row, at) => (at % 2 ? { ...row } : structuredClone(row))));
      assert.deepEqual(await contents('t'), expected);
    }
  });

  test(`invisible columns and the AUTO_INCREMENT key 0${suffix}`, async () => {
    await db.execute(`CREATE OR REPLACE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, u INT ${unique}, hidden INT INVISIBLE DEFAULT 7)`);
    await db.execute('INSERT INTO t (id, u, hidden) VALUES (1, 1, 10), (2, 2, 20), (3, 3, 30)');
    await db.execute('UPDATE t SET id = 0 WHERE id = 3');
    await db.write.table('t', [...(await scanned(db, 't')), { id: 2, u: 2, hidden: 21 }, { id: 1, u: 1 }, { id: 4, u: 4 }]);
    assert.deepEqual((await db.query('SELECT id, hidden FROM t ORDER BY id')).map(Object.values), [[0, 30], [1, 10], [2, 21], [4, 7]]);

    await db.execute(`CREATE OR REPLACE TABLE t (id INT INVISIBLE AUTO_INCREMENT PRIMARY KEY, u INT ${unique})`);
    await db.write.table('t', [{ u: 5 }]);
    await db.write.table('t', await db.read.table('t', [1]));
    assert.deepEqual(await scanned(db, 't'), [{ id: 1, u: 5 }]);
  });

  test(`a TIMESTAMP in the hour that repeats${suffix}`, async (t) => {
    const [{ known }] = await db.query("SELECT CONVERT_TZ('2024-01-01', '+00:00', 'Europe/Berlin') AS known");
    if (!known) return t.skip('the server has no time zone tables');
    await db.execute(`CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, u INT ${unique}, at TIMESTAMP(3) NULL ON UPDATE CURRENT_TIMESTAMP(3))`);
    await db.execute("SET GLOBAL time_zone = '+00:00'");
    await db.execute("INSERT INTO t VALUES (1, 1, '2024-10-27 00:30:00.5'), (2, 2, '2024-10-27 01:30:00.5'), (3, 3, '2024-10-27 01:30:00')");
    await db.execute("SET GLOBAL time_zone = 'Europe/Berlin'");
    const instants = async () => (await db.query('SELECT UNIX_TIMESTAMP(at) AS s FROM t ORDER BY id')).map(({ s }) => s && Number(s));
    await db.write.table('t', (await scanned(db, 't')).map((row) => ({ ...row, u: row.u + 10 })));
    assert.deepEqual(await instants(), [1729989000.5, 1729992600.5, 1729992600]);
    await db.write.table('t', [{ id: 1, at: null }, { id: 2, at: '2024-01-01 01:00:00' }, { id: 3 }]);
    assert.deepEqual(await instants(), [null, 1704067200, null]);
    await assert.rejects(db.write.table('t', [{ id: 2, at: 'never' }]), { errno: 1292 });
    return db.execute('SET GLOBAL time_zone = SYSTEM');
  });
}

test('changed values are written, and values are read in their usual forms', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, doc JSON, p POINT, f FLOAT)');
  await db.execute(`INSERT INTO t VALUES (1, '{"a": [1]}', POINT(1, 2), 0.1), (2, '"dark"', NULL, NULL), (3, 'null', NULL, NULL)`);
  const rows = await scanned(db, 't');
  assert.deepEqual(rows[0], { id: 1, doc: { a: [1] }, p: { x: 1, y: 2 }, f: 0.1 });
  rows[0].doc.a.push(2);
  rows[1].doc = null;
  rows[2].doc = true;
  await db.write.table('t', [...rows, { id: 4, doc: '{"text": 1}' }]);
  const docs = await db.query('SELECT CAST(doc AS CHAR) AS doc FROM t ORDER BY id');
  assert.deepEqual(docs.map(({ doc }) => doc), ['{"a":[1,2]}', null, 'true', '{"text": 1}']);
  await assert.rejects(db.write.table('t', [{ id: 1, doc: '{broken' }]), { errno: 4025 });
  await assert.rejects(db.write.table('t', [{ id: 1, p: { x: 5, y: 2 } }]), { errno: 1416 });
});

for (const [type, part, stored, changed] of [['DECIMAL(5,2)', 'id', '1', { id: 1 }], ['CHAR(1)', 'id', "'a'", { id: 'A' }], ['POINT', 'id(25)', 'POINT(1, 2)', {}]]) {
  test(`a copy keeps a JSON string if its ${type} key has another spelling`, async () => {
    await db.execute(`CREATE OR REPLACE TABLE t (id ${type} NOT NULL, j JSON, PRIMARY KEY (${part}))`);
    await db.execute(`INSERT INTO t VALUES (${stored}, '"12"')`);
    const rows = await scanned(db, 't');
    await db.write.table('t', [{ ...rows[0], ...changed }]);
    assert.deepEqual(await scanned(db, 't'), rows);
  });
}

test('serialized copies keep their values under long DECIMAL keys', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id DECIMAL(20,0) PRIMARY KEY, j JSON, b BLOB)');
  await db.execute(`INSERT INTO t VALUES (10000000000000000001, '"12"', x'ff'), (10000000000000000002, '"12"', '')`);
  const rows = await scanned(db, 't');
  await db.write.table('t', JSON.parse(JSON.stringify(rows)));
  assert.deepEqual(await scanned(db, 't'), rows);
});

test('transactions that write the same JSON row do not conflict', async () => {
  await db.execute('CREATE TABLE contended (id INT PRIMARY KEY, j JSON)');
  await db.execute("INSERT INTO contended VALUES (1, '{}')");
  const pool = await fauna.connect(process.env.FAUNA_DB_TEST);
  try {
    const write = (_, n) => pool.transaction((tx) => tx.write.table(`${NAME}.contended`, [{ id: 1, j: { n } }]));
    assert.deepEqual(await Promise.all(Array.from({ length: 40 }, write)), Array(40).fill(1));
  } finally {
    await pool.close();
  }
});

const selected = async (sql) => (await db.query(sql)).map((row) => Object.values(row).map(Number));

test('BIT and binary ENUM keys find their rows', async () => {
  for (const [type, first, unique] of [['BIT(64)', '18446744073709551615', 'UNIQUE'], ['BIT(9)', 300, ''], ["ENUM('x','é') CHARACTER SET binary", 2, 'UNIQUE']]) {
    await db.execute(`CREATE OR REPLACE TABLE t (k ${type} PRIMARY KEY, u INT ${unique}, j JSON)`);
    await db.execute(`INSERT INTO t VALUES (${first}, 1, '"42"'), (1, 2, 'null')`);
    const rows = await scanned(db, 't');
    assert.deepEqual(await db.read.table('t', rows), rows);
    await db.write.table('t', rows.map((row) => ({ ...row, u: row.u + 10 })));
    assert.deepEqual(await db.query('SELECT u, CAST(j AS CHAR) AS j FROM t ORDER BY u'), [{ u: 11, j: '"42"' }, { u: 12, j: 'null' }]);
  }
});

test('an ambiguous TIMESTAMP key is refused', async (t) => {
  const [{ known }] = await db.query("SELECT CONVERT_TZ('2024-01-01', '+00:00', 'Europe/Berlin') AS known");
  if (!known) return t.skip('the server has no time zone tables');
  await db.execute('CREATE OR REPLACE TABLE t (id INT, at TIMESTAMP(3), n INT, PRIMARY KEY (id, at))');
  await db.execute("SET GLOBAL time_zone = '+00:00'");
  await db.execute("INSERT INTO t VALUES (1, '2021-10-31 01:30:00.5', 1), (2, '2021-10-31 00:30:00.5', 2), (3, '2021-10-31 02:30:00', 3)");
  await db.execute("SET GLOBAL time_zone = 'Europe/Berlin'");
  const rows = (await scanned(db, 't')).map((row) => ({ ...row, n: row.n + 10 }));
  await assert.rejects(db.write.table('t', rows), { name: 'RangeError', message: /ambiguous/ });
  await db.write.table('t', rows.filter(({ id }) => id > 1));
  assert.deepEqual(await selected('SELECT UNIX_TIMESTAMP(at), n FROM t ORDER BY id'), [[1635643800.5, 1], [1635640200.5, 12], [1635647400, 13]]);
  return db.execute('SET GLOBAL time_zone = SYSTEM');
});

test('0 in an AUTO_INCREMENT column outside the primary key', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, v INT AUTO_INCREMENT, KEY (v))');
  await db.execute('INSERT INTO t VALUES (1, 1)');
  await db.execute('UPDATE t SET v = 0');
  await db.write.table('t', await scanned(db, 't'));
  assert.deepEqual(await selected('SELECT id, v FROM t'), [[1, 0]]);
});

test('ENUM and SET values that read as the empty string', async () => {
  await db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, e ENUM('a',''), s SET('','a'), plain ENUM('a'), n INT)");
  await db.execute("INSERT IGNORE INTO t VALUES (1, 'zz', 1, 'zz', 0), (2, '', 3, 'a', 0), (3, 'a', 0, 'a', 0)");
  await db.write.table('t', (await scanned(db, 't')).map((row) => ({ ...row, n: 1 })));
  const sql = 'SELECT e + 0, s + 0, plain + 0, n FROM t ORDER BY id';
  assert.deepEqual(await selected(sql), [[0, 1, 0, 1], [2, 3, 1, 1], [1, 0, 1, 1]]);
  await db.write.table('t', [{ id: 3, e: '', s: 'a', plain: 'a', n: 2 }]);
  assert.deepEqual((await selected(sql))[2], [2, 2, 1, 2]);
});

test('a scan throws when the driver refuses a column name', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, __proto__ INT)');
  await db.execute('INSERT INTO t VALUES (1, 1)');
  const pool = await fauna.connect(process.env.FAUNA_DB_TEST); // the error ends the connection
  try {
    await assert.rejects(scanned(pool, `${NAME}.t`), /__proto__/);
    await assert.rejects(pool.transaction((tx) => scanned(tx, `${NAME}.t`)), /__proto__/);
    assert.deepEqual(await pool.query('SELECT 1 AS one'), [{ one: 1 }]);
  } finally {
    await pool.close();
  }
});

test('a key that reads like another one overwrites nothing', async () => {
  await db.execute("CREATE OR REPLACE TABLE members (v SET('', 'a') PRIMARY KEY, n INT)");
  await db.execute('INSERT INTO members VALUES (0, 0), (1, 1)');
  await db.write.table('members', await scanned(db, 'members')).catch((problem) => assert.ok(problem instanceof RangeError));
  assert.deepEqual((await db.query('SELECT n FROM members ORDER BY v + 0')).map((row) => row.n), [0, 1]);
});

test('BEFORE INSERT triggers run only for new rows, also if the account cannot see them', async () => {
  await db.execute('CREATE TABLE triggered (id INT PRIMARY KEY, n INT)');
  await db.execute('CREATE TRIGGER r BEFORE INSERT ON triggered FOR EACH ROW SET NEW.id = NEW.id + 10, NEW.n = NEW.n + 1');
  const uri = Object.assign(new URL(process.env.FAUNA_DB_TEST), { username: NAME, pathname: NAME });
  await db.execute(`CREATE USER ${NAME} IDENTIFIED BY '${uri.password}'`);
  await db.execute(`GRANT SELECT, INSERT, UPDATE ON ${NAME}.* TO ${NAME}`);
  const limited = await fauna.connect(uri.href);
  try {
    for (const [id, writer] of [db, db, limited].entries()) await writer.write.table('triggered', [...(await scanned(writer, 'triggered')), { id, n: 0 }]);
    assert.deepEqual(await selected('SELECT * FROM triggered ORDER BY id'), [[10, 1], [11, 1], [12, 1]]);
  } finally {
    await limited.close();
    await db.execute(`DROP USER ${NAME}`);
  }
});

test('a row of a table without a primary key is not duplicated', async () => {
  for (const table of ['t', 'copy']) await db.execute(`CREATE OR REPLACE TABLE ${table} AS SELECT 1 AS n`);
  const rows = await scanned(db, 't');
  await assert.rejects(db.write.table(`${NAME}.t`, rows), { name: 'TypeError', message: /no primary key/ });
  await db.write.table('copy', rows);
  await db.execute('DELETE FROM t');
  await db.write.table('t', rows);
  assert.deepEqual(await selected('SELECT n FROM t'), [[1]]);
});

test('copies of rows with JSON keys', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (k VARCHAR(30) PRIMARY KEY CHECK (JSON_VALID(k)), n INT)');
  await db.execute(`INSERT INTO t VALUES ('"7"', 0), ('7.0', 0), ('null', 0), ('[1, 2]', 0)`);
  const rows = (await scanned(db, 't')).map((row) => ({ ...structuredClone(row), n: 1 }));
  await db.write.table('t', rows);
  assert.deepEqual(await selected('SELECT COUNT(*), SUM(n) FROM t'), [[4, 4]]);
  assert.deepEqual(await db.read.table('t', rows), rows);
});

test('a check sees the stored value of an invisible column', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, most INT INVISIBLE DEFAULT 0, n INT, CHECK (most >= n))');
  await db.execute('INSERT INTO t (id, most, n) VALUES (1, 5, 3)');
  await db.write.table('t', [{ id: 1, n: 4 }]);
  assert.deepEqual(await selected('SELECT most, n FROM t'), [[5, 4]]);
});

test('an unchanged row is found without the flag FOUND_ROWS', async () => {
  await db.execute('CREATE TABLE counted (c CHAR(36) PRIMARY KEY, a INT)');
  await db.execute('CREATE TRIGGER counted BEFORE INSERT ON counted FOR EACH ROW SET NEW.c = UUID()');
  await db.execute("INSERT INTO counted VALUES ('', 1)");
  const other = await fauna.connect({ uri: `${process.env.FAUNA_DB_TEST}/${NAME}`, flags: '-FOUND_ROWS' });
  try {
    await other.write.table('counted', [...(await scanned(other, 'counted')), { c: 'new', a: 2 }]);
    assert.deepEqual((await scanned(other, 'counted')).map((row) => row.a).sort(), [1, 2]);
  } finally {
    await other.close();
  }
});

test('statements follow USE', async () => {
  await db.execute(`CREATE OR REPLACE DATABASE ${NAME}_2`);
  for (const name of [`${NAME}_2`, NAME]) await db.execute(`CREATE OR REPLACE TABLE ${name}.t (id INT PRIMARY KEY, v TEXT)`);
  await db.transaction(async (tx) => {
    for (const name of [`${NAME}_2`, NAME]) {
      await tx.execute(`USE \`${name}\``);
      const rows = [{ id: 1, v: name }];
      await tx.write.table('t', rows);
      for (const read of [scanned(tx, 't'), tx.read.table('t', [1]), tx.query(`SELECT * FROM ${name}.t`)]) assert.deepEqual(await read, rows);
    }
  });
  await db.execute(`DROP DATABASE ${NAME}_2`);
});

test('a name with a leading space, a FLOAT and NULL in an AUTO_INCREMENT column are kept', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, f FLOAT, ` f` FLOAT, n INT AUTO_INCREMENT NULL, KEY (n))');
  await db.execute('INSERT INTO t VALUES (1, 0.1, 2.5, 1)');
  await db.execute('UPDATE t SET n = NULL');
  await db.write.table('t', await scanned(db, 't'));
  assert.deepEqual(await db.read.table('t', [1]), [{ id: 1, f: 0.1, ' f': 2.5, n: null }]);
});

test('a key that hides an empty member is not duplicated', async () => {
  await db.execute("CREATE OR REPLACE TABLE t (s SET('', 'a') PRIMARY KEY, n INT)");
  await db.execute('INSERT INTO t VALUES (3, 0)');
  await db.write.table('t', (await scanned(db, 't')).map((row) => ({ ...row, n: 1 })));
  assert.deepEqual(await selected('SELECT s + 0, n FROM t'), [[3, 1]]);
});

test('NaN is refused for a text column too', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, v TEXT)');
  await assert.rejects(db.write.table('t', [{ id: 1, v: NaN }]), TypeError);
});

test('an option that is null has its default', () => {
  assert.equal(require('../lib/options').read({ dateStrings: null }).pool.dateStrings, true);
});

test('a binary column with a JSON check keeps its bytes', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, k BLOB CHECK (json_valid(k)))');
  await db.execute("INSERT INTO t VALUES (1, x'22c3a922')");
  const [{ version }] = await db.query('SELECT VERSION() AS version');
  if (!version.includes('FaunaDB')) await db.execute("INSERT INTO t VALUES (2, x'22e922')"); // only MariaDB accepts it
  const before = await db.query('SELECT HEX(k) FROM t ORDER BY id');
  await db.write.table('t', await scanned(db, 't'));
  await db.write.table('t', (await scanned(db, 't')).map((row) => ({ ...row })));
  assert.deepEqual(await db.query('SELECT HEX(k) FROM t ORDER BY id'), before);
});

test('a composite key in another character set finds its row', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (v VARCHAR(9) CHARSET latin1, id INT, j JSON, PRIMARY KEY (v, id))');
  await db.execute("INSERT INTO t SELECT 'Köln', seq, '12345678901234567890' FROM seq_1_to_1100");
  await db.write.table('t', (await scanned(db, 't')).map((row) => ({ ...row })));
  assert.deepEqual(await selected("SELECT COUNT(*) FROM t WHERE j LIKE '%567890'"), [[1100]]);
});

test('a row never overwrites another whose key differs only in its prefix', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (a VARCHAR(20) COLLATE utf8mb4_unicode_ci, n INT, h INT INVISIBLE, PRIMARY KEY (a(6)))');
  await db.execute("INSERT INTO t VALUES ('Straßen', 1), ('Strassen', 2)");
  await db.write.table('t', await scanned(db, 't')).catch((problem) => assert.ok(problem instanceof RangeError));
  assert.deepEqual(await selected('SELECT n FROM t ORDER BY n'), [[1], [2]]);
});
