// The Activity screen: charts, sessions as a tree of who blocks whom, and statements by digest.
import { CornerDownRight } from "lucide-preact";
import { useState } from "preact/hooks";
import { errno, me, type Named, records } from "../lib/api";
import { useLoad } from "../lib/hooks";
import { count, t, tn } from "../lib/i18n";
import { revision } from "../lib/live";
import { params, setParams } from "../lib/route";
import { duration } from "../lib/time";
import { Charts } from "../ui/Chart";
import { Await, Badge, bind, Button, Card, Checkbox, Code, Listing, Notice, Page } from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";

const PROCESSES =
  "SELECT ID, USER, HOST, DB, COMMAND, TIME, STATE, LEFT(INFO, 500) AS INFO FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() ORDER BY ID";
const TRANSACTIONS = "SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX";
const WAITS = "CALL fauna.lock_waits()";
const STATEMENTS = "SELECT * FROM fauna.statements ORDER BY total_ms DESC LIMIT 30";
const SESSIONS_MAX = 200;

interface Line {
  process: Named;
  depth: number;
  inTransaction: boolean;
  blocks: number;
}

/** Order sessions so that each follows the one that it waits for, and the blockers come first. */
export function blockingTree(processes: Named[], transactions: Named[], waits: Named[]): Line[] {
  const edges = waits.map((each) => [each.blocking, each.waiting]);
  const waitersOf = (id: string) =>
    processes.filter((each) => edges.some(([blocker, waiter]) => blocker === id && waiter === each.ID));
  const [blockers, waiting, open] = [
    new Set(edges.map((edge) => edge[0])),
    new Set(edges.map((edge) => edge[1])),
    new Set(transactions.map((each) => each.trx_mysql_thread_id)),
  ];
  const lines = new Map<string, Line>();
  function visit(process: Named, depth: number) {
    if (lines.has(process.ID)) return;
    const waiters = blockers.has(process.ID) ? waitersOf(process.ID) : [];
    lines.set(process.ID, { process, depth, inTransaction: open.has(process.ID), blocks: waiters.length });
    for (const each of waiters) visit(each, depth + 1);
  }
  const rank = ({ ID, COMMAND }: Named) => (waiting.has(ID) ? 1 : blockers.has(ID) ? 0 : COMMAND === "Sleep" ? 3 : 2);
  for (const process of [...processes].sort((a, b) => rank(a) - rank(b))) visit(process, 0);
  return [...lines.values()];
}

async function loadSessions(signal: AbortSignal) {
  const options = { signal, logged: null };
  // Without PROCESS an account sees its own sessions, and no transactions.
  const optional = (sql: string) => records(sql, options).catch((error) => (errno(error) === 1227 ? [] : Promise.reject(error)));
  const others = (await records(PROCESSES, options)).filter((each) => each.INFO !== STATEMENTS);
  return blockingTree(others, await optional(TRANSACTIONS), await optional(WAITS));
}

