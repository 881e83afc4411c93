// The checker against the documents in the specification of the chain format.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { check } from "../src/proof/check";

const specification = readFileSync("../../docs/reference/chain-format.md", "utf8");
const document = (kind: string) => new RegExp(`<!-- document: ${kind} -->\n\`\`\`json\n([^\`]*)`).exec(specification)![1];
const [checkpoint, proof, consistency] = ["checkpoint", "proof", "consistency"].map(document);
const key = JSON.parse(checkpoint).public_key;

/** Yield the text with each digit changed in turn. */
function* altered(text: string) {
  for (const value of text.matchAll(/"[0-9a-f]{16,}"|: \d+/g))
    for (const digit of value[0].matchAll(/[0-9a-f]/g)) {
      const at = value.index + digit.index;
      yield text.slice(0, at) + (digit[0] === "1" ? "2" : "1") + text.slice(at + 1);
    }
}

test("the specification's documents are valid", () => {
  const verdict = check(proof, checkpoint, key);
  assert.deepEqual(
    verdict.steps.map((step) => step.passed),
    [true, true, true],
  );
  assert.deepEqual(verdict.proved!.change, { op: "UPDATE", table: "t1", key: 7n, before: [7n, "Ada"], after: [7n, "Eve"] });
  assert.ok(check(consistency, checkpoint, key).valid);
});

test("any changed digit makes a document invalid", () => {
  const some = (text: string) => [...altered(text)].filter((_, index) => index % 7 === 0);
  for (const each of [...some(proof), ...some(consistency)]) assert.ok(!check(each, checkpoint, key).valid, each);
  for (const each of some(checkpoint)) assert.ok(!check(proof, each, "").valid, each);
});

test("another key, and unknown, repeated or mistyped fields are refused", () => {
  assert.deepEqual(
    check(proof, checkpoint, "11".repeat(32)).steps.map((step) => step.passed),
    [true, true, false],
  );
  for (const extra of ['"note": 1,', '"shard": 0,']) assert.ok(!check(proof.replace("{", `{${extra}`), checkpoint, key).valid);
  for (const each of [proof.replace('"height": 2', '"height": 2.0'), proof.replace('"version": 1', '"version": 2'), "[]", "{"])
    assert.equal(check(each, checkpoint, key).proved, undefined);
});
