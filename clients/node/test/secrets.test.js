// HASHED and ENCRYPTED columns.  FAUNA_DB_TEST names a FaunaDB server that has a master key.
'use strict';

const assert = require('node:assert/strict');
const { test } = require('node:test');
const fauna = require('..');

test('hashes and masks are not written back', async () => {
  const uri = new URL(process.env.FAUNA_DB_TEST);
  const root = await fauna.connect({ uri: uri.href });
  await root.execute('CREATE DATABASE s');
  await root.execute('CREATE TABLE s.t (id INT PRIMARY KEY, p VARCHAR(50) HASHED, e INT ENCRYPTED, n INT, j JSON ENCRYPTED)');
  await root.execute("INSERT INTO s.t VALUES (1, 'word', 5, 0, '[1]')");
  await root.execute("CREATE USER masked IDENTIFIED BY 'word'");
  await root.execute('GRANT SELECT, INSERT, UPDATE ON s.t TO masked');
  const masked = await fauna.connect({ uri: Object.assign(uri, { username: 'masked', password: 'word' }).href });
  try {
    for (const db of [root, masked]) {
      const [row] = await db.read.table('s.t', [1]);
      await db.write.table('s.t', [{ ...row, n: row.n + 1 }]);
    }
    for (const rows of [masked.query('SELECT * FROM s.t'), masked.read.table('s.t', [1]), Array.fromAsync(masked.read.table('s.t'))]) {
      assert.equal((await rows)[0].j, '<secret>');
    }
    const [{ e, n, j }] = await root.query("SELECT e, n, j FROM s.t WHERE id = 1 AND p = 'word'");
    assert.deepEqual([e, n, j], [5, 2, [1]]);
  } finally {
    await Promise.all([root.close(), masked.close()]);
  }
});
