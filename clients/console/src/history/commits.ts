// Commits, as CALL fauna.commits lists them, and the changes of one commit.
import { type Cell, errno, query, records } from "../lib/api";
import { database as selectedDatabase } from "../lib/catalog";
import { t, tn } from "../lib/i18n";
import { type Json, parseJson, parseRow, writeJson } from "../lib/json";
import { text } from "../lib/sql";
import { exactUtc, parseUtc } from "../lib/time";

export interface Commit {
  id: string;
  us: number;
  user: string;
  rows: number;
  ddl: boolean;
  tables: { database: string; table: string }[];
}
interface Wanted {
  limit: number;
  table?: [database: string, table: string];
  user?: string;
  since?: number;
  until?: number;
}

/** Return commits, newest first. `next` is the `until` of the following page, if there may be one. */
export async function loadCommits({ limit, table, user, since, until }: Wanted, signal: AbortSignal) {
  const given = [table?.[0], table?.[1], user, ...[since, until].map((us) => (us === undefined ? us : exactUtc(us)))];
  const list = given
    .slice(0, given.findLastIndex((each) => each !== undefined) + 1)
    .map((each) => (each === undefined ? "NULL" : text(each)));
  const sql = `CALL fauna.commits(${[limit, ...list].join(", ")})`;
  const rows = await records(sql, { signal, logged: null });
  const commits = new Map<string, Commit>();
  for (const row of rows.filter((each) => each.kind === "commit")) {
    const commit = commits.get(row.time) ?? {
      id: row.transaction,
      us: parseUtc(row.time),
      user: row.user,
      rows: 0,
      ddl: false,
      tables: [],
    };
    commit.rows += Number(row.rows);
    commit.ddl ||= row.ddl === "1";
    commit.tables.push({ database: row.database, table: row.table });
    commits.set(row.time, commit);
  }
  const marker = (kind: string) =>
    rows
      .filter((each) => each.kind === kind)
      .map((each) => parseUtc(each.time))
      .at(0);
  return { sql, commits: [...commits.values()], until: marker("until")!, next: marker("more"), keptFrom: marker("erased") };
}

export interface Timeline {
  /** Oldest first. */
  commits: Commit[];
  until: number;
  next?: number;
  keptFrom?: number;
}
const TIMELINE_PAGE = 200;
export const TIMELINE_MAX = 1000;

/** Return a table's timeline, with the commits since `known` added; with `earlier`, also a page of earlier ones. */
export async function extendTimeline(
  table: [string, string],
  known: Timeline | undefined,
  earlier: boolean,
  signal: AbortSignal,
): Promise<Timeline> {
  const recent = await loadCommits({ limit: TIMELINE_PAGE, table, since: known && known.until + 1 }, signal);
  const kept = recent.next === undefined ? known : undefined;
  let commits = [...(kept?.commits ?? []), ...recent.commits.reverse()];
  let next = kept ? kept.next : recent.next;
  if (earlier && next !== undefined) {
    const older = await loadCommits({ limit: TIMELINE_PAGE, table, until: next }, signal);
    [commits, next] = [[...older.commits.reverse(), ...commits], older.next];
  }
  if (commits.length > TIMELINE_MAX) [commits, next] = [commits.slice(-TIMELINE_MAX), commits.at(-TIMELINE_MAX - 1)!.us];
  // The state at the oldest kept time can still be read, so the last erased commit stands for it.
  const { keptFrom = 0 } = recent;
  const erased = commits.findLastIndex((commit) => commit.us < keptFrom);
  if (erased >= 0) commits = [{ ...commits[erased], us: keptFrom }, ...commits.slice(erased + 1)];
  return { commits, until: recent.until, next: erased >= 0 ? undefined : next, keptFrom: recent.keptFrom };
}

export function summary({ tables, rows, ddl }: Commit): string {
  const names =
    tables
      .slice(0, 3)
      .map((each) => (each.database === selectedDatabase.value ? each.table : `${each.database}.${each.table}`))
      .join(", ") + (tables.length > 3 ? ", …" : "");
  return ddl
    ? t("Definition of {tables}", { tables: names })
    : tn(rows, "{n} row in {tables}", "{n} rows in {tables}", { tables: names });
}

/** Return the first changes of a commit, from the change stream, which applies the account's privileges and masks. */
export async function loadChanges(commit: Commit, limit: number, signal: AbortSignal) {
  const read = async (tables?: string) => {
    const call = (position: string, count: number) =>
      `CALL fauna.changes('${position}', ${count}, 0${tables ? `, ${text(tables)}` : ""})`;
    const rows: Cell[][] = [];
    // A reply ends early if its events are large.
    for (let position = `${commit.us}.0`; rows.length < limit && position.startsWith(`${commit.us}.`);) {
      const page = (await query(call(position, limit - rows.length), { signal })).rows;
      rows.push(...page.filter(([, event]) => event));
      if (!page.length || page.at(-1)![0] === position) break;
      position = page.at(-1)![0]!;
    }
    return { sql: call(`${commit.us}.0`, limit), rows };
  };
  // The filter cannot name every table, and without it the stream needs SELECT on all databases.
  const nameable =
    commit.tables.length <= 64 && commit.tables.every((each) => !/[,.]|^\s/.test(each.database) && !/,|\s$/.test(each.table));
  const { sql, rows } = await read(
    nameable ? commit.tables.map((each) => `${each.database}.${each.table}`).join(",") : undefined,
  ).catch((error) => (errno(error) === 1146 ? read() : Promise.reject(error)));
  const changes = rows
    .filter(([position, event]) => event && position!.startsWith(`${commit.us}.`))
    .map(([position, json]) => {
      const event = parseJson(json!) as Map<string, Json>;
      const source = event.get("source") as Map<string, string>;
      const [keyJson, before, after] = ["key", "before", "after"].map((member) => writeJson(event.get(member) ?? null));
      return {
        position: position!,
        op: event.get("op") as string,
        database: source.get("db")!,
        table: source.get("table")!,
        statement: event.get("ddl") as string | undefined,
        keyJson,
        key: parseRow(keyJson),
        before: parseRow(before),
        after: parseRow(after),
      };
    });
  return { sql, changes };
}
