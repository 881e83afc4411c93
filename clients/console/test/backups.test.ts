// The restore commands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreCommand } from "../src/lib/backups";

test("a cluster is restored as a new cluster, and to its end without a time", () => {
  const spans = [{ since: 1e6, until: 2e6 }];
  assert.equal(restoreCommand("/b", 2e6, spans, true), "faunadb cluster up --data ./restored --from-backup /b");
  assert.match(restoreCommand("/b", 1.5e6, spans, true), /--from-backup \/b --to-time '.*:01\.500000[+-]/);
  assert.match(restoreCommand("/b", 2e6, spans, false), /^faunadb restore \/b --data .\/restored --to-time '/);
});
