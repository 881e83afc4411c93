// The SQL screen: tabs, the editor and the results.
import type { EditorView } from "@codemirror/view";
import { ListTree, Play, Plus, Square, SquareTerminal, Undo2, X } from "lucide-preact";
import { useCallback, useLayoutEffect, useRef, useState } from "preact/hooks";
import { ValueDialog } from "../data/editors";
import { previewUndo } from "../history/undo";
import { checked, fetchMore } from "../lib/api";
import { database, lacks, listColumns } from "../lib/catalog";
import { useKey, useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { schemaRevision } from "../lib/live";
import { href, hrefWith, params, setParams } from "../lib/route";
import { keyword } from "../lib/session";
import { duration } from "../lib/time";
import { Grid, type Position } from "../ui/Grid";
import { Badge, Button, Checkbox, Code, Empty, Notice, Problem, Progress } from "../ui/kit";
import { Editor } from "./Editor";
import { ExportButton } from "./Export";
import { isPlan, Plan } from "./Plan";
import { closeTab, type Finder, openTab, type Outcome, ROWS_MAX, saveTabs, split, type Tab, tabs, TABS_MAX } from "./tabs";

const caption = (sql: string) =>
  sql
    .trim()
    .replace(/\s+/g, " ")
    .replace(/^(.{26}).+/, "$1…");

function ResultGrid({ tab, outcome }: { tab: Tab; outcome: Outcome }) {
  const { rows, partial } = outcome;
  const columns = outcome.columns!;
  const [cursor, setCursor] = useState<Position | null>(null);
  const [viewed, setViewed] = useState<Position>();
  const onVisible = useCallback((_: number, last: number) => void (partial && last > rows.length - 100 && tab.more()), [rows]);
  const column = viewed && columns[viewed.column];
  return (
    <div class="grid-frame">
      <Grid
        label={t("Result")}
        columns={columns}
        count={rows.length}
        row={(index) => ({ cells: rows[index].map((value) => ({ value })) })}
        cursor={cursor}
        setCursor={setCursor}
        onVisible={onVisible}
        onActivate={(position, typed) => typed === undefined && setViewed(position)}
      />
      {column && (
        <ValueDialog
          column={{ ...column, kind: column.binary ? "bytes" : "text", inServerZone: true }}
          value={rows[viewed.row][viewed.column]}
          close={() => setViewed(undefined)}
        />
      )}
    </div>
  );
}

function Results({ tab }: { tab: Tab }) {
  const outcomes = tab.outcomes.value;
  const outcome = outcomes[tab.shown.value];
  if (tab.running.value)
    return (
      <div class="grid-frame">
        <Progress>{t("Running… Esc cancels.")}</Progress>
      </div>
    );
  if (!outcome) return <Empty icon={SquareTerminal} text={t("Results appear here.")} />;
  const { columns, rows, partial, error } = outcome;
  const continues = outcome === outcomes.at(-1) && tab.cursor;
  const committed = outcome.transaction;

  async function* source(signal: AbortSignal) {
    // The rows that follow can be read only once, by an export or by scrolling.
    if (continues && (!tab.cursor || outcome !== tab.outcomes.value.at(-1)))
      throw new Error(t("Run the statement again, alone, to read the other rows."));
    let cursor = continues ? tab.cursor : null;
    if (continues) tab.cursor = null;
    yield { columns: columns!, rows };
    while (cursor) {
      const reply = checked(await fetchMore(cursor, 10_000, signal));
      if (!reply.results[0]?.continued) return;
      yield { columns: columns!, rows: reply.results[0].rows };
      cursor = reply.results.length === 1 ? reply.cursor : null;
    }
  }
  const ending = { COMMIT: t("Committed."), ROLLBACK: t("Rolled back.") }[keyword(outcome.sql)];
  const summary = !columns
    ? (ending ?? tn(outcome.affected, "{n} row affected", "{n} rows affected"))
    : partial
      ? t("{n}+ rows", { n: rows.length })
      : tn(rows.length, "{n} row", "{n} rows");
  return (
    <>
      {outcomes.length > 1 && (
        <div class="tabs" role="group" aria-label={t("Results")}>
          {tab.dropped.value > 0 && <button disabled>{t("{n} earlier results are not kept", { n: tab.dropped.value })}</button>}
          {outcomes.map((each, index) => (
            <button
              aria-current={each === outcome ? "true" : undefined}
              class={each.error && "wrong-text"}
              title={each.sql.slice(0, 300)}
              onClick={() => (tab.shown.value = index)}
            >
              {each.error ? "✕" : each.warnings.length ? "⚠" : index + 1} {caption(each.sql)}
            </button>
          ))}
        </div>
      )}
      {!columns ? (
        <div class="page">
          <div class="page-body">
            {error ? <Problem error={error} /> : <Notice kind="good">{summary}</Notice>}
            {!!outcome.skipped && (
              <Notice kind="warning">
                {tn(outcome.skipped, "The statement after it was not run.", "The {n} statements after it were not run.")}
              </Notice>
            )}
            {outcome.sql && <Code text={outcome.sql} />}
          </div>
        </div>
      ) : isPlan(outcome) ? (
        <Plan outcome={outcome} />
      ) : (
        <ResultGrid key={columns} tab={tab} outcome={outcome} />
      )}
      {outcome.warnings.slice(0, 3).map((warning) => (
        <Notice kind="warning">{warning}</Notice>
      ))}
      {!error && (
        <div class="status-line">
          <span class="row-count">
            {summary} · {duration(outcome.ms)}
          </span>
          <span class="grow muted">
            {outcome.warnings.length > 3 && t("{n} more warnings", { n: outcome.warnings.length - 3 })}
            {partial &&
              (!continues
                ? t("Run the statement again, alone, to read the other rows.")
                : rows.length >= ROWS_MAX && t("Export the result to get the other rows."))}
          </span>
          {committed && !lacks("history") && (
            <Button icon={Undo2} onClick={() => previewUndo(committed)}>
              {t("Undo")}
            </Button>
          )}
          {outcome.hasCommits && !lacks("history") && <a href={href("history")}>{t("Undo its commits in History")}</a>}
          {columns && (
            <ExportButton
              name="result"
              sql={outcome.sql}
              source={source}
              notes={[
                partial && !continues && t("Only the rows that have been read will be exported."),
                columns.some((each) => each.type === "float") &&
                  t("A query returns six digits of a FLOAT. CAST(… AS DOUBLE) returns all."),
                columns.some((each) => each.type === "timestamp") &&
                  t("TIMESTAMP values are written in the session's time zone, but Import reads them as UTC."),
              ]}
            />
          )}
        </div>
      )}
    </>
  );
}

function Workspace({ tab }: { tab: Tab }) {
  const db = database.value;
  const view = useRef<EditorView | null>(null);
  const catalog = useLoad(async (signal) => (db === undefined ? undefined : listColumns(db, signal)), [db], {
    refresh: schemaRevision.value,
  });
  const busy = tab.running.value;
  useLayoutEffect(() => void saveTabs(), [tab.manual.value]);
  useKey((event) => event.key === "Escape" && tab.cancel());

  async function run(find: Finder) {
    const after = await tab.run(find, db);
    if (after === db) return;
    tab.selected = after;
    if (last.tab === tab) setParams({ db: after }, true);
  }
  function selected(): Finder {
    const { state } = view.current!;
    const { from, to, empty } = state.selection.main;
    return (escapes) => (empty ? split(state.doc.toString(), 0, escapes) : split(state.sliceDoc(from, to), from, escapes));
  }
  const explained: Finder = async (escapes) => {
    const statements = await selected()(escapes);
    const under = statements.findLast((each) => each.from <= view.current!.state.selection.main.head) ?? statements[0];
    const explain = (sql: string) => sql.replace(/^(SET STATEMENT .*? FOR )?/i, "$&EXPLAIN ");
    return under ? [{ sql: /^\s*EXPLAIN\b/i.test(under.sql) ? under.sql : explain(under.sql), from: -1 }] : [];
  };
  const end = (sql: string) => () => run(async () => [{ sql, from: -1 }]);
  return (
    <>
      <div class="toolbar">
        <Button
          icon={busy ? Square : Play}
          kind={busy ? "danger" : "primary"}
          title={busy ? "Esc" : "Ctrl-Enter"}
          onClick={(event) => event.detail < 2 && (busy ? tab.cancel() : run(selected()))}
        >
          {busy ? t("Cancel") : t("Run")}
        </Button>
        <Button icon={ListTree} disabled={busy} onClick={() => run(explained)}>
          {t("Explain")}
        </Button>
        {!tab.inTransaction.value && (
          <Checkbox checked={tab.manual.value} set={(on) => (tab.manual.value = on)}>
            {t("Manual commit")}
          </Checkbox>
        )}
        <span class="grow" />
        {(tab.inTransaction.value || tab.inDoubt.value) && (
          <>
            {tab.inDoubt.value ? (
              <Badge kind="wrong">{t("In doubt")}</Badge>
            ) : tab.hasEnded ? (
              <Badge kind="wrong">{t("Session ended")}</Badge>
            ) : (
              <Badge kind="action">{t("Transaction open")}</Badge>
            )}
            <Button disabled={busy} onClick={end("ROLLBACK")}>
              {t("Roll back")}
            </Button>
            <Button disabled={busy} kind="primary" onClick={end("COMMIT")}>
              {t("Commit")}
            </Button>
          </>
        )}
      </div>
      <Editor tab={tab} catalog={catalog.value} view={view} run={() => run(selected())} />
      <Results tab={tab} />
    </>
  );
}

/** The tab that was shown last, to which the screen returns. */
const last: { tab?: Tab } = {};

export default function SqlScreen() {
  const { q, tab: id } = params.value;
  // A statement in the URL is opened, never run: anyone can send a link.
  useLayoutEffect(() => void (q !== undefined && setParams({ q: undefined, tab: openTab(q).id }, true)), [q]);

  const tab = (last.tab =
    tabs.value.find((each) => each.id === id) ?? tabs.value.find((each) => each === last.tab) ?? tabs.value[0]);
  // The top bar selects the database of the tab that is shown, and switching to another tab brings back that tab's own.
  const [db, previous] = [database.value, useRef(tab)];
  useLayoutEffect(() => {
    if (previous.current !== tab && tab.selected) setParams({ db: tab.selected }, true);
    else if (q === undefined) ((tab.selected = db), saveTabs());
    previous.current = tab;
  }, [tab, db, q]);
  function close(each: Tab) {
    const losses = [
      each.text.value.trim() && t("Its text will be discarded."),
      each.running.value && t("Its statement will be interrupted."),
      each.inTransaction.value && t("Its transaction will be rolled back."),
    ].filter(Boolean);
    if (!losses.length || confirm([t("Close this tab?"), ...losses].join(" "))) closeTab(each);
  }
  return (
    <div class="pane">
      <h1 class="unseen">SQL</h1>
      <nav class="tabs editor-tabs" aria-label={t("Queries")}>
        {tabs.value.map((each) => (
          <span key={each.id} class={each === tab ? "current" : undefined}>
            <a href={hrefWith({ tab: each.id })} aria-current={each === tab ? "page" : undefined}>
              {(each.running.value || each.inTransaction.value) && <span class="dot" />}
              {caption(each.text.value.slice(0, 200)) || t("Query {id}", { id: each.id })}
            </a>
            <Button icon={X} kind="quiet" label={t("Close the tab")} onClick={() => close(each)} />
          </span>
        ))}
        <Button
          icon={Plus}
          kind="quiet"
          label={t("New query")}
          disabled={tabs.value.length >= TABS_MAX}
          onClick={() => setParams({ tab: openTab().id })}
        />
      </nav>
      {q === undefined && <Workspace key={tab.id} tab={tab} />}
    </div>
  );
}
