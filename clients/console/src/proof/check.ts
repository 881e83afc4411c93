// The checks of docs/reference/chain-format.md, on the text of the documents. Nothing here uses a server.
import * as ed25519 from "@noble/ed25519";
import { sha256, sha512 } from "@noble/hashes/sha2.js";
import { fromBase64, fromHex, toHex } from "../lib/bytes";
import { t } from "../lib/i18n";
import { Digits, type Json, parseJson } from "../lib/json";
import {
  type Change,
  consistent,
  decodeChange,
  decodeHeader,
  encodeText,
  equal,
  genesis,
  type Header,
  includes,
  join,
  leafHash,
  ProofError,
  utf8,
  varint,
} from "./encoding";
import { type Names, provedNames } from "./names";

ed25519.hashes.sha512 = sha512;

/** An object with exactly the given fields: no hash or signature would cover any other. */
class Fields {
  private members: Map<string, Json>;

  constructor(value: Json | undefined, names: string[]) {
    if (!(value instanceof Map)) throw new ProofError(t("A JSON object was expected."));
    this.members = value;
    const odd = [...value.keys()].find((name) => !names.includes(name)) ?? names.find((name) => !value.has(name));
    if (odd !== undefined) this.wrong(odd);
  }

  wrong(name: string): never {
    throw new ProofError(t("The field {name} is unknown, missing or invalid.", { name }));
  }
  get = (name: string) => this.members.get(name)!;

  number(name: string): bigint {
    const value = this.get(name);
    return value instanceof Digits && /^\d{1,19}$/.test(value.text) && BigInt(value.text) < 2n ** 63n
      ? BigInt(value.text)
      : this.wrong(name);
  }
  bytes(name: string, length?: number, value: Json = this.get(name)): Uint8Array {
    const isHex = typeof value === "string" && value.length % 2 === 0 && !/[^0-9a-f]/.test(value);
    return isHex && (length === undefined || value.length === 2 * length) ? fromHex(value) : this.wrong(name);
  }
  list(name: string): Json[] {
    const value = this.get(name);
    return Array.isArray(value) ? value : this.wrong(name);
  }
  path = () => this.list("path").map((each) => this.bytes("path", 32, each));
  database = () => toHex(this.bytes("database", 16));
}

function typed(value: Json, type: string, names: string[], versions = [1n]): Fields {
  if (value instanceof Map && value.get("type") !== type)
    throw new ProofError(t("This is not a document of the type {type}.", { type }));
  const fields = new Fields(value, ["type", "version", ...names]);
  return versions.includes(fields.number("version")) ? fields : fields.wrong("version");
}

function readCheckpoint(value: Json) {
  const fields = typed(value, "fauna-checkpoint", ["database", "made_at", "shards", "key_id", "public_key", "signature"]);
  const shards = fields.list("shards").map((each) => {
    const head = new Fields(each, ["shard", "height", "head", "root"]);
    return {
      shard: head.number("shard"),
      height: head.number("height"),
      head: head.bytes("head", 32),
      root: head.bytes("root", 32),
    };
  });
  if (!shards.length || shards.some((each, index) => index > 0 && each.shard <= shards[index - 1].shard)) fields.wrong("shards");
  const key = fields.bytes("public_key", 32);
  return {
    database: fields.database(),
    madeUs: fields.number("made_at"),
    shards,
    key,
    keyId: fields.bytes("key_id", 8),
    signature: fields.bytes("signature", 64),
  };
}
type Checkpoint = ReturnType<typeof readCheckpoint>;

/** Read an Ed25519 public key, as PEM or as 64 hexadecimal digits. */
function readKey(text: string): Uint8Array {
  const pem = /^-----BEGIN PUBLIC KEY-----([\w+/=\s]+)-----END PUBLIC KEY-----$/.exec(text)?.[1];
  const hex = pem ? /^302a300506032b6570032100(.*)$/.exec(toHex(fromBase64(pem.replace(/\s/g, ""))))?.[1] : text;
  if (!/^[0-9a-f]{64}$/i.test(hex ?? ""))
    throw new ProofError(t("The public key must be an Ed25519 key, as PEM or as 64 hexadecimal digits."));
  return fromHex(hex!);
}

