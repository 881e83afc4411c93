// Waiters post orders; the kitchen's display follows the change stream, so it also sees changes made by other programs.
const { EventEmitter } = require('node:events');
const { readFileSync } = require('node:fs');
const { createServer } = require('node:http');
const { connect } = require('./database');

const PORT = Number(process.env.PORT ?? 8000);
const BODY_MAX = 2000;
const INVALID_VALUE = new Set([1048, 1264, 1265, 1366, 1406, 4025]);
const changes = new EventEmitter().setMaxListeners(0);

// One connection waits for commits. Each call continues at the position that the previous one returned.
async function follow(db, table, position) {
  for (;;) {
    for (const row of await db.query('CALL fauna.changes(?, 100, 10000, ?)', [position, table])) {
      position = row.position;
      const event = row.event && JSON.parse(row.event);
      if (Number.isSafeInteger(event?.key?.id)) changes.emit('order', event.after ?? { ...event.key, status: 'cancelled' });
      else if (event) changes.emit('order', null); // TRUNCATE, DDL or a row without a usable key: any order may have changed
    }
  }
}

// Sends the open orders and then every change. Changes that arrive during the query are sent after it, so none is lost.
// A null ends the stream, and the browser reconnects for a fresh list.
async function display(db, response) {
  const send = (order) => {
    if (!order) response.end();
    else if (!response.writableEnded) response.write(`data: ${JSON.stringify(order)}\n\n`);
  };
  let waiting = [];
  const listener = (order) => (waiting ? waiting.push(order) : send(order));
  changes.on('order', listener);
  response.on('close', () => changes.off('order', listener));
  const open = await db.query("SELECT * FROM orders WHERE status = 'ordered' ORDER BY id");
  response.writeHead(200, { 'Content-Type': 'text/event-stream' }).flushHeaders();
  [...open, ...waiting].forEach(send);
  waiting = null;
}

async function formOf(request) {
  let body = '';
  for await (const piece of request.setEncoding('utf8')) body = (body + piece).slice(0, BODY_MAX + 1);
  return body.length > BODY_MAX ? null : new URLSearchParams(body);
}

async function handle(db, request, response) {
  const route = `${request.method} ${request.url.split('?')[0]}`;
  const served = /^POST \/orders\/(\d+)\/served$/.exec(route);
  if (route === 'GET /') {
    response.writeHead(200, { 'Content-Type': 'text/html' }).end(readFileSync(`${__dirname}/kitchen.html`));
  } else if (route === 'GET /kitchen') {
    await display(db, response);
  } else if (route === 'POST /orders') {
    const form = await formOf(request);
    if (!form) return response.writeHead(413).end('The order is too long.\n');
    const [table, dish] = ['table', 'dish'].map((name) => (form.getAll(name).length === 1 ? form.get(name) : ''));
    // SQL would round table 4.5 to 5, and a lenient sql_mode would cut values. U+FFFD stands for bytes that were not UTF-8.
    if (!/^\d+$/.test(table) || Number(table) > 255 || !/^[^\ufffd]{1,100}$/u.test(dish)) {
      return response.writeHead(400).end('Give one table number up to 255 and one dish of up to 100 characters, in UTF-8.\n');
    }
    const { insertId } = await db.query('INSERT INTO orders (table_number, dish) VALUES (?, ?)', [table, dish]);
    response.writeHead(201).end(`${insertId}\n`);
  } else if (served) {
    const found = await db.execute("UPDATE orders SET status = 'served' WHERE id = ?", [served[1]]);
    response.writeHead(found ? 204 : 404).end();
  } else {
    response.writeHead(404).end();
  }
}

async function main() {
  const db = await connect();
  await db.execute(`CREATE TABLE IF NOT EXISTS orders (
    id INT AUTO_INCREMENT PRIMARY KEY,
    table_number TINYINT UNSIGNED NOT NULL,
    dish VARCHAR(100) NOT NULL CHECK (dish <> ''),
    status ENUM('ordered', 'served') NOT NULL DEFAULT 'ordered')`);
  const [{ table }] = await db.query("SELECT CONCAT('`', REPLACE(DATABASE(), '`', '``'), '`.orders') AS `table`");
  const [{ position }] = await db.query("CALL fauna.changes('now', 1, 0, ?)", [table]);
  createServer((request, response) =>
    handle(db, request, response).catch((error) => response.writeHead(INVALID_VALUE.has(error.errno) ? 400 : 500).end(`${error.message}\n`)),
  ).listen(PORT, '127.0.0.1', () => console.log(`Listening on http://127.0.0.1:${PORT}`));
  await follow(db, table, position);
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(0));
main().catch((error) => {
  console.error(error.message);
  process.exit(1);
});
