// The connection: to the server at DATABASE_URL, or else to one that this program starts on the directory `data`.
const { spawn } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const { existsSync, readFileSync, writeFileSync } = require('node:fs');
const { join } = require('node:path');
const { createInterface } = require('node:readline');
const fauna = require('fauna-db');

async function startServer() {
  const passwordFile = join(__dirname, '.password');
  if (!existsSync(passwordFile)) writeFileSync(passwordFile, randomBytes(16).toString('hex'), { mode: 0o600 });
  const password = readFileSync(passwordFile, 'utf8');
  const server = spawn('faunadb', ['serve', '--data', join(__dirname, 'data'), '--port', '0', '--http', 'off'], {
    env: { ...process.env, FAUNADB_ROOT_PASSWORD: password },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.on('exit', () => server.kill());
  for await (const line of createInterface(server.stdout)) {
    const port = /ready for connections on \S+:(\d+)/.exec(line)?.[1];
    if (port) return `mysql://root:${password}@127.0.0.1:${port}`;
  }
  throw new Error('the database server did not start');
}

exports.connect = async () => {
  if (process.env.DATABASE_URL) return fauna.connect(process.env.DATABASE_URL);
  const url = await startServer();
  const admin = await fauna.connect(url);
  await admin.execute('CREATE DATABASE IF NOT EXISTS restaurant');
  await admin.close();
  return fauna.connect(`${url}/restaurant`);
};