function must(condition: unknown, problem: string): asserts condition {
  if (!condition) throw new ProofError(problem);
}

function checkSignature(checkpoint: Checkpoint, trusted: Uint8Array | undefined): string {
  const heads = checkpoint.shards.flatMap((each) => [varint(each.shard), varint(each.height), each.head, each.root]);
  const signed = join(
    utf8("fauna checkpoint 1\0"),
    encodeText(checkpoint.database),
    varint(checkpoint.madeUs),
    varint(BigInt(checkpoint.shards.length)),
    ...heads,
  );
  must(!trusted || equal(trusted, checkpoint.key), t("The checkpoint was signed with another key."));
  const genuine =
    equal(checkpoint.keyId, sha256(checkpoint.key).slice(0, 8)) &&
    ed25519.verify(checkpoint.signature, signed, checkpoint.key, { zip215: false });
  must(genuine, t("The signature does not match the checkpoint."));
  return t("Ed25519, key {id}", { id: toHex(checkpoint.keyId) });
}

const PROOF_FIELDS = ["database", "shard", "height", "header", "change", "tree_size", "path"];

/** Read the block and the change of a proof. */
function readInclusion(fields: Fields) {
  const change = fields.get("change") === null ? undefined : new Fields(fields.get("change"), ["index", "bytes", "path"]);
  return {
    height: fields.number("height"),
    header: fields.bytes("header"),
    path: fields.path(),
    change: change && { index: change.number("index"), bytes: change.bytes("bytes"), path: change.path() },
  };
}
type Inclusion = ReturnType<typeof readInclusion>;

function checkChange({ header, change, height }: Inclusion): string {
  const { root, changes } = decodeHeader(header);
  must(
    includes(root, changes, leafHash(change!.bytes), change!.index, change!.path),
    t("The change does not lead to the root in the block's header."),
  );
  return t("Change {index} of {count} in block {height}", { index: change!.index + 1n, count: changes, height });
}

function checkBlock({ header: bytes, height, path }: Inclusion, proof: Fields, checkpoint: Checkpoint): string {
  const [shard, header, hash] = [proof.number("shard"), decodeHeader(bytes), leafHash(bytes)];
  const head = checkpoint.shards.find((each) => each.shard === shard);
  must(
    proof.database() === checkpoint.database && head?.height === proof.number("tree_size"),
    t("The proof was made for another checkpoint."),
  );
  const isPlaced = header.shard === shard && header.height === height;
  const endsFit =
    (height !== 1n || equal(header.previous, genesis(checkpoint.database, shard))) &&
    (height !== head.height || equal(hash, head.head));
  must(
    isPlaced && endsFit && includes(head.root, head.height, hash, height - 1n, path),
    t("The block does not lead to the root in the checkpoint."),
  );
  return t("Block {height} of {count} on shard {shard}", { height, count: head.height, shard });
}

export interface Step {
  title: string;
  passed: boolean;
  detail: string;
}
export interface Verdict {
  valid: boolean;
  steps: Step[];
  /** Present if the proof is for another checkpoint of this database, so that nothing was disproved: whether this one has the block. */
  mismatch?: { covers: boolean };
  /** What is proved; present only if the verdict is valid. */
  proved?: { header: Header; change?: Change; names?: Names };
}

function step(title: string, check: () => string): Step {
  try {
    return { title, passed: true, detail: check() };
  } catch (error) {
    return { title, passed: false, detail: (error as Error).message };
  }
}

