// What the types must allow, and with @ts-expect-error what they must not.  Only tsc reads this file.
import fauna = require('..');

interface Stock { sku: string; n: number }

export async function allowed(): Promise<void> {
  const db: fauna.Database = await fauna.connect({ dialect: 'mysql', host: '127.0.0.1', port: 3306, user: 'root', password: 'x' });
  await fauna.connect('mysql://root:x@127.0.0.1/shop');
  const count: number = await db.write.table('stock', [{ sku: 'A1', n: 5 }]);
  const some: Stock[] = await db.read.table<Stock>('stock', ['A1', ['A2'], { sku: 'A3' }]);
  for await (const row of db.read.table<Stock>('stock')) row.n.toFixed(count + some.length);
  const slots: string | undefined = (await fauna.shard.config(null, 1))?.slot_ranges;
  const placements: string[] = (await db.shard.config('stock')).map((each) => each.placement);
  const left: number = await db.transaction(async (tx) => {
    await tx.savepoint((part) => part.execute('DELETE FROM stock WHERE sku IN ?', [['A1', 'A2']]));
    return (await tx.query<{ n: number }>('SELECT COUNT(*) AS n FROM stock'))[0].n;
  }, { isolation: 'SERIALIZABLE', attempts: 5 });
  const [newest] = await db.history<Stock>('stock', 'A1');
  const before: Stock[] = await db.asOf(newest.row_start).query<Stock>('SELECT * FROM stock');
  await db.query('SELECT ?, ?, ?, ?, ?', [Temporal.Now.instant(), Temporal.Duration.from('PT1H'), before[0], new URL('a:b'), Buffer.of(1)]);
  await db.asOf(Temporal.Now.zonedDateTimeISO()).query('SELECT ?', Temporal.Now.plainDateISO());
  console.log(slots, placements, left, before);
  await db.close();
}

export async function refused(db: fauna.Database): Promise<void> {
  // @ts-expect-error another language
  await fauna.connect({ dialect: 'postgres' });
  // @ts-expect-error a row is an object
  await db.write.table('stock', ['A1']);
  // @ts-expect-error SQL has no such value
  await db.query('SELECT ?', [Temporal.PlainYearMonth.from('2026-03')]);
  // @ts-expect-error nor has it a map
  await db.query('SELECT ?', [new Map()]);
  // @ts-expect-error a time of day is no point in time
  db.asOf(Temporal.Now.plainTimeISO());
  // @ts-expect-error no such level
  await db.transaction(async () => 1, { isolation: 'CHAOS' });
  // @ts-expect-error all rows are not a promise of an array
  (await db.read.table('stock')).length.toFixed();
}
