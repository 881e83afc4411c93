// The bar of staged changes, their review, and the conflicts that a commit found.
import { useState } from "preact/hooks";
import { offerUndo } from "../history/undo";
import { shownInZone } from "../lib/api";
import { outcomeText, useAction, useKey } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { Diff, keyText, type RowChange } from "../ui/Diff";
import { Button, Code, Dialog, Listing, Notice, Problem } from "../ui/kit";
import { Value } from "../ui/Value";
import { commit, type Conflict, type Edit, editsOf, inOrder, problemOf, refused, stage, statement, unstage } from "./staging";
import { binaryColumns, fullBytes, type Table, valuesOf } from "./table";

const title = ({ table, seen }: Edit) =>
  seen
    ? keyText(
        new Map([...valuesOf(table, seen)].filter((_, index) => (table.key.length ? table.key.includes(index) : index < 3))),
      )
    : t("New row");

function describe(edit: Edit): RowChange {
  const { table, seen } = edit;
  const isHashed = (name: string) => table.columns.find((each) => each.name === name)?.hashed;
  const values = [...edit.values].map(([name, value]) => [name, value !== null && isHashed(name) ? "<secret>" : value] as const);
  const before = seen && valuesOf(table, seen);
  const actions = (
    <Button kind="quiet" onClick={() => unstage([edit])}>
      {t("Discard")}
    </Button>
  );
  const after = edit.deleted ? null : new Map([...(before ?? []), ...values]);
  return {
    title: title(edit),
    before,
    after,
    binary: binaryColumns(table),
    differing: new Set(edit.values.keys()),
    actions,
    problem: problemOf(edit),
  };
}

function ConflictView({ conflict: { edit, current }, resolve }: { conflict: Conflict; resolve(): void }) {
  const { table, seen } = edit;
  const rows = table.columns.flatMap((column, index) => {
    const theirs = current && (current.cells[index] !== seen!.cells[index] || current.digests[index] !== seen!.digests[index]);
    if (!theirs && !edit.values.has(column.name)) return [];
    const binary = column.kind === "bytes";
    const yours = edit.values.get(column.name);
    return [
      [
        <code>{column.name}</code>,
        <Value value={seen!.cells[index]} binary={binary} fullBytes={fullBytes(seen!, index)} />,
        current ? (
          <span class={theirs ? "highlight" : ""}>
            <Value value={current.cells[index]} binary={binary} fullBytes={fullBytes(current, index)} />
          </span>
        ) : (
          "–"
        ),
        yours === undefined || edit.deleted ? "–" : <Value value={column.hashed ? "<secret>" : yours} binary={binary} />,
      ],
    ];
  });
  const gone = table.key.length
    ? t("The row has been deleted, or its key has changed.")
    : t("The row has been changed or deleted.");
  return (
    <section class="card">
      <h3 class="mono">{title(edit)}</h3>
      {!current && (
        <p>
          {gone} {t("A row policy that forbids the change has the same effect.")}
        </p>
      )}
      {rows.length > 0 && (
        <Listing label={title(edit)} head={[t("Column"), t("You saw"), t("It is now"), t("Your change")]} rows={rows} />
      )}
      <div class="row">
        <Button onClick={() => (unstage([edit]), resolve())}>{t("Discard my change")}</Button>
        {current && (
          <Button onClick={() => (stage({ ...edit, seen: current }), resolve())}>
            {edit.deleted ? t("Delete it anyway") : t("Keep my change")}
          </Button>
        )}
      </div>
    </section>
  );
}

function script(edits: Edit[]): string {
  try {
    return ["BEGIN", ...inOrder(edits).map((edit) => shownInZone(statement(edit, true))), "COMMIT;"].join(";\n");
  } catch (error) {
    return `-- ${(error as Error).message}`;
  }
}

export function StagedBar({ table }: { table: Table }) {
  const edits = editsOf(table);
  const [reviewing, setReviewing] = useState(false);
  const [conflicts, setConflicts] = useState<Conflict[]>([]);
  const action = useAction();
  const deletes = edits.filter((edit) => edit.deleted).length;

  const submit = () =>
    action.run(async (cancelled) => {
      // Ctrl-S in a cell stages its value after this component was rendered.
      const edits = editsOf(table);
      const outcome = await commit(edits, cancelled).catch((error) => (setReviewing(true), Promise.reject(error)));
      setConflicts(outcome.conflicts);
      setReviewing(outcome.conflicts.length > 0);
      if (!outcome.conflicts.length)
        offerUndo(
          outcomeText(tn(edits.length, "Committed {n} change.", "Committed {n} changes."), cancelled),
          outcome.transaction,
        );
    });
  // Deletions are always reviewed before they are committed.
  const start = () => (deletes ? setReviewing(true) : submit());
  useKey((event) => {
    if (editsOf(table).length && event.key === "s" && (event.ctrlKey || event.metaKey)) (event.preventDefault(), start());
  });
  if (!edits.length) {
    if (reviewing) (setReviewing(false), setConflicts([]));
    return null;
  }

  const automatic = table.columns.filter((column) => /on update/i.test(column.extra)).map((column) => column.name);
  const close = () => (setReviewing(false), setConflicts([]));
  const actions = (
    <Button type="submit" kind="primary" disabled={action.busy || conflicts.length > 0}>
      {t("Commit")}
    </Button>
  );
  return (
    <div class="staged row" role="group" aria-label={t("Staged changes")}>
      <strong>{tn(edits.length, "{n} change", "{n} changes")}</strong>
      <span class="grow" />
      <Button kind="quiet" disabled={action.busy} onClick={() => unstage(edits)}>
        {t("Discard")}
      </Button>
      <Button onClick={() => setReviewing(true)}>{t("Review")}</Button>
      <Button kind="primary" disabled={action.busy} onClick={start}>
        {action.busy ? t("Committing…") : t("Commit")}
      </Button>
      {reviewing && (
        <Dialog
          title={conflicts.length ? t("Conflict") : t("Review changes")}
          close={close}
          submit={submit}
          action={action}
          leave={t("Back")}
          actions={actions}
          wide
        >
          {conflicts.length ? (
            <>
              <Notice kind="wrong">
                {tn(
                  conflicts.length,
                  "Someone changed this row after you read it. Nothing was written.",
                  "Someone changed {n} rows after you read them. Nothing was written.",
                )}
              </Notice>
              {conflicts.map((conflict) => (
                <ConflictView conflict={conflict} resolve={() => setConflicts(conflicts.filter((each) => each !== conflict))} />
              ))}
            </>
          ) : (
            <>
              {action.error !== refused.value?.error && <Problem error={action.error} />}
              <Diff changes={inOrder(edits).map(describe)} />
              {automatic.length > 0 && edits.some((edit) => edit.seen && !edit.deleted) && (
                <Notice>{t("The table's ON UPDATE clause also sets {columns}.", { columns: automatic.join(", ") })}</Notice>
              )}
              {deletes > 0 && (
                <Notice kind="warning">
                  {t("Foreign keys with ON DELETE also change the rows that refer to a deleted row.")}
                </Notice>
              )}
              <Code sql={script(edits)} />
            </>
          )}
        </Dialog>
      )}
    </div>
  );
}
