// The proof of one change: fetched from the server, checked in the browser.
import { Download } from "lucide-preact";
import { useState } from "preact/hooks";
import { type ProofTarget, proving } from "../history/undo";
import { request } from "../lib/api";
import { download } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { Await, Button, Checkbox, Code, Dialog } from "../ui/kit";
import { DocumentFields, type Documents, Result } from "./Checker";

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
      <Result documents={documents} />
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
  const shown = loaded.value?.at(old ? -1 : 0);
  const save = (name: string, text: string) => (
    <Button icon={Download} onClick={() => download(name, [text])}>
      {name}
    </Button>
  );
  const actions = shown && (
    <>
      <a class="button" href="verify.html" download>
        <Download aria-hidden />
        verify.html
      </a>
      {save("checkpoint.json", shown.checkpoint)}
      {save("proof.json", shown.proof)}
    </>
  );
  return (
    <Dialog title={t("Proof")} close={() => (proving.value = null)} actions={actions} wide>
      {loaded.value?.length === 2 && (
        <Checkbox checked={old} set={setOld}>
          {t("Two changes record this update. Show the proof of the old values")}
        </Checkbox>
      )}
      <Await from={loaded}>{() => <Checked key={shown!.proof} fetched={shown!} />}</Await>
    </Dialog>
  );
}
