// The preview of an undo or a fork. Applying it passes the preview's digest, so the server refuses if the data has moved since.
import { useEffect, useState } from "preact/hooks";
import { errno, queryInZone } from "../lib/api";
import { outcomeText, useAction, useLoad } from "../lib/hooks";
import { count, t, tn } from "../lib/i18n";
import { changed } from "../lib/live";
import { go, href, route, setParams } from "../lib/route";
import { writing } from "../lib/session";
import { text } from "../lib/sql";
import { shortTime } from "../lib/time";
import { Diff } from "../ui/Diff";
import { Await, Badge, bind, Button, Code, Dialog, Field, Listing, Notice, Problem } from "../ui/kit";
import { type Choices, markedLines, type Preview, readPreview, statementOf } from "./flashback";
import { offerUndo, undoing, type UndoTarget } from "./undo";
import { UtcNote } from "./UtcNote";

const SHOWN_MAX = 100;
/** A dry run can be expensive, so it waits for a pause in typing. */
const TYPING_MS = 500;

function headline({ rows, deletes, tables, definitions }: Preview, isFork: boolean): string {
  const [restored, gone] = [rows - deletes, deletes].map((n) => tn(n, "{n} row", "{n} rows"));
  const values = { rows: restored, gone, tables: tn(tables.length, "{n} table", "{n} tables") };
  if (!rows && definitions.length) return tn(definitions.length, "Changes {n} definition", "Changes {n} definitions");
  if (isFork) return t("Copies {rows} in {tables}", values);
  if (!deletes) return rows ? t("Puts back {rows} in {tables}", values) : t("There is nothing to put back.");
  return rows > deletes ? t("Puts back {rows} and deletes {gone} in {tables}", values) : t("Deletes {gone} in {tables}", values);
}

function titleOf(target: UndoTarget): string {
  if (target.kind === "transaction")
    return [t("Undo transaction {id}", { id: target.transaction }), target.statements].filter(Boolean).join(" · ");
  const values = {
    name: ("table" in target && target.table) || target.database,
    time: "at" in target && target.at ? shortTime(target.at) : "",
  };
  if (target.kind === "fork") return target.at ? t("Fork {name} as of {time}", values) : t("Fork {name}", values);
  return target.kind === "dropped" ? t("Bring back {name}", values) : t("Restore {name} to {time}", values);
}

function report({ rows, deletes, definitions }: Preview): string {
  return [
    rows > deletes && tn(rows - deletes, "Put back {n} row.", "Put back {n} rows."),
    deletes && tn(deletes, "Deleted {n} row.", "Deleted {n} rows."),
    definitions.length && tn(definitions.length, "Changed {n} definition.", "Changed {n} definitions."),
  ]
    .filter(Boolean)
    .join(" ");
}

function Definitions({ definitions }: Pick<Preview, "definitions">) {
  const lines = (Mark: "ins" | "del", sql: string, other?: string | null) => (
    <div class="code">
      <pre tabIndex={0}>{markedLines(sql, other).map(([line, differs]) => [differs ? <Mark>{line}</Mark> : line, "\n"])}</pre>
    </div>
  );
  return (
    <div class="stack definitions">
      {definitions.slice(0, SHOWN_MAX).map(({ name, type, current, restored }) => (
        <details open={definitions.length <= 3}>
          <summary>
            <Badge kind={!restored ? "wrong" : !current ? "good" : "action"}>
              {!restored ? t("will be dropped") : !current ? t("will be created") : t("will be replaced")}
            </Badge>{" "}
            <code>{`${type} ${name}`}</code>
          </summary>
          {current && [<h3>{t("Now")}</h3>, lines("del", current, restored)]}
          {restored && [<h3>{t("Afterwards")}</h3>, lines("ins", restored, current)]}
        </details>
      ))}
      {definitions.length > SHOWN_MAX && <p class="muted">{t("{n} more", { n: definitions.length - SHOWN_MAX })}</p>}
    </div>
  );
}

function Effects({ found, isFork }: { found: Preview; isFork: boolean }) {
  const { rows, inserts, updates, deletes, tables, definitions, changes } = found;
  return (
    <>
      <p class="headline">{headline(found, isFork)}</p>
      {rows > 0 && (
        <div class="row">
          <Badge>{t("{n} inserted", { n: inserts })}</Badge>
          <Badge>{t("{n} changed", { n: updates })}</Badge>
          <Badge kind={deletes ? "wrong" : undefined}>{t("{n} deleted", { n: deletes })}</Badge>
        </div>
      )}
      {tables.length > 1 && (
        <Listing
          label={t("Tables")}
          head={[t("Table"), `>${t("Inserted")}`, `>${t("Changed")}`, `>${t("Deleted")}`]}
          rows={tables.map((each) => [<code>{each.name}</code>, ...[each.inserts, each.updates, each.deletes].map(count)])}
        />
      )}
      {definitions.length > 0 && <Definitions definitions={definitions} />}
      {changes.length > 0 && <Diff changes={changes} />}
      {changes.length > 0 && rows > changes.length && <p class="muted">{t("{n} more", { n: rows - changes.length })}</p>}
    </>
  );
}

