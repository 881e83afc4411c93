// The History screen: transactions, newest first, each with its changes.
import { ChevronDown, ChevronRight, HardDrive, History, ShieldCheck, Undo2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { database, lacks, listTables } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { href, hrefWith, params, setParams, timeParam } from "../lib/route";
import { parseTime, shortTime, zoneName } from "../lib/time";
import { Diff, keyText } from "../ui/Diff";
import { Await, Badge, bind, Button, Code, Empty, Field, Page, When } from "../ui/kit";
import { type Commit, loadChanges, loadCommits, summary } from "./commits";
import { previewUndo, prove } from "./undo";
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

export default function HistoryScreen() {
  const { table: tableName, user, open, usage } = params.value;
  const [since, until] = [timeParam(params.value.since), timeParam(params.value.until)];
  const db = database.value;
  const missing = lacks("history");
  const table = db !== undefined && tableName !== undefined ? ([db, tableName] as [string, string]) : undefined;
  const tables = useLoad((signal) => listTables(db, signal), [db]);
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
  const timeField = (label: string, name: string, us: number | undefined, extra: number) => (
    <Field label={`${label} (${zoneName()})`}>
      <input
        type="datetime-local"
        step={1}
        value={us === undefined ? "" : shortTime(us).replace(" ", "T")}
        onChange={(event) =>
          setParams(
            {
              [name]: parseTime(event.currentTarget.value) > 0 ? String(parseTime(event.currentTarget.value) + extra) : undefined,
            },
            true,
          )
        }
      />
    </Field>
  );
  const names = new Set([
    ...(tables.value ?? []).filter((each) => !each.isView).map((each) => each.name),
    ...(table?.slice(1) ?? []),
  ]);
  const usageButton = (
    <Button icon={HardDrive} aria-pressed={Boolean(usage)} onClick={() => setParams({ usage: usage ? undefined : "1" }, true)}>
      {t("Disk space")}
    </Button>
  );
  return (
    <Page title={t("History")} actions={usageButton}>
      {usage && <Usage />}
      <div class="fields">
        <Field label={t("Table")}>
          <select {...bind(tableName ?? "", (chosen) => setParams({ db, table: chosen || undefined }))}>
            <option value="">{t("All tables")}</option>
            {[...names].map((each) => (
              <option value={each}>{each}</option>
            ))}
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
        {timeField(t("From"), "since", since, 0)}
        {timeField(t("Until"), "until", until, 999_999)}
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
                const first = commit.tables[0];
                return (
                  <li key={commit.id}>
                    <div class="commit row">
                      <button aria-expanded={isOpen} onClick={() => setParams({ open: isOpen ? undefined : commit.id }, true)}>
                        {isOpen ? <ChevronDown aria-hidden /> : <ChevronRight aria-hidden />}
                        <span class="grow">
                          {summary(commit)} {commit.ddl && <Badge>DDL</Badge>}
                        </span>
                        <span class="muted">{commit.user}</span>
                        <span class="muted">
                          <When us={commit.us} />
                        </span>
                      </button>
                      <Button
                        icon={Undo2}
                        kind="quiet"
                        disabled={commit.ddl}
                        title={commit.ddl ? t("Undo cannot revert a change of a table's definition.") : undefined}
                        onClick={() => previewUndo({ transaction: commit.id })}
                      >
                        {t("Undo")}
                      </Button>
                    </div>
                    {isOpen && (
                      <>
                        <p class="commit-body muted small">
                          <code>{commit.id}</code> · {shortTime(commit.us)} {zoneName()}
                          {first && (
                            <>
                              {" "}
                              ·{" "}
                              <a href={href("data", { db: first.database, table: first.table, at: String(commit.us - 1) })}>
                                {t("See {table} just before", first)}
                              </a>
                            </>
                          )}
                        </p>
                        <Changes commit={commit} />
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
