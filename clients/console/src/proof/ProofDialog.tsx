// The proof of one change: fetched from the server, checked in the browser.
import { Download } from "lucide-preact";
import { useState } from "preact/hooks";
import { type ProofTarget, proving } from "../history/undo";
import { request } from "../lib/api";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { Await, Checkbox, Code, Dialog, Field } from "../ui/kit";
import { DocumentFields, type Documents } from "./Checker";
import { evidenceFor, OlderCheckpoint, Save, ServerResult } from "./ServerResult";

/** Return the proof of a change, and that of its old values if a second change records them. */
async function fetchProofs(target: ProofTarget, signal: AbortSignal): Promise<Documents[]> {
  const {
    proof,
    checkpoint,
    public_key: key,
    old_proof,
    old_checkpoint,
  } = await request<Record<string, string>>("POST", "proofs", target, signal);
  return [{ proof, checkpoint, key }, ...(old_proof ? [{ proof: old_proof, checkpoint: old_checkpoint, key }] : [])];
}

function Checked({ fetched }: { fetched: Documents }) {
  const [documents, set] = useState(fetched);
  const { height, shard, change } = JSON.parse(fetched.proof);
  return (
    <>
      <ServerResult documents={documents} />
      <details>
        <summary>{t("Change the documents, and see the checks fail")}</summary>
        <DocumentFields documents={documents} set={set} />
      </details>
      <Code sql={`CALL fauna.block_proof(${[height, shard, ...(change ? [change.index] : [])].join(", ")})`} />
      <p class="muted small">
        {t(
          "Your browser made these checks, but this page and the key came from the server. For evidence against the server, check the files with your own copies of verify.html and the key.",
        )}
      </p>
    </>
  );
}

export default function ProofDialog({ find }: { find(signal: AbortSignal): Promise<ProofTarget> }) {
  const loaded = useLoad(async (signal) => fetchProofs(await find(signal), signal), [find]);
  const [old, setOld] = useState(false);
  const [kept, setKept] = useState<string>();
  const fetched = loaded.value?.at(old ? -1 : 0);
  const evidence = useLoad(
    async (signal) => fetched && evidenceFor({ ...fetched, checkpoint: kept ?? fetched.checkpoint }, signal),
    [fetched, kept],
  );
  const shown = evidence.value;
  const actions = shown && (
    <>
      <a class="button" href="verify.html" download>
        <Download aria-hidden />
        verify.html
      </a>
      {shown.consistency && <Save name="consistency.json" content={shown.consistency} />}
      <Save name="checkpoint.json" content={shown.checkpoint} />
      <Save name="proof.json" content={shown.proof} />
    </>
  );
  return (
    <Dialog title={t("Proof")} close={() => (proving.value = null)} actions={actions} wide>
      {loaded.value?.length === 2 && (
        <Checkbox checked={old} set={setOld}>
          {t("Two changes record this update. Show the proof of the old values")}
        </Checkbox>
      )}
      {fetched && (
        <Field label={t("Prove it against a checkpoint that you have kept")}>
          <input type="file" onChange={(event) => event.currentTarget.files?.[0]?.text().then(setKept)} />
        </Field>
      )}
      {shown?.consistency && <OlderCheckpoint />}
      <Await from={loaded}>{() => <Await from={evidence}>{() => <Checked key={shown} fetched={shown!} />}</Await>}</Await>
    </Dialog>
  );
}
