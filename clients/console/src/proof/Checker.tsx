// The proof checker: the documents, the three checks, and what they prove. It is also the whole of verify.html.
import { Check, X } from "lucide-preact";
import { useMemo, useState } from "preact/hooks";
import { language, t } from "../lib/i18n";
import { exactUtc } from "../lib/time";
import { ChangedValues } from "../ui/Diff";
import { check, type Verdict } from "./check";
import type { Stored } from "./encoding";
import { DROPPED } from "./names";
import { shownValue } from "./stored";

export interface Documents {
  proof: string;
  checkpoint: string;
  key: string;
}

function Proved({ proved: { header, change, names } }: { proved: NonNullable<Verdict["proved"]> }) {
  const values = (row?: Stored[]) =>
    row
      ? new Map(
          row.flatMap((value, index) => {
            const column = names?.columns[index];
            return column?.type === DROPPED ? [] : [[column?.name ?? `#${index + 1}`, shownValue(value, column?.type)] as const];
          }),
        )
      : null;
  const [before, after] = [values(change?.before), values(change?.after)];
  const same = before && after && new Map([...after].filter(([name, value]) => before.get(name) === value));
  return (
    <div class="card">
      <h3>
        {change
          ? `${change.op} ${names ? `${names.database}.${names.name}` : change.table}`
          : t("Block {height}", { height: header.height })}
      </h3>
      <p class="muted">
        {t("Committed at {time} UTC by {user}", { time: exactUtc(Number(header.timeUs)), user: header.user || t("the server") })}
      </p>
      {(before || after) && <ChangedValues before={before} after={after} />}
      {!!same?.size && <ChangedValues before={null} after={same} />}
      {change?.statement && <code class="value">{change.statement}</code>}
      {(before || after) && (
        <p class="muted small">
          {names
            ? t("These names and values are decoded from the proved bytes.")
            : t("This proof has no column names, so the values are shown as they are stored.")}
        </p>
      )}
    </div>
  );
}

export function Result({ documents: { proof, checkpoint, key } }: { documents: Documents }) {
  const verdict = useMemo(() => check(proof, checkpoint, key), [proof, checkpoint, key, language.value]);
  if (verdict.mismatch)
    return (
      <div class="notice warning" role="status">
        <div>
          <strong>{t("The proof was made for another checkpoint, so this one cannot check it.")}</strong>{" "}
          {verdict.mismatch.covers
            ? t("In the console, choose Prove again and open this checkpoint there.")
            : t(
                "This checkpoint is older than the change. Check a consistency document against it, and the proof against the later checkpoint in that document.",
              )}
        </div>
      </div>
    );
  return (
    <>
      <div class={`notice ${verdict.valid ? "good" : "wrong"}`} role="status">
        <strong>{verdict.valid ? t("The proof is valid.") : t("The proof is not valid.")}</strong>
        {verdict.valid &&
          !key.trim() &&
          t("No public key was given, so it is only as trustworthy as your copy of the checkpoint.")}
      </div>
      <ul class="steps">
        {verdict.steps.map(({ title, passed, detail }) => (
          <li class={passed ? "passed" : "failed"}>
            {passed ? <Check role="img" aria-label={t("passed")} /> : <X role="img" aria-label={t("failed")} />}
            <div>
              <strong>{title}</strong>
              <span class={passed ? "muted" : "wrong-text"}>{detail}</span>
            </div>
          </li>
        ))}
      </ul>
      {verdict.proved && <Proved proved={verdict.proved} />}
    </>
  );
}

export function DocumentFields({ documents, set }: { documents: Documents; set(change: (old: Documents) => Documents): void }) {
  const field = (name: keyof Documents, label: string, example: string) => {
    const put = (text: string) => set((old) => ({ ...old, [name]: text }));
    return (
      <div class="field">
        <label class="field">
          <span>{label}</span>
          <textarea
            class="mono"
            rows={4}
            spellcheck={false}
            placeholder={example}
            value={documents[name]}
            onInput={(event) => put(event.currentTarget.value)}
          />
        </label>
        <input
          type="file"
          aria-label={t("Open a file: {what}", { what: label })}
          onChange={(event) => event.currentTarget.files?.[0]?.text().then(put)}
        />
      </div>
    );
  };
  return (
    <div class="fields documents">
      {field("proof", t("Proof"), '{"type": "fauna-proof", …}')}
      {field("checkpoint", t("Checkpoint"), '{"type": "fauna-checkpoint", …}')}
      {field("key", t("Public key"), "-----BEGIN PUBLIC KEY-----")}
    </div>
  );
}

export function Checker({ result: Shown = Result }: { result?: typeof Result }) {
  const [documents, set] = useState<Documents>({ proof: "", checkpoint: "", key: "" });
  return (
    <>
      <DocumentFields documents={documents} set={set} />
      {documents.proof.trim() && documents.checkpoint.trim() && <Shown documents={documents} />}
    </>
  );
}
