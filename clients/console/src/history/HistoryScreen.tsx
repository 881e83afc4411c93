// The History screen: transactions, newest first, each with its changes.
import { ChevronDown, ChevronRight, GitFork, HardDrive, History, RotateCcw, ShieldCheck, Undo2 } from "lucide-preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { database, isSystem, lacks, listTables } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision, schemaRevision } from "../lib/live";
import { href, hrefWith, params, setParams, timeParam } from "../lib/route";
import { parseTime, shortTime, zoneName } from "../lib/time";
import { Diff, keyText } from "../ui/Diff";
import { Await, Badge, bind, Button, Code, Empty, Field, Page, When } from "../ui/kit";
import { type Commit, loadChanges, loadCommits, summary } from "./commits";
import { BringBack, droppedBy, droppedTables } from "./Dropped";
import { preview, previewUndo, prove } from "./undo";
import { Usage } from "./Usage";
import { UtcNote } from "./UtcNote";

const PAGE = 50;
const [CHANGES_FIRST, CHANGES_MAX] = [20, 500];

function Changes({ commit }: { commit: Commit }) {
  const [limit, setLimit] = useState(CHANGES_FIRST);
  const loaded = useLoad((signal) => loadChanges(commit, limit + 1, signal), [], { refresh: limit });
  return (
    <Await from={loaded}>
      {({ sql, changes }) => {
        const shown = changes.slice(0, limit);
        const rows = shown.filter((each) => each.before || each.after);
        return (
          <div class="stack commit-body">
            {shown
              .filter((each) => !rows.includes(each))
              .map((each) => (
                <Code
                  sql={
                    each.statement ??
                    `-- ${each.op === "t" ? t("{table} was emptied", { table: each.table }) : t("The definition of {table} changed", { table: each.table })}`
                  }
                />
              ))}
            {rows.length > 0 && <UtcNote />}
            {rows.length > 0 && (
              <Diff
                changes={rows.map((each) => ({
                  title: `${each.database === database.value ? "" : `${each.database}.`}${each.table} · ${keyText(each.key)}`,
                  before: each.before,
                  after: each.after,
                  actions: (
                    <>
                      <a
                        class="button quiet"
                        href={href("data", {
                          db: each.database,
                          table: each.table,
                          change: each.keyJson,
                          changed: String(commit.us),
                        })}
                      >
                        {t("Row history")}
                      </a>
                      <Button icon={ShieldCheck} kind="quiet" onClick={() => prove(async () => ({ position: each.position }))}>
                        {t("Prove")}
                      </Button>
                    </>
                  ),
                }))}
              />
            )}
            {!changes.length && (
              <p class="muted">{t("No change is left to show: retention has erased it, or it changed no value.")}</p>
            )}
            {changes.length > limit &&
              (limit < CHANGES_MAX ? (
                <div>
                  <Button onClick={() => setLimit(limit * 5)}>{t("Show more")}</Button>
                </div>
              ) : (
                <p class="muted">{t("{n} more", { n: commit.rows - limit })}</p>
              ))}
            <Code sql={sql} />
          </div>
        );
      }}
    </Await>
  );
}

/** A time in the URL. The field keeps what is being typed, which passes through incomplete and absurd dates. */
function TimeField({ label, name, extra }: { label: string; name: string; extra: number }) {
  const ref = useRef<HTMLInputElement>(null);
  const us = timeParam(params.value[name]);
  const shown = us === undefined ? "" : shortTime(us).replace(" ", "T");
  useLayoutEffect(() => void (document.activeElement !== ref.current && (ref.current!.value = shown)), [shown]);
  function apply() {
    const { value, validity } = ref.current!;
    if (parseTime(value) > 0) setParams({ [name]: String(parseTime(value) + extra) }, true);
    else if (!value && !validity.badInput) setParams({ [name]: undefined }, true);
  }
  return (
    <Field label={`${label} (${zoneName()})`}>
      <input ref={ref} type="datetime-local" step={1} max="9999-12-31T23:59:59" onChange={apply} />
    </Field>
  );
}

/** What can be done with the moment just before a commit. */
function JustBefore({ commit }: { commit: Commit }) {
  const at = commit.us - 1;
  const first = commit.tables.find((each) => each.isTable && !each.isNew);
  const dropped = droppedBy(commit);
  const { database } = commit.tables[0];
  return (
    <div class="commit-body row small">
      <span class="muted">
        <code>{commit.id}</code> · {shortTime(commit.us)} {zoneName()}
      </span>
      {first && (
        <a href={href("data", { db: first.database, table: first.table, at: String(at) })}>
          {t("See {table} just before", { table: first.table! })}
        </a>
      )}
      {dropped && <BringBack {...dropped} quiet />}
      {!commit.statements.includes("DATABASE") && (
        <>
          <Button icon={RotateCcw} kind="quiet" onClick={() => preview({ kind: "restore", database, at })}>
            {t("Restore {database} to just before", { database })}
          </Button>
          <Button icon={GitFork} kind="quiet" onClick={() => preview({ kind: "fork", database, at })}>
            {t("Fork {database} from just before", { database })}
          </Button>
        </>
      )}
    </div>
  );
}