export default function UndoDialog({ target }: { target: UndoTarget }) {
  const isFork = target.kind === "fork";
  const [typed, setTyped] = useState(isFork ? `${target.database}_fork` : "");
  const [choices, setChoices] = useState<Choices>({ onConflict: "", newName: typed });
  useEffect(() => {
    const timer = setTimeout(() => setChoices((old) => ({ ...old, newName: typed })), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  const sql = statementOf(target, choices);
  const dryRun = `${sql} DRY RUN LIMIT ${SHOWN_MAX}`;
  const preview = useLoad(async (signal) => readPreview(await queryInZone(dryRun, { signal })), [sql]);
  const found = preview.value;
  const action = useAction();
  const close = () => void (undoing.value === target && (undoing.value = null));
  const guarded = `${sql} EXPECT ${text(found?.digest ?? "")}`;

  function showResult() {
    const { newName } = choices;
    if (target.kind === "restore" && route.value.screen === "data") setParams({ at: undefined, to: undefined });
    else if (target.kind === "dropped" && target.table) go(href("data", { db: target.database, table: newName || target.table }));
    else if (target.kind === "dropped" || isFork) go(href("data", { db: newName || target.database }));
  }

  async function apply(cancelled: AbortSignal) {
    try {
      const { last_commit } = await writing(cancelled, (session) => session.run(guarded));
      offerUndo(outcomeText(isFork ? t("Created {name}.", { name: choices.newName }) : report(found!), cancelled), last_commit);
    } catch (error) {
      if (errno(error) !== 1020) throw error;
      preview.reload();
      throw new Error(t("The data has changed since the preview, so nothing was written. This is the new preview."));
    }
    if (found!.definitions.length) changed(true);
    if (undoing.value === target) showResult();
    close();
  }

  const possible = !!found?.digest && found.rows + found.definitions.length > 0;
  const verbs = { transaction: t("Apply undo"), restore: t("Apply undo"), dropped: t("Bring back"), fork: t("Fork") };
  const actions = (
    <Button type="submit" kind="primary" disabled={!possible || preview.loading || typed !== choices.newName || action.busy}>
      {action.busy ? t("Committing…") : verbs[target.kind]}
    </Button>
  );
  const isUndone = errno(preview.error) === 1020 && preview.error!.message.includes("already been undone");
  return (
    <Dialog
      title={titleOf(target)}
      close={close}
      submit={() => action.run(apply)}
      action={action}
      leave={t("Cancel")}
      actions={actions}
      wide
    >
      <Problem error={action.error} />
      {target.kind === "restore" && target.isFiltered && (
        <Notice kind="warning">{t("The filters do not apply here: this restores the whole table.")}</Notice>
      )}
      {(isFork || target.kind === "dropped") && (
        <Field label={isFork ? t("Name of the copy") : t("Another name (optional)")}>
          <input required={isFork} disabled={action.busy} {...bind(typed, setTyped)} />
        </Field>
      )}
      {!!found?.conflictCount && (
        <Notice kind={choices.onConflict ? "warning" : "wrong"}>
          {tn(
            found.conflictCount,
            "{n} row conflicts: a later commit changed the same values.",
            "{n} rows conflict: later commits changed the same values.",
          )}
        </Notice>
      )}
      {target.kind === "transaction" && !!(found?.conflictCount || choices.onConflict) && (
        <Field label={t("Where they conflict")}>
          <select
            disabled={action.busy}
            {...bind(choices.onConflict, (chosen) => setChoices({ ...choices, onConflict: chosen as Choices["onConflict"] }))}
          >
            <option value="">{t("Choose…")}</option>
            <option value="SKIP">{t("Keep the later values")}</option>
            <option value="OVERWRITE">{t("Overwrite the later values")}</option>
          </select>
        </Field>
      )}
      <UtcNote />
      {isUndone ? (
        <Notice>{t("This transaction has already been undone.")}</Notice>
      ) : (
        <Await from={preview}>
          {(shown) => (
            <>
              {!!shown.digest && <Effects found={shown} isFork={isFork} />}
              {shown.conflicts.length > 0 && (
                <details open={!shown.digest} class="conflicts">
                  <summary>{t("The later changes")}</summary>
                  <Diff changes={shown.conflicts} />
                  {shown.conflictCount > shown.conflicts.length && (
                    <p class="muted">{t("{n} more", { n: shown.conflictCount - shown.conflicts.length })}</p>
                  )}
                </details>
              )}
            </>
          )}
        </Await>
      )}
      <Code sql={possible ? guarded : dryRun} />
    </Dialog>
  );
}
