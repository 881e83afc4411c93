// The check of a proof in the console, where the server can supply what another checkpoint needs. The browser checks that too.
import { Download } from "lucide-preact";
import { useMemo } from "preact/hooks";
import { query, request } from "../lib/api";
import { download } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { text } from "../lib/sql";
import { Await, Button, Notice } from "../ui/kit";
import { check } from "./check";
import { type Documents, Result } from "./Checker";

/** The documents that prove a change against a given checkpoint. If it is older, `consistency` links it to `checkpoint`. */
export type Evidence = Documents & { consistency?: string };

/** Return the evidence of the block and change of `documents.proof` for `documents.checkpoint`. */
export async function evidenceFor(documents: Documents, signal: AbortSignal): Promise<Evidence> {
  const { mismatch } = check(documents.proof, documents.checkpoint, documents.key);
  if (!mismatch) return documents;
  const given = JSON.parse(documents.proof);
  let { checkpoint, key } = documents;
  let consistency: string | undefined;
  if (!mismatch.covers) {
    consistency = (await query(`CALL fauna.consistency(${text(checkpoint)})`, { signal })).rows[0][0]!;
    const failed = check(consistency, checkpoint, key).steps.find((each) => !each.passed);
    if (failed) throw new Error(failed.detail);
    checkpoint = JSON.stringify(JSON.parse(consistency).checkpoint);
  }
  const target = { block: given.height, shard: given.shard, change: given.change?.index, checkpoint };
  const { proof } = await request<{ proof: string }>("POST", "proofs", target, signal);
  const made = JSON.parse(proof);
  const claim = ({ header, change, table }: typeof made) => JSON.stringify([header, change, given.table && made.table && table]);
  if (claim(made) !== claim(given)) throw new Error(t("The proof is not valid: the server has recorded something else."));
  return { proof, checkpoint, key, consistency };
}

export function Save({ name, content }: { name: string; content: string }) {
  return (
    <Button icon={Download} onClick={() => download(name, [content])}>
      {name}
    </Button>
  );
}

export function OlderCheckpoint() {
  return (
    <Notice>
      {t(
        "Your checkpoint is older than the change. The consistency document shows that a later one continues it, and the proof is for that one.",
      )}
    </Notice>
  );
}

export function ServerResult({ documents }: { documents: Documents }) {
  const { proof, checkpoint, key } = documents;
  const mismatch = useMemo(() => check(proof, checkpoint, key).mismatch, [proof, checkpoint, key]);
  const loaded = useLoad((signal) => evidenceFor(documents, signal), [proof, checkpoint, key]);
  if (!mismatch) return <Result documents={documents} />;
  return (
    <Await from={loaded}>
      {(evidence) => (
        <>
          {evidence.consistency ? (
            <OlderCheckpoint />
          ) : (
            <Notice>
              {t("The proof was made for another checkpoint, so the server has proved the same change for this one.")}
            </Notice>
          )}
          <Result documents={evidence} />
          <div class="row">
            <Save name="proof.json" content={evidence.proof} />
            {evidence.consistency && <Save name="checkpoint.json" content={evidence.checkpoint} />}
            {evidence.consistency && <Save name="consistency.json" content={evidence.consistency} />}
          </div>
        </>
      )}
    </Await>
  );
}