function Sessions() {
  const loaded = useLoad(loadSessions, [], { everyMs: 1500, refresh: revision.value });
  const [killing, setKilling] = useState<Named>();
  const [onlyStatement, setOnlyStatement] = useState(false);
  const state = ({ process, depth, blocks, inTransaction }: Line) => (
    <span class="row nowrap">
      {blocks > 0 && <Badge kind="wrong">{tn(blocks, "blocks {n} session", "blocks {n} sessions")}</Badge>}
      {depth > 0 ? (
        <Badge kind="action">{t("waiting for a lock")}</Badge>
      ) : process.COMMAND !== "Sleep" ? (
        process.STATE || t("running")
      ) : inTransaction ? (
        t("idle in a transaction")
      ) : (
        <span class="muted">{t("idle")}</span>
      )}
    </span>
  );
  return (
    <Card title={t("Sessions")}>
      {me.value!.deployment === "cluster" && (
        <Notice>
          {t("These are the sessions of this query node. Sessions of other query nodes are not shown, even if they hold a lock.")}
        </Notice>
      )}
      <Await from={loaded}>
        {(lines) => (
          <>
            <Listing
              label={t("Sessions")}
              empty={t("No other session is connected.")}
              head={[t("Session"), t("User"), t("Database"), t("State"), `>${t("Time")}`, t("Statement"), ""]}
              keys={lines.map((line) => line.process.ID)}
              rows={lines.slice(0, SESSIONS_MAX).map((line) => [
                <span class="row mono nowrap" style={{ paddingLeft: `${Math.min(6, Math.max(0, line.depth - 1)) * 20}px` }}>
                  {line.depth > 0 && <CornerDownRight aria-hidden />}
                  {line.process.ID}
                </span>,
                <span title={line.process.HOST}>{line.process.USER}</span>,
                line.process.DB,
                state(line),
                `${count(Number(line.process.TIME))} s`,
                <code>{line.process.INFO}</code>,
                <span class="row end small">
                  <Button
                    aria-label={t("Kill session {id}", { id: line.process.ID })}
                    onClick={() => (setKilling(line.process), setOnlyStatement(false))}
                  >
                    {t("Kill")}
                  </Button>
                </span>,
              ])}
            />
            {lines.length > SESSIONS_MAX && <p class="muted">{t("{n} more", { n: lines.length - SESSIONS_MAX })}</p>}
          </>
        )}
      </Await>
      <details>
        <summary>SQL</summary>
        <Code sql={`${[PROCESSES, TRANSACTIONS, WAITS].join(";\n")};`} />
      </details>
      {killing && (
        <RunDialog
          title={t("Kill session {id}", { id: killing.ID })}
          sql={`KILL ${onlyStatement ? "QUERY " : ""}${BigInt(killing.ID)}`}
          verb={t("Kill")}
          danger
          close={() => setKilling(undefined)}
        >
          <p>
            {onlyStatement
              ? t("The running statement fails. The session and its transaction stay open.")
              : t("The connection of {user} is closed, and its transaction is rolled back.", { user: killing.USER })}
          </p>
          {killing.INFO && (
            <Checkbox checked={onlyStatement} set={setOnlyStatement}>
              {t("Stop only the running statement")}
            </Checkbox>
          )}
        </RunDialog>
      )}
    </Card>
  );
}

function Statements() {
  const loaded = useLoad((signal) => records(STATEMENTS, { signal, logged: null }), [], { everyMs: 5000 });
  const time = (ms: string) => duration(Number(ms));
  return (
    <Card title={t("Statements by total time")}>
      <Await from={loaded}>
        {(found) => (
          <Listing
            label={t("Statements by total time")}
            empty={t("No statement has been counted yet.")}
            head={[
              t("Statement"),
              t("Database"),
              `>${t("Count")}`,
              `>${t("Errors")}`,
              `>${t("Average")}`,
              ">p99",
              `>${t("Total")}`,
            ]}
            rows={found.map((each) => [
              <code class="clamped" title={each.statement}>
                {each.statement}
              </code>,
              each.database,
              count(Number(each.count)),
              count(Number(each.errors)),
              time(each.avg_ms),
              time(each.p99_ms),
              <>
                {time(each.total_ms)}
                <i class="share" style={{ width: `${(100 * Number(each.total_ms)) / (Number(found[0].total_ms) || 1)}%` }} />
              </>,
            ])}
          />
        )}
      </Await>
      <Code sql={STATEMENTS} />
    </Card>
  );
}

export default function Activity() {
  const minutes = params.value.minutes ?? "15";
  const span = (
    <select aria-label={t("Period")} {...bind(minutes, (chosen) => setParams({ minutes: chosen }, true))}>
      {[5, 15, 60].map((n) => (
        <option value={n}>{t("Last {n} minutes", { n })}</option>
      ))}
    </select>
  );
  return (
    <Page title={t("Activity")} actions={span}>
      <Charts
        names={["statements", "p99_ms", "connections", "errors", "memory_bytes", "disk_bytes"]}
        seconds={(Number(minutes) || 15) * 60}
        tall
      />
      <Sessions />
      <Statements />
    </Page>
  );
}
