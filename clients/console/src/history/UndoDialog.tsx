// The preview of an undo. Applying it passes the preview's digest, so the server refuses if the data has moved since.
import { errno, queryInZone, type Result, shownInZone } from "../lib/api";
import { outcomeText, useAction, useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { parseRow } from "../lib/json";
import { setParams } from "../lib/route";
import { writing } from "../lib/session";
import { text } from "../lib/sql";
import { exactTime, shortTime } from "../lib/time";
import { Diff, keyText } from "../ui/Diff";
import { Await, Badge, Button, Code, Dialog, Notice, Problem } from "../ui/kit";
import { offerUndo, undoing, type UndoTarget } from "./undo";
import { UtcNote } from "./UtcNote";

const SHOWN_MAX = 100;

const flashback = (target: UndoTarget) =>
  "transaction" in target
    ? `FLASHBACK TRANSACTION ${text(target.transaction)}`
    : `FLASHBACK TABLE ${target.table} TO TIMESTAMP '${exactTime(target.at)}'`;

function readPreview({ columns, rows }: Result) {
  const named = rows.map((row) => Object.fromEntries(columns!.map((column, index) => [column.name, row[index]])));
  const of = (kind: string) => named.filter((each) => each.kind === kind);
  const title = (each: (typeof named)[0]) => `${each.table} · ${keyText(parseRow(each.key))}`;
  return {
    rows: Number(of("total")[0].rows),
    inserts: Number(of("total")[0].inserts),
    updates: Number(of("total")[0].updates),
    deletes: Number(of("total")[0].deletes),
    digest: of("total")[0].digest,
    tables: of("table").length,
    conflicts: of("conflict").map((each) => ({
      title: title(each),
      before: parseRow(each.expected),
      after: parseRow(each.current),
    })),
    changes: of("change")
      .sort((a, b) => Number(b.op === "DELETE") - Number(a.op === "DELETE"))
      .map((each) => ({ title: title(each), before: parseRow(each.current), after: parseRow(each.restored) })),
  };
}

function headline(restored: number, deleted: number, tableCount: number): string {
  const [rows, gone] = [restored, deleted].map((n) => tn(n, "{n} row", "{n} rows"));
  const values = { rows, gone, tables: tn(tableCount, "{n} table", "{n} tables") };
  if (!deleted) return restored ? t("Puts back {rows} in {tables}", values) : t("There is nothing to put back.");
  return restored ? t("Puts back {rows} and deletes {gone} in {tables}", values) : t("Deletes {gone} in {tables}", values);
}

export default function UndoDialog({ target }: { target: UndoTarget }) {
  const sql = flashback(target);
  const dryRun = `${sql} DRY RUN LIMIT ${SHOWN_MAX}`;
  const preview = useLoad(async (signal) => readPreview(await queryInZone(dryRun, { signal })), [sql]);
  const action = useAction();
  const close = () => (undoing.value = null);
  const guarded = `${sql} EXPECT ${text(preview.value?.digest ?? "")}`;

  async function apply(cancelled: AbortSignal) {
    try {
      const { last_commit } = await writing(cancelled, (session) => session.run(guarded, { logged: shownInZone(guarded) }));
      const { rows, deletes } = preview.value!;
      const parts = [
        rows > deletes && tn(rows - deletes, "Put back {n} row.", "Put back {n} rows."),
        deletes && tn(deletes, "Deleted {n} row.", "Deleted {n} rows."),
      ];
      offerUndo(outcomeText(parts.filter(Boolean).join(" "), cancelled), last_commit);
    } catch (error) {
      if (errno(error) !== 1020) throw error;
      preview.reload();
      throw new Error(t("The data has changed since the preview, so nothing was written. This is the new preview."));
    }
    if ("table" in target) setParams({ at: undefined, to: undefined });
    close();
  }

  const possible = preview.value && preview.value.rows > 0 && !preview.value.conflicts.length;
  const actions = (
    <Button type="submit" kind="primary" disabled={!possible || preview.loading || action.busy}>
      {action.busy ? t("Committing…") : t("Apply undo")}
    </Button>
  );
  const title =
    "transaction" in target
      ? t("Undo transaction {id}", { id: target.transaction })
      : t("Restore the table to {time}", { time: shortTime(target.at) });
  return (
    <Dialog
      title={title}
      close={close}
      submit={() => action.run(apply)}
      action={action}
      leave={t("Cancel")}
      actions={actions}
      wide
    >
      <Problem error={action.error} />
      {"table" in target && target.isFiltered && (
        <Notice kind="warning">{t("The filters do not apply here: this restores the whole table.")}</Notice>
      )}
      <UtcNote />
      <Await from={preview}>
        {({ rows, inserts, updates, deletes, tables, conflicts, changes }) =>
          conflicts.length ? (
            <>
              <Notice kind="wrong">
                {t(
                  "These rows have changed since the transaction, so it cannot be undone. Undo the later changes first, or restore single rows.",
                )}
              </Notice>
              <Diff changes={conflicts} />
            </>
          ) : (
            <>
              <p class="headline">{headline(rows - deletes, deletes, tables)}</p>
              {rows > 0 && (
                <div class="row">
                  <Badge>{t("{n} inserted", { n: inserts })}</Badge>
                  <Badge>{t("{n} changed", { n: updates })}</Badge>
                  <Badge kind={deletes ? "wrong" : undefined}>{t("{n} deleted", { n: deletes })}</Badge>
                </div>
              )}
              <Code sql={shownInZone(rows ? guarded : dryRun)} />
              {rows > 0 && <Diff changes={changes} />}
              {rows > changes.length && <p class="muted">{t("{n} more", { n: rows - changes.length })}</p>}
            </>
          )
        }
      </Await>
    </Dialog>
  );
}