function checkProof(document: Json, checkpoint: Checkpoint, trusted: Uint8Array | undefined): Verdict {
  const version = document instanceof Map ? document.get("version") : undefined;
  const isNamed = version instanceof Digits && version.text === "2";
  const proof = typed(
    document,
    "fauna-proof",
    [...PROOF_FIELDS, ...(isNamed ? ["table", "definition", "creation"] : [])],
    [1n, 2n],
  );
  const inclusion = readInclusion(proof);
  let change: Change | undefined;
  let named: Names | undefined;

  /** Check one of the two proofs from which the names follow. */
  function nested(name: string, shard: bigint) {
    const fields = typed(proof.get(name), "fauna-proof", PROOF_FIELDS);
    const found = readInclusion(fields);
    if (!found.change || fields.number("shard") !== shard) proof.wrong(name);
    checkChange(found);
    checkBlock(found, fields, checkpoint);
    return { change: decodeChange(found.change!.bytes), timeUs: decodeHeader(found.header).timeUs };
  }
  function checkNamedChange(): string {
    if (!inclusion.change) proof.wrong("change");
    const detail = checkChange(inclusion);
    change = decodeChange(inclusion.change!.bytes);
    if (isNamed) {
      const [definition, creation] = [nested("definition", 0n), nested("creation", proof.number("shard"))];
      if (definition.timeUs > decodeHeader(inclusion.header).timeUs) proof.wrong("definition");
      named = provedNames(proof.get("table"), change, definition.change, creation.change);
    }
    return detail;
  }
  const steps = [
    ...(inclusion.change || isNamed ? [step(t("The change is in its block"), checkNamedChange)] : []),
    step(t("The block is in the checkpoint"), () => checkBlock(inclusion, proof, checkpoint)),
    step(t("The checkpoint's signature is valid"), () => checkSignature(checkpoint, trusted)),
  ];
  const valid = steps.every((each) => each.passed);
  const head = checkpoint.shards.find((each) => each.shard === proof.number("shard"));
  const isOther = proof.database() === checkpoint.database && head?.height !== proof.number("tree_size");
  if (isOther && steps.at(-1)!.passed && (!inclusion.change || step("", () => checkChange(inclusion)).passed))
    return { valid: false, steps: steps.slice(-1), mismatch: { covers: inclusion.height <= (head?.height ?? 0n) } };
  return { valid, steps, proved: valid ? { header: decodeHeader(inclusion.header), change, names: named } : undefined };
}

function checkConsistency(document: Json, earlier: Checkpoint, trusted: Uint8Array | undefined): Verdict {
  const fields = typed(document, "fauna-consistency", ["checkpoint", "shards"]);
  const later = readCheckpoint(fields.get("checkpoint"));
  const paths = fields.list("shards").map((each) => new Fields(each, ["shard", "path"]));
  const continues = ({ shard, root, height, head }: Checkpoint["shards"][0], index: number) => {
    const now = later.shards.find((each) => each.shard === shard);
    const sameHead = now && (now.height !== height || equal(now.head, head));
    return (
      sameHead && paths[index].number("shard") === shard && consistent(root, height, now.root, now.height, paths[index].path())
    );
  };
  const steps = [
    step(t("The later checkpoint continues the earlier one"), () => {
      const fits =
        later.database === earlier.database && paths.length === earlier.shards.length && earlier.shards.every(continues);
      must(fits, t("The history was rewritten, or the document was made for another checkpoint."));
      return t("Nothing was rewritten.");
    }),
    step(t("The checkpoint's signature is valid"), () => checkSignature(earlier, trusted)),
    step(t("The later checkpoint's signature is valid"), () => checkSignature(later, trusted ?? earlier.key)),
  ];
  return { valid: steps.every((each) => each.passed), steps };
}

/** Check a proof or a consistency document against a checkpoint and, unless `key` is empty, a public key. Never throws. */
export function check(proof: string, checkpoint: string, key: string): Verdict {
  try {
    const [document, signed, trusted] = [
      parseJson(proof),
      readCheckpoint(parseJson(checkpoint)),
      key.trim() ? readKey(key.trim()) : undefined,
    ];
    return (document instanceof Map && document.get("type") === "fauna-consistency" ? checkConsistency : checkProof)(
      document,
      signed,
      trusted,
    );
  } catch (error) {
    return {
      valid: false,
      steps: [{ title: t("The documents are well-formed"), passed: false, detail: (error as Error).message }],
    };
  }
}
