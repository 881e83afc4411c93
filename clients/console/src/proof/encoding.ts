// The byte encodings of docs/reference/chain-format.md, and the Merkle proofs of RFC 9162.
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";
import { t } from "../lib/i18n";

export class ProofError extends Error {}
export type Stored = null | bigint | number | string | Uint8Array;

export const join = concatBytes;
export const utf8 = (text: string) => new TextEncoder().encode(text);
export const equal = (a: Uint8Array, b: Uint8Array) => a.length === b.length && a.every((byte, index) => byte === b[index]);
export const leafHash = (data: Uint8Array): Uint8Array => sha256(join(Uint8Array.of(0), data));
const nodeHash = (left: Uint8Array, right: Uint8Array): Uint8Array => sha256(join(Uint8Array.of(1), left, right));

export function varint(value: bigint): Uint8Array {
  const bytes: number[] = [];
  for (; value > 127n; value >>= 7n) bytes.push(Number(value & 127n) | 128);
  return Uint8Array.from([...bytes, Number(value)]);
}

export const encodeText = (text: string) => join(varint(BigInt(utf8(text).length)), utf8(text));
export const genesis = (database: string, shard: bigint) =>
  leafHash(join(utf8("fauna chain 1\0"), encodeText(database), varint(shard)));

function malformed(): never {
  throw new ProofError(t("The bytes are not in the chain format."));
}

class Reader {
  private at = 0;
  constructor(private data: Uint8Array) {}

  take(length: number): Uint8Array {
    if (length > this.data.length - this.at) malformed();
    return this.data.slice(this.at, (this.at += length));
  }
  byte = () => this.take(1)[0];
  bytes = () => this.take(Number(this.varint()));
  text = () => new TextDecoder("utf-8", { ignoreBOM: true }).decode(this.bytes());

  varint(): bigint {
    for (let value = 0n, shift = 0n; shift < 70n; shift += 7n) {
      const byte = this.byte();
      value |= BigInt(byte & 127) << shift;
      if (byte < 128) return (byte === 0 && shift > 0n) || value >> 64n ? malformed() : value;
    }
    return malformed();
  }
  zigzag(): bigint {
    const value = this.varint();
    return (value >> 1n) ^ -(value & 1n);
  }
  list<T>(item: () => T): T[] {
    const items: T[] = [];
    for (let left = this.varint(); left > 0n; left--) items.push(item());
    return items;
  }
  value(): Stored {
    const kind = this.byte();
    if (kind === 0) return null;
    if (kind === 1) return this.zigzag();
    if (kind === 2) return new DataView(this.take(8).buffer).getFloat64(0);
    return kind === 3 ? this.text() : kind === 4 ? this.bytes() : malformed();
  }
  row = () => this.list(() => this.value());

  finish<T>(result: T): T {
    return this.at === this.data.length ? result : malformed();
  }
}

export type Header = ReturnType<typeof decodeHeader>;

export function decodeHeader(data: Uint8Array) {
  const reader = new Reader(data);
  if (reader.byte() !== 1) malformed();
  return reader.finish({
    shard: reader.varint(),
    height: reader.varint(),
    previous: reader.take(32),
    root: reader.take(32),
    changes: reader.varint(),
    timeUs: reader.varint(),
    gtrid: reader.text(),
    shards: reader.list(() => reader.varint()),
    user: reader.text(),
    epoch: reader.varint(),
    schema: reader.varint(),
  });
}

export interface Change {
  op: string;
  table: string;
  key?: bigint;
  before?: Stored[];
  after?: Stored[];
  statement?: string;
}

/** Decode a change. A PRUNED change is malformed here, because it is never hashed. */
export function decodeChange(data: Uint8Array): Change {
  const reader = new Reader(data);
  const op = ["INSERT", "UPDATE", "DELETE", "REWRITE", "RESET", "SCHEMA"][reader.byte() - 1] ?? malformed();
  const change: Change = { op, table: reader.text() };
  if (op === "SCHEMA") change.statement = reader.text();
  else if (op !== "RESET") {
    change.key = reader.zigzag();
    if (op === "UPDATE" || op === "DELETE") change.before = reader.row();
    if (op !== "DELETE") change.after = reader.row();
  }
  return reader.finish(change);
}

/** Walk an audit path upwards. Returns the hash of the whole tree and of the part that ends at the leaf, or null. */
function climb(start: Uint8Array, index: bigint, last: bigint, path: Uint8Array[]) {
  let [whole, prefix] = [start, start];
  for (const sibling of path) {
    if (last === 0n) return null;
    if (index & 1n || index === last) {
      [whole, prefix] = [nodeHash(sibling, whole), nodeHash(sibling, prefix)];
      while (index && !(index & 1n)) [index, last] = [index >> 1n, last >> 1n];
    } else whole = nodeHash(whole, sibling);
    [index, last] = [index >> 1n, last >> 1n];
  }
  return last === 0n ? { whole, prefix } : null;
}

/** Check an inclusion proof (RFC 9162, 2.1.3.2). */
export function includes(root: Uint8Array, leaves: bigint, leaf: Uint8Array, index: bigint, path: Uint8Array[]): boolean {
  const found = index >= 0n && index < leaves && climb(leaf, index, leaves - 1n, path);
  return !!found && equal(found.whole, root);
}

/** Check a consistency proof (RFC 9162, 2.1.4.2). */
export function consistent(oldRoot: Uint8Array, oldSize: bigint, root: Uint8Array, size: bigint, path: Uint8Array[]): boolean {
  if (oldSize > size) return false;
  if (oldSize === 0n || oldSize === size) return path.length === 0 && (oldSize === 0n || equal(oldRoot, root));
  if (path.length === 0) return false;
  const [start, ...rest] = oldSize & (oldSize - 1n) ? path : [oldRoot, ...path];
  let [index, last] = [oldSize - 1n, size - 1n];
  while (index & 1n) [index, last] = [index >> 1n, last >> 1n];
  const found = climb(start, index, last, rest);
  return !!found && equal(found.whole, root) && equal(found.prefix, oldRoot);
}
