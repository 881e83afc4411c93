// These tests run on the server in FAUNA_DB_TEST (mysql://user:password@host:port), in a fresh database.  They also run on
// MariaDB, except for FaunaDB's own features.
'use strict';

const assert = require('node:assert/strict');
const { after, before, beforeEach, test } = require('node:test');
const fauna = require('..');

const NAME = 'node `client`';
const address = new URL(process.env.FAUNA_DB_TEST);
const options = {
  dialect: 'mysql', host: address.hostname, port: Number(address.port), user: address.username,
  password: decodeURIComponent(address.password),
};
let db;
let isFaunaDB;

before(async () => {
  const first = await fauna.connect(options);
  await first.execute(`DROP DATABASE IF EXISTS \`${NAME.replaceAll('`', '``')}\``);
  await first.execute(`CREATE DATABASE \`${NAME.replaceAll('`', '``')}\` CHARACTER SET utf8mb4`);
  const [{ version }] = await first.query('SELECT VERSION() AS version');
  isFaunaDB = version.includes('FaunaDB');
  await first.close();
  db = await fauna.connect({ ...options, database: NAME });
});

after(async () => {
  await db.execute(`DROP DATABASE \`${NAME.replaceAll('`', '``')}\``);
  await db.close();
});

beforeEach(async () => {
  const tables = await db.query('SHOW TABLES');
  await db.transaction(async (tx) => {
    await tx.execute('SET foreign_key_checks = 0');
    for (const row of tables) await tx.execute(`DROP TABLE \`${Object.values(row)[0].replaceAll('`', '``')}\``);
    await tx.execute('SET foreign_key_checks = 1');
  });
});

const onFaunaDB = (name, work) => test(name, async (t) => (isFaunaDB ? work(t) : t.skip('only FaunaDB has it')));

async function all(table) {
  const rows = [];
  for await (const row of db.read.table(table)) rows.push(row);
  return rows;
}

test('a program that writes and reads a table called table', async () => {
  await db.execute('CREATE TABLE `table` (id INT PRIMARY KEY, name VARCHAR(20))');
  const { write, read } = db;
  const data = [{ id: 2, name: 'two' }, { id: 1, name: 'one' }];
  assert.equal(await write.table('table', data.slice()), 2);
  assert.deepEqual(await read.table('table', data.slice()), data);
  assert.deepEqual(await read.table('table', [1, 3, 2, 1]), [data[1], data[0], data[1]]);
  assert.deepEqual(await read.table('table', []), []);
  assert.equal(await write.table('table', []), 0);
  assert.deepEqual(await all('table'), [data[1], data[0]]);
});

test('rows are replaced by primary key alone', async () => {
  await db.execute("CREATE TABLE users (id INT AUTO_INCREMENT PRIMARY KEY, mail VARCHAR(40) UNIQUE, n INT NOT NULL DEFAULT 7)");
  await db.execute('CREATE TABLE posts (id INT PRIMARY KEY, user INT, FOREIGN KEY (user) REFERENCES users (id) ON DELETE CASCADE)');
  await db.write.table('users', [{ id: 1, mail: 'a', n: 1 }, { id: 2, mail: 'b', n: 2 }]);
  await db.write.table('posts', [{ id: 1, user: 1 }]);

  assert.equal(await db.write.table('users', [{ id: 1, mail: 'c' }, { mail: 'd' }]), 2);
  const replaced = [{ id: 1, mail: 'c', n: 7 }, { id: 2, mail: 'b', n: 2 }];
  assert.deepEqual(await db.read.table('users', [1, 2]), replaced); // what is not named has its default
  assert.deepEqual(await db.query("SELECT n FROM users WHERE mail = 'd'"), [{ n: 7 }]);
  assert.deepEqual(await all('posts'), [{ id: 1, user: 1 }]); // the row was not removed meanwhile

  // Neither a new row nor one that is there takes another row's unique value, and then nothing is written.
  for (const row of [{ id: 9, mail: 'b' }, { id: 1, mail: 'b' }]) {
    await assert.rejects(db.write.table('users', [{ id: 2, mail: 'z' }, { id: 5, mail: 'x' }, { id: 6, mail: 'x' }]), { errno: 1062 });
    await assert.rejects(db.write.table('users', [{ id: 5, mail: 'x' }, row]), { errno: 1062 });
    assert.deepEqual(await db.read.table('users', [1, 2, 5, 9]), replaced);
  }
});

test('a table with nothing but its key, and one without a key', async () => {
  await db.execute('CREATE TABLE tags (post INT, tag VARCHAR(20), PRIMARY KEY (post, tag))');
  const tags = [{ post: 1, tag: 'x' }, { post: 1, tag: 'y' }];
  assert.equal(await db.write.table('tags', tags), 2);
  assert.equal(await db.write.table('tags', tags), 2);
  assert.deepEqual(await all('tags'), tags);
  await db.execute('CREATE TABLE log (line TEXT)');
  await db.write.table('log', [{ line: 'a' }]);
  await db.write.table('log', [{ line: 'a' }]);
  assert.equal((await all('log')).length, 2);
  await assert.rejects(db.read.table('log', [1]), /no primary key/);
});

test('composite keys are in the order of the key', async () => {
  await db.execute('CREATE TABLE stock (n INT, place VARCHAR(20), sku BIGINT, PRIMARY KEY (sku, place))');
  const rows = [{ n: 5, place: 'Köln', sku: 2 }, { n: 1, place: 'Basel', sku: 1 }, { n: 3, place: 'Köln', sku: 1 }];
  await db.write.table('stock', rows);
  assert.deepEqual(await db.read.table('stock', [[2, 'Köln'], [1, 'Basel'], [2, 'Basel'], { sku: 1, place: 'Köln' }]), rows);
  await assert.rejects(db.read.table('stock', [1]), /keys\[0\].*sku, place/);
});

test('every type comes back as it was given', async () => {
  await db.execute(`CREATE TABLE t (id BIGINT UNSIGNED PRIMARY KEY, big BIGINT, price DECIMAL(30,10), d DATE, at DATETIME(6), ts TIMESTAMP(6) NULL,
    t TIME(3), y YEAR, f DOUBLE, ok TINYINT(1), bits BIT(9), bytes BLOB, txt TEXT, e ENUM('a','b'))`);
  const row = {
    id: '18446744073709551615', big: '-9007199254740993', price: '12345678901234567890.0123456789', d: '2024-02-29',
    at: '2024-02-29 23:59:59.123456', ts: '2024-02-29 23:59:59.000001', t: '-10:11:12.500', y: 2024, f: 0.1, ok: 1,
    bits: Buffer.from([1, 2]), bytes: Buffer.from([0, 255, 39, 92]), txt: "Zoë's 😀 \\ ? `x` \r\n", e: 'b',
  };
  const empty = Object.fromEntries(Object.keys(row).map((name) => [name, null]));
  await db.write.table('t', [row, { ...empty, id: 5 }]);
  assert.deepEqual(await db.read.table('t', [18446744073709551615n, 5]), [row, { ...empty, id: 5 }]);
  await db.write.table('t', await db.read.table('t', ['18446744073709551615']));
  assert.deepEqual(await db.read.table('t', [row]), [row]);
  await db.write.table('t', [{ id: 6, big: -9007199254740993n, at: new Date(2024, 1, 29, 12, 30), txt: 5, ok: true }]);
  const [other] = await db.read.table('t', [6]);
  assert.deepEqual([other.big, other.at, other.txt, other.ok], ['-9007199254740993', '2024-02-29 12:30:00.000000', '5', 1]);
});

test('keys of every type', async () => {
  const keys = {
    'BIGINT': ['-9007199254740993', 7], 'DECIMAL(20,2)': ['1.50', '12345678901234567.25'], 'DATE': ['2024-02-29', '1000-01-01'],
    'DATETIME(6)': ['2024-02-29 23:59:59.123456', '2024-02-29 00:00:00.000000'], 'VARBINARY(16)': [Buffer.from([0, 255]), Buffer.from([1])],
    'BINARY(2)': [Buffer.from([0, 255]), Buffer.from([1, 0])], 'VARCHAR(20)': ['x', ''], 'CHAR(5)': ['名', "'"],
  };
  for (const [type, values] of Object.entries(keys)) {
    await db.execute(`CREATE OR REPLACE TABLE k (id ${type} PRIMARY KEY, n INT)`);
    await db.write.table('k', values.map((id, n) => ({ id, n })));
    await db.write.table('k', values.map((id, n) => ({ id, n: n + 1 })));
    assert.deepEqual(await db.read.table('k', [...values].reverse()), [{ id: values[1], n: 2 }, { id: values[0], n: 1 }], type);
  }
});

test('keys are equal by the rules of the server', async () => {
  await db.execute('CREATE TABLE words (id VARCHAR(20) PRIMARY KEY, n INT)');
  await db.write.table('words', [{ id: 'One', n: 1 }, { id: '7', n: 7 }, { id: 'one', n: 2 }]);
  assert.deepEqual((await db.read.table('words', ['ONE', 7, 'one', 'One'])).map((row) => row.n), [2, 7, 2, 2]);
  await db.execute('CREATE TABLE prices (id DECIMAL(5,2) PRIMARY KEY)');
  await db.write.table('prices', [{ id: 1.5 }]);
  assert.equal((await db.read.table('prices', [1.5, '1.5', '1.50'])).length, 3);
  await db.execute('CREATE TABLE numbers (id INT PRIMARY KEY)');
  await db.write.table('numbers', [{ id: 0 + 1 }, { id: -0 + 3 }]);
  await db.execute('UPDATE numbers SET id = 0 WHERE id = 1');
  assert.deepEqual(await db.read.table('numbers', ['x', '3x', 1.5, '', null, '03', 0]), [{ id: 3 }, { id: 0 }]); // no text is 0
});

test('documents', async () => {
  await db.execute('CREATE TABLE docs (id INT PRIMARY KEY, doc JSON)');
  await db.write.table('docs', [{ id: 1, doc: { a: [1, "'"] } }, { id: 2, doc: [1, 2] }]);
  const docs = (await db.read.table('docs', [1, 2])).map(({ doc }) => (typeof doc === 'string' ? JSON.parse(doc) : doc));
  assert.deepEqual(docs, [{ a: [1, "'"] }, [1, 2]]);
});

test('names that need quoting, and generated columns', async () => {
  for (const name of ['select', 'a b', 'a`b', 'ä名', 'a.b', "it's"]) {
    const quoted = `\`${name.replaceAll('`', '``')}\``;
    await db.execute(`CREATE TABLE ${quoted} (${quoted} INT PRIMARY KEY, \`key\` INT, twice INT AS (\`key\` * 2))`);
    await db.write.table(name, [{ [name]: 1, key: 2 }]);
    await db.write.table(name, await db.read.table(name, [1]));
    assert.deepEqual(await all(name), [{ [name]: 1, key: 2, twice: 4 }]);
  }
  await assert.rejects(db.write.table('no.where', [{ id: 1 }]), (problem) => [1049, 1146].includes(problem.errno));
  await assert.rejects(db.write.table('select', [{ select: 1, other: 1 }]), /rows\[0\].*'other'/);
});

test('ten thousand rows at once', async () => {
  await db.execute('CREATE TABLE many (id INT PRIMARY KEY, name VARCHAR(20), price DECIMAL(10,2))');
  const rows = Array.from({ length: 10_000 }, (_, id) => ({ id, name: `name ${id}`, price: (id / 100).toFixed(2) }));
  assert.equal(await db.write.table('many', rows), 10_000);
  assert.equal(await db.write.table('many', rows.map((row) => ({ ...row, name: 'x' }))), 10_000);
  const back = [...rows].reverse();
  assert.deepEqual(await db.read.table('many', back.map((row) => row.id)), back.map((row) => ({ ...row, name: 'x' })));
  let seen = 0;
  for await (const row of db.read.table('many')) {
    assert.equal(row.id, seen++);
    if (seen === 5000) break; // the rest is not waited for
  }
  assert.equal((await db.query('SELECT COUNT(*) AS n FROM many'))[0].n, 10_000);
  await assert.rejects(db.write.table('many', [...rows.map((row) => ({ ...row, name: 'y' })), { id: 1, price: 'x' }]));
  assert.equal((await db.query("SELECT COUNT(*) AS n FROM many WHERE name = 'y'"))[0].n, 0);
});

test('query and execute', async () => {
  await db.execute('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(20))');
  const inserted = await db.query('INSERT INTO t (a) VALUES (?), (?)', ["it's", '?']);
  assert.deepEqual([[...inserted], inserted.affectedRows, inserted.insertId], [[], 2, 1]);
  assert.equal(await db.execute('UPDATE t SET a = ? WHERE id = ?', ['b', 1]), 1);
  for (const list of ['IN ?', 'IN (?)']) {
    assert.deepEqual(await db.query(`SELECT id, '?' AS q FROM t WHERE id ${list} AND a <> ?`, [[1, 2], 'b']), [{ id: 2, q: '?' }]);
  }
  assert.deepEqual(await db.query('SELECT id FROM t WHERE (id, a) IN (?)', [[[1, 'b'], [2, 'b']]]), [{ id: 1 }]);
  assert.deepEqual((await db.query('SELECT id AS `x y` FROM t LIMIT 0')).columns, ['x y']);
  assert.deepEqual(await db.query("SELECT a FROM t WHERE a = ?", "' OR 1 = 1 -- "), []);
  await assert.rejects(db.query('SELECT * FROM t WHERE a = ?', [undefined]), TypeError);
  await assert.rejects(db.query('SELECT ?', [NaN]), /NaN/);
  await assert.rejects(db.query('SELECT ?', [new Date('x')]), /invalid Date/);
  await assert.rejects(db.query('SELECT * FROM t WHERE id IN ?', [[]]), /empty list/);
  await assert.rejects(db.query('SELECT * FROM nowhere'), { errno: 1146, sqlState: '42S02', retryable: false });
});

test('a transaction is there for all or not at all', async () => {
  await db.execute('CREATE TABLE t (id INT PRIMARY KEY, n INT)');
  const kept = await db.transaction(async (tx) => {
    await tx.write.table('t', [{ id: 1, n: 1 }]);
    await assert.rejects(tx.write.table('t', [{ id: 2, n: 1 }, { id: 3, n: 'x' }]));
    await assert.rejects(tx.savepoint(async () => { await tx.execute('DELETE FROM t'); throw new Error('no'); }), /no/);
    assert.deepEqual(await all('t'), []); // of others
    for await (const row of tx.read.table('t')) await tx.execute('UPDATE t SET n = 5 WHERE id = ?', [row.id]);
    return tx.read.table('t', [1, 2, 3]);
  }, { isolation: 'SERIALIZABLE' });
  assert.deepEqual(kept, [{ id: 1, n: 5 }]);
  let escaped;
  await assert.rejects(db.transaction(async (tx) => { escaped = tx; await tx.execute('DELETE FROM t'); throw new Error('changed my mind'); }), /mind/);
  assert.deepEqual(await all('t'), kept);
  await assert.rejects(escaped.query('SELECT 1'), /has ended/);
  await assert.rejects(db.transaction((tx) => tx.execute('DELETE FROM t'), { readOnly: true }), { errno: 1792 });
  await assert.rejects(db.transaction(() => 1, { isolation: 'x; DROP TABLE t' }), /isolation/);
});

test('a transaction that loses against another is run again', async () => {
  await db.execute('CREATE TABLE t (id INT PRIMARY KEY, n INT)');
  await db.write.table('t', [{ id: 1, n: 0 }]);
  const add = () => db.transaction(async (tx) => {
    const [{ n }] = await tx.query('SELECT n FROM t WHERE id = 1 FOR UPDATE');
    await tx.execute('UPDATE t SET n = ? WHERE id = 1', [n + 1]);
  }, { attempts: 20 });
  await Promise.all(Array.from({ length: 30 }, add));
  assert.deepEqual(await all('t'), [{ id: 1, n: 30 }]);
});

test('many writers of the same rows', async () => {
  await db.execute('CREATE TABLE t (id INT PRIMARY KEY, n INT)');
  const ids = Array.from({ length: 50 }, (_, id) => id);
  await Promise.all(ids.slice(0, 8).map((n) => db.write.table('t', ids.map((id) => ({ id, n })))));
  const rows = await all('t');
  assert.deepEqual([rows.length, new Set(rows.map((row) => row.n)).size], [50, 1]);
});

test('a connection that is lost is an error once', async () => {
  const other = await fauna.connect({ ...options, database: NAME });
  await other.execute('CREATE TABLE t (id INT PRIMARY KEY)');
  await assert.rejects(other.transaction(async (tx) => {
    await tx.execute('INSERT INTO t VALUES (1)');
    const [{ id }] = await tx.query('SELECT CONNECTION_ID() AS id');
    await db.execute(`KILL ${id}`);
    await tx.execute('INSERT INTO t VALUES (2)');
  }), Error);
  assert.deepEqual(await other.query('SELECT * FROM t'), []);
  await other.close();
  await other.close();
  await assert.rejects(other.query('SELECT 1'), /closed/);
});

test('what connect refuses', async () => {
  await assert.rejects(fauna.connect({ ...options, password: 'wrong' }), { errno: 1045 });
  await assert.rejects(fauna.connect({ ...options, dialect: 'postgres' }), /dialect/);
  await assert.rejects(fauna.connect(`mysql://${address.host}/?tls=require`), /option ssl/);
  await assert.rejects(fauna.connect(), /options/);
  await assert.rejects(fauna.connect({ ...options, database: 'no such database' }), { errno: 1049 });
});

test('a call does not wait for ever when all connections are taken', async () => {
  const small = await fauna.connect({ ...options, connectionLimit: 1, acquireTimeout: 100 });
  await small.transaction(async () => assert.rejects(small.query('SELECT 1'), /no connection was free/));
  assert.deepEqual(await small.query('SELECT 1 AS n'), [{ n: 1 }]);
  await small.close();
});

onFaunaDB('history, and the database as it was', async () => {
  await db.execute('CREATE TABLE stock (place INT, sku VARCHAR(20), n INT, PRIMARY KEY (sku, place))');
  await db.write.table('stock', [{ place: 1, sku: 'A1', n: 5 }]);
  await db.execute('UPDATE stock SET n = 0');
  const versions = await db.history('stock', 'A1', 1);
  assert.deepEqual(versions.map(({ op, n, row_end: end }) => [op, n, end === null]), [['UPDATE', 0, true], ['INSERT', 5, false]]);
  assert.deepEqual(await db.history('stock', ['A1', 1]), versions);
  const before = db.asOf(versions[1].row_start);
  assert.deepEqual(await before.query('SELECT n FROM stock'), [{ n: 5 }]);
  assert.deepEqual(await before.query('SELECT n FROM stock WHERE sku IN ? AND n > ?', [['A1'], 1]), [{ n: 5 }]);
  assert.deepEqual(await db.asOf(new Date()).query('SELECT n FROM stock'), [{ n: 0 }]);
  await assert.rejects(before.query('DELETE FROM stock'), /SELECT/);
  assert.throws(() => db.asOf("' OR 1"), /YYYY-MM-DD/);
});

onFaunaDB('history keeps a column that has the name of one of its own', async () => {
  await db.execute('CREATE TABLE lent (id INT PRIMARY KEY, user VARCHAR(9))');
  await db.execute("INSERT INTO lent VALUES (1, 'ann')");
  const [version] = await db.history('lent', 1);
  assert.match(version.user, /^root@/);
  assert.equal(version.user_2, 'ann');
});

onFaunaDB('calls that overlap in a transaction stay inside it, and outside each other', async () => {
  await db.execute('CREATE TABLE purse (id INT PRIMARY KEY, gold INT CHECK (gold >= 0))');
  await db.execute('CREATE TABLE bought (name VARCHAR(9))');
  await db.execute('INSERT INTO purse VALUES (1, 100)');
  const buy = (tx, name, price) =>
    Promise.all([tx.execute('UPDATE purse SET gold = gold - ?', [price]), tx.execute('INSERT INTO bought VALUES (?)', [name])]);
  let attempt = 0;
  const conflicting = async (tx) => {
    await tx.query('SELECT * FROM purse');
    if (!attempt++) await db.execute('UPDATE purse SET gold = 90');
    await buy(tx, 'rope', 10).catch(() => {});
  };
  await db.transaction(conflicting, { attempts: 2 });
  await db.transaction((tx) =>
    Promise.allSettled([tx.savepoint(() => buy(tx, 'sword', 400)), tx.savepoint(() => buy(tx, 'lamp', 40)), buy(tx, 'map', 1)]),
  );
  assert.deepEqual((await db.query('SELECT name FROM bought ORDER BY name')).map(({ name }) => name), ['lamp', 'map', 'rope']);
  assert.deepEqual(await db.query('SELECT gold FROM purse'), [{ gold: 39 }]);
});

onFaunaDB('where the slots are', async () => {
  await db.execute('CREATE TABLE spread (id INT PRIMARY KEY, u INT)');
  await db.execute('CREATE TABLE by_user (id INT PRIMARY KEY, u INT, v INT) PARTITION BY KEY (v, u)');
  await db.execute("CREATE TABLE everywhere (id INT PRIMARY KEY) COMMENT = 'SINGLE' BROADCAST");
  await db.execute('CREATE TABLE here (id INT PRIMARY KEY) SINGLE');
  const shards = await db.shard.config();
  assert.equal(shards.reduce((sum, each) => sum + each.slots, 0), 16384);
  assert.deepEqual((await fauna.shard.config(null, 0)).slot_ranges, shards[0].slot_ranges);
  assert.equal(await fauna.shard.config(null, shards.length), null);
  const { slots, slot_ranges } = shards[0];
  assert.deepEqual(await fauna.shard.config('spread', 0), { shard: 0, placement: 'KEY', key: ['id'], slots, slot_ranges });
  assert.deepEqual((await db.shard.config('by_user')).map((each) => each.key), shards.map(() => ['v', 'u']));
  assert.deepEqual((await db.shard.config('everywhere')).map((each) => [each.placement, each.slots]), shards.map(() => ['BROADCAST', 16384]));
  assert.deepEqual((await db.shard.config('here')).map((each) => each.shard), [0]);
  await assert.rejects(db.shard.config('nowhere'), { errno: 1146 });
  await assert.rejects(db.shard.config(null, -1), /shard/);
  // A row whose shard key changes goes to its new shard.
  await db.write.table('by_user', [{ id: 1, u: 1, v: 1 }, { id: 2, u: 2, v: 2 }]);
  await db.write.table('by_user', [{ id: 1, u: 7, v: 8 }, { id: 3, u: 2, v: 2 }]);
  assert.deepEqual(await db.read.table('by_user', [1, 2, 3]), [{ id: 1, u: 7, v: 8 }, { id: 2, u: 2, v: 2 }, { id: 3, u: 2, v: 2 }]);
});

test('as a module of ECMAScript', async () => {
  const { connect, shard } = await import('../lib/index.js');
  assert.equal(connect, fauna.connect);
  assert.equal(shard, fauna.shard);
});

test('a write is committed although the global autocommit is off', async () => {
  await db.execute('CREATE TABLE committed (n INT)');
  await db.execute('SET GLOBAL autocommit = 0');
  try {
    const other = await fauna.connect({ ...options, database: NAME });
    await other.execute('INSERT INTO committed VALUES (1)');
    await other.close();
    assert.deepEqual(await db.query('SELECT n FROM committed'), [{ n: 1 }]);
  } finally {
    await db.execute('SET GLOBAL autocommit = 1');
  }
});

onFaunaDB('nothing commits after any error that has rolled the transaction back', async () => {
  await db.execute('CREATE TABLE halves (id INT PRIMARY KEY)');
  await db.execute("CREATE PROCEDURE give_up() BEGIN ROLLBACK; SIGNAL SQLSTATE '45000'; END");
  const work = async (tx) => {
    await tx.execute('INSERT INTO halves VALUES (1)');
    await tx.execute('CALL give_up()').catch(() => {});
    await tx.execute('INSERT INTO halves VALUES (2)');
  };
  await assert.rejects(db.transaction(work), { errno: 1644 });
  assert.deepEqual(await db.query('SELECT * FROM halves'), []);
});

test('each call has a fresh session', async () => {
  await db.execute('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY) SELECT 1 AS id');
  await db.execute('CREATE TRIGGER sets BEFORE INSERT ON t FOR EACH ROW SET @tenant = 1');
  await db.execute('CREATE FUNCTION enter() RETURNS INT RETURN @tenant := 2');
  await db.execute('CREATE OR REPLACE ROLE pooled');
  const one = await fauna.connect({ ...options, database: NAME, connectionLimit: 1 });
  const session = () => one.query(
    `SELECT @tenant, @@autocommit, @@time_zone, @@collation_connection, DATABASE(), CURRENT_ROLE(), LAST_INSERT_ID(),
     IS_USED_LOCK('pooled'), (SELECT MIN(id) FROM t), ?`, ['名'],
  );
  try {
    const fresh = await session();
    for (const statement of [
      "SET @tenant = 7, autocommit = 0, time_zone = '+05:00'", 'SET NAMES latin1', 'CREATE TEMPORARY TABLE t (id INT)',
      "SELECT GET_LOCK('pooled', 0)", 'SELECT COUNT(enter ())', 'SELECT 1 INTO @tenant', 'INSERT INTO t VALUES (NULL)', 'SET ROLE pooled',
    ]) {
      await one.execute(statement);
      assert.deepEqual(await session(), fresh, statement);
    }
    for (const statement of ['USE information_schema', 'LOCK TABLES t AS other READ', 'BEGIN']) {
      await assert.rejects(one.execute(statement), { name: 'TypeError', message: /fresh session/ });
      await one.transaction((tx) => tx.execute(statement));
      assert.deepEqual(await session(), fresh, statement);
    }
  } finally {
    await one.close();
    await db.execute('DROP ROLE pooled');
  }
});

test('Temporal and other value objects are sent as values', async () => {
  class Wrapped {
    constructor(form) { this.toJSON = () => form; }
  }
  const instant = Temporal.Instant.from('2026-03-04T05:06:07.123456789Z');
  const east = await fauna.connect({ ...options, database: NAME, timezone: '+08:00' });
  try {
    for (const [type, value, stored, other] of [
      ['DATE', Temporal.PlainDate.from('2026-03-04').withCalendar('japanese'), '2026-03-04', '2020-03-04'],
      ['DATETIME(6)', Temporal.PlainDateTime.from('2026-03-04T05:06:07.000008'), '2026-03-04 05:06:07.000008', '2020-03-04'],
      ['DATETIME(6)', instant, '2026-03-04 13:06:07.123456', '2026-03-04 13:06:07'],
      ['DATETIME(6)', instant.toZonedDateTimeISO('America/Lima'), '2026-03-04 13:06:07.123456', '2020-03-04'],
      ['DATETIME', new Wrapped('2026-03-04T05:06:07.000Z'), '2026-03-04 13:06:07', '2026-03-04 05:06:07'],
      ['TIME', Temporal.PlainTime.from('05:06'), '05:06:00', '00:00'],
      ['TIME(3)', Temporal.Duration.from('-P2DT90M0.5S'), '-49:30:00.500', '-50:00'],
      ['DECIMAL(10,2)', new Wrapped('1.50'), '1.50', '0'],
      ['INT', new Wrapped('7'), 7, 0],
      ['VARCHAR(20)', new URL('https://a.example/'), 'https://a.example/', ''],
    ]) {
      await east.execute(`CREATE OR REPLACE TABLE t (k ${type} PRIMARY KEY)`);
      await east.execute('INSERT INTO t VALUES (?), (?)', [value, other]);
      assert.equal(await east.execute('DELETE FROM t WHERE k >= ?', value), 1, type);
      await east.write.table('t', [{ k: value }]);
      for (const found of [east.read.table('t', [value]), east.query('SELECT k FROM t WHERE k IN ?', [[value]])]) {
        assert.deepEqual(await found, [{ k: stored }]);
      }
    }
  } finally {
    await east.close();
  }
  for (const value of [
    Temporal.PlainYearMonth.from('2026-03'), Temporal.Duration.from('P1M'), Temporal.PlainDate.from('+012026-03-04'), new Map(),
    new Wrapped(null), new Wrapped(NaN), Symbol('a'), () => 1,
  ]) {
    await assert.rejects(db.execute('DELETE FROM t WHERE k <> ?', [value]), { name: 'TypeError', message: /cannot be expressed/ });
    await assert.rejects(db.write.table('t', [{ k: value }]), { name: 'TypeError', message: /cannot be expressed/ });
  }
  if (!isFaunaDB) return;
  const [{ now }] = await db.query('SELECT UTC_TIMESTAMP(6) AS now');
  await db.execute('DELETE FROM t');
  const then = Temporal.PlainDateTime.from(now).toZonedDateTime('UTC');
  for (const moment of [then, then.toInstant()]) assert.equal((await db.asOf(moment).query('SELECT * FROM t')).length, 2);
});

test('a duration in INTERVAL is an amount of its unit', async () => {
  const add = async (form, text) => (await db.query(`SELECT CAST(TIMESTAMP'2026-01-01 00:00:00' + ${form} AS DATETIME(1)) AS x`, [Temporal.Duration.from(text)]))[0].x;
  for (const [unit, text, sum] of [
    ['DAY', 'P2D', '2026-01-03 00:00:00.0'], ['day', 'P9W', '2026-03-05 00:00:00.0'], ['MINUTE', 'PT15M', '2026-01-01 00:15:00.0'],
    ['SECOND', '-PT90.5S', '2025-12-31 23:58:29.5'], ['MONTH', 'P1Y1M', '2027-02-01 00:00:00.0'], ['HOUR_SECOND', 'PT90M', '2026-01-01 01:30:00.0'],
  ]) {
    assert.equal((await add(`INTERVAL /* ? */ ? ${unit}`, text)).padEnd(21, '.0'), sum);
  }
  for (const [form, text] of [
    ['INTERVAL ? DAY', 'PT1H'], ['INTERVAL ? DAY', 'P1M'], ['INTERVAL ? MONTH', 'P30D'], ['INTERVAL ? DAY_HOUR', 'P1D'],
    ['INTERVAL 2 * (?) DAY', 'P1D'], ['INTERVAL ? * 2 DAY', 'P1D'], ['ADDDATE(NOW(), ?)', 'P1D'],
  ]) {
    await assert.rejects(add(form, text), { name: 'TypeError', message: /cannot be expressed/ });
  }
});

test('an integer is stored with all its digits', async () => {
  await db.execute('CREATE OR REPLACE TABLE t (s VARCHAR(30))');
  await db.execute('INSERT INTO t VALUES (?), (?), (?)', [4111111111111111, -1e15, 0.5]);
  assert.deepEqual((await db.query('SELECT s FROM t')).map(({ s }) => s).sort(), ['-1000000000000000', '0.5', '4111111111111111']);
});

test('a TIMESTAMP stores the instant, whatever the zones of client and session', async (t) => {
  const { TZ } = process.env;
  t.after(() => (TZ === undefined ? delete process.env.TZ : (process.env.TZ = TZ)));
  process.env.TZ = 'America/New_York';
  const instant = Temporal.Instant.from('2026-07-01T23:30:00.125Z');
  await db.execute('CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP(3) NULL)');
  for (const zone of ['SYSTEM', '+05:30']) {
    await db.transaction(async (tx) => {
      await tx.execute('SET time_zone = ?', [zone]);
      await tx.execute('REPLACE INTO t VALUES (1, ?), (2, ?)', [instant, new Date(instant.epochMilliseconds)]);
      await tx.write.table('t', [{ id: 3, ts: instant }, ...(await tx.read.table('t', [1, 2]))]);
      const rows = await tx.query('SELECT UNIX_TIMESTAMP(ts) AS u FROM t WHERE ts = ?', [instant]);
      assert.deepEqual(rows.map(({ u }) => u * 1000), Array(3).fill(instant.epochMilliseconds));
    });
  }
});
