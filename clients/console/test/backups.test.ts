// The restorable spans of a backup's runs, and the restore commands.
import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreCommand, spansOf } from "../src/lib/backups";

const run = (kind: string, since: number, until: number, problem = "") => ({
  kind,
  since: `1970-01-01 00:00:0${since}`,
  until: `1970-01-01 00:00:0${until}`,
  problem,
});
const shown = (...runs: ReturnType<typeof run>[]) =>
  spansOf(runs).map((each) => [each.since / 1e6, each.until / 1e6, each.state]);

test("a damaged run spoils the times up to the next full copy", () => {
  const runs = [run("full", 0, 1), run("blocks", 1, 2, "missing"), run("full", 2, 3), run("blocks", 3, 4)];
  assert.deepEqual(shown(...runs), [
    [0, 1, "saved"],
    [1, 3, "damaged"],
    [3, 4, "saved"],
  ]);
});

test("times between a cluster's runs are not restorable", () => {
  assert.deepEqual(shown(run("full", 1, 1), run("changes", 1, 2), run("full", 4, 5)), [
    [1, 2, "saved"],
    [2, 4, "skipped"],
    [4, 5, "saved"],
  ]);
});

test("a cluster is restored as a new cluster, and to its end without a time", () => {
  const spans = spansOf([run("full", 1, 1), run("changes", 1, 2)]);
  assert.equal(restoreCommand("/b", 2e6, spans, true), "faunadb cluster up --data ./restored --from-backup /b");
  assert.match(restoreCommand("/b", 1.5e6, spans, true), /--from-backup \/b --to-time '.*:01\.500000[+-]/);
  assert.match(restoreCommand("/b", 2e6, spans, false), /^faunadb restore \/b --data .\/restored --to-time '/);
});