export default function HistoryScreen() {
  const { table: tableName, user, open, usage } = params.value;
  const [since, until] = [timeParam(params.value.since), timeParam(params.value.until)];
  const db = database.value;
  const missing = lacks("history");
  const table = db !== undefined && tableName !== undefined ? ([db, tableName] as [string, string]) : undefined;
  const tables = useLoad((signal) => listTables(db, signal), [db], { refresh: schemaRevision.value });
  const dropped = useLoad(async (signal) => (missing || db === undefined ? [] : droppedTables(db, signal)), [db], {
    refresh: schemaRevision.value,
  });
  const loaded = useLoad(
    async (signal) => (missing ? null : loadCommits({ table, user, since, until, limit: PAGE }, signal)),
    [db, tableName, user, since, until],
    { refresh: until ?? revision.value },
  );
  if (missing) {
    return (
      <Page title={t("History")}>
        <Empty icon={History} text={missing} />
      </Page>
    );
  }
  const present = new Set((tables.value ?? []).filter((each) => !each.isView).map((each) => each.name));
  const listed = loaded.value?.commits.flatMap((commit) => commit.tables.filter((each) => each.isTable && each.database === db));
  const former = new Set(
    [...(dropped.value ?? []), ...(listed ?? []).map((each) => each.table!), ...(table?.slice(1) ?? [])].filter(
      (each) => !present.has(each),
    ),
  );
  const actions = (
    <>
      {db !== undefined && !isSystem(db) && tables.value && (
        <Button icon={GitFork} onClick={() => preview({ kind: "fork", database: db })}>
          {t("Fork {name}", { name: db })}
        </Button>
      )}
      <Button icon={HardDrive} aria-pressed={Boolean(usage)} onClick={() => setParams({ usage: usage ? undefined : "1" }, true)}>
        {t("Disk space")}
      </Button>
    </>
  );
  return (
    <Page title={t("History")} actions={actions}>
      {usage && <Usage />}
      <div class="fields">
        <Field label={t("Table")}>
          <select {...bind(tableName ?? "", (chosen) => setParams({ db, table: chosen || undefined }))}>
            <option value="">{t("All tables")}</option>
            {[...present].map((each) => (
              <option key={each} value={each}>
                {each}
              </option>
            ))}
            {former.size > 0 && (
              <optgroup label={t("Dropped or renamed")}>
                {[...former].map((each) => (
                  <option key={each} value={each}>
                    {each}
                  </option>
                ))}
              </optgroup>
            )}
          </select>
        </Field>
        <Field label={t("User")}>
          <input
            placeholder={t("Anyone")}
            key={user}
            defaultValue={user}
            onChange={(event) => setParams({ user: event.currentTarget.value.trim() || undefined })}
          />
        </Field>
        <TimeField label={t("From")} name="since" extra={0} />
        <TimeField label={t("Until")} name="until" extra={999_999} />
      </div>
      <Await from={loaded}>
        {(found) => (
          <>
            {!found!.commits.length && (
              <Empty
                icon={History}
                text={
                  found!.next === undefined
                    ? t("No transaction matches in the tables that this account can read in full.")
                    : t("No recent transaction matches. Look at older ones.")
                }
              />
            )}
            <ul class="commits">
              {found!.commits.map((commit) => {
                const isOpen = open === commit.id;
                return (
                  <li key={commit.id}>
                    <div class="commit row">
                      <button aria-expanded={isOpen} onClick={() => setParams({ open: isOpen ? undefined : commit.id }, true)}>
                        {isOpen ? <ChevronDown aria-hidden /> : <ChevronRight aria-hidden />}
                        <span class="grow">
                          {summary(commit)} {!commit.ddl && commit.statements && <Badge>{commit.statements}</Badge>}
                        </span>
                        <span class="muted">{commit.user}</span>
                        <span class="muted">
                          <When us={commit.us} />
                        </span>
                      </button>
                      <Button icon={Undo2} kind="quiet" onClick={() => previewUndo(commit.id, commit.statements)}>
                        {t("Undo")}
                      </Button>
                    </div>
                    {isOpen && (
                      <>
                        <JustBefore commit={commit} />
                        {commit.tables.some((each) => each.isTable) && <Changes commit={commit} />}
                      </>
                    )}
                  </li>
                );
              })}
            </ul>
            <div class="row">
              {until !== undefined && (
                <a class="button" href={hrefWith({ until: undefined })}>
                  {t("Newest")}
                </a>
              )}
              {found!.next !== undefined && (
                <a class="button" href={hrefWith({ until: String(found!.next) })}>
                  {t("Older")}
                </a>
              )}
            </div>
            <Code sql={found!.sql} />
          </>
        )}
      </Await>
    </Page>
  );
}
