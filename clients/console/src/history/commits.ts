// Commits, as CALL fauna.commits lists them, and the changes of one commit.
import { type Cell, errno, query, records } from "../lib/api";
import { database as selectedDatabase } from "../lib/catalog";
import { tn } from "../lib/i18n";
import { type Json, parseJson, parseRow, writeJson } from "../lib/json";
import { text } from "../lib/sql";
import { exactUtc, parseUtc } from "../lib/time";

export interface Commit {
  id: string;
  us: number;
  user: string;
  rows: number;
  ddl: boolean;
  /** The kinds of statement, such as "INSERT, UPDATE" or "DROP TABLE". */
  statements: string;
  /** The changed tables and other objects, by their names at the time. A database has no `table`. */
  tables: { database: string; table?: string; isTable: boolean; isNew: boolean }[];
}
interface Wanted {
  limit: number;
  table?: [database: string, table: string];
  user?: string;
  since?: number;
  until?: number;
}

/** Return commits, newest first. `next` is the `until` of the following page, if there may be one. */
export async function loadCommits({ limit, table, user, since, until }: Wanted, signal?: AbortSignal) {
  const given = [table?.[0], table?.[1], user, ...[since, until].map((us) => (us === undefined ? us : exactUtc(us)))];
  const list = given
    .slice(0, given.findLastIndex((each) => each !== undefined) + 1)
    .map((each) => (each === undefined ? "NULL" : text(each)));
  const sql = `CALL fauna.commits(${[limit, ...list].join(", ")})`;
  const rows = await records(sql, { signal, logged: null });
  const commits = new Map<string, Commit>();
  for (const row of rows.filter((each) => each.kind === "commit" || each.kind === "object")) {
    const commit = commits.get(row.time) ?? {
      id: row.transaction,
      us: parseUtc(row.time),
      user: row.user,
      rows: 0,
      ddl: false,
      statements: "",
      tables: [],
    };
    commit.rows += Number(row.rows);
    commit.ddl ||= row.ddl === "1";
    commit.statements = [...new Set([...commit.statements.split(", "), ...row.statements.split(", ")])]
      .filter(Boolean)
      .join(", ");
    commit.tables.push({
      database: row.database,
      table: row.table || undefined,
      isTable: row.kind === "commit",
      isNew: row.statements.includes("CREATE TABLE"),
    });
    commits.set(row.time, commit);
  }
  const marker = (kind: string) =>
    rows
      .filter((each) => each.kind === kind)
      .map((each) => parseUtc(each.time))
      .at(0);
  return { sql, commits: [...commits.values()], until: marker("until")!, next: marker("more"), keptFrom: marker("erased") };
}

/** Return the name that a table had at a time, if it has been renamed since. */
export async function earlierName(database: string, table: string, at: number, signal?: AbortSignal) {
  for (let until: number | undefined = at; until !== undefined;) {
    const { commits, next } = await loadCommits({ limit: 1, table: [database, table], until }, signal);
    if (commits.length)
      return commits[0].tables.find((each) => each.isTable && (each.database !== database || each.table !== table));
    until = next;
  }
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

export function summary({ tables, rows, ddl, statements }: Commit): string {
  const named = statements === "DROP DATABASE" ? [{ database: tables[0].database, table: undefined }] : tables;
  const nameOf = ({ database, table }: (typeof named)[0]) =>
    table === undefined ? database : database === selectedDatabase.value ? table : `${database}.${table}`;
  const names = named.slice(0, 3).map(nameOf).join(", ") + (named.length > 3 ? ", …" : "");
  return ddl ? `${statements} ${names}` : tn(rows, "{n} row in {tables}", "{n} rows in {tables}", { tables: names });
}

/** Return the first changes of a commit, from the change stream, which applies the account's privileges and masks. */
export async function loadChanges(commit: Commit, limit: number, signal: AbortSignal) {
  const read = async (tables?: string) => {
    const call = (position: string, count: number) =>
      `CALL fauna.changes('${position}', ${count}, 0, ${tables ? text(tables) : "NULL"}, '${exactUtc(commit.us)}')`;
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
  const tables = commit.tables.filter((each) => each.isTable);
  const nameable = tables.length <= 64 && tables.every((each) => !/[,.]|^\s/.test(each.database) && !/,|\s$/.test(each.table!));
  const { sql, rows } = await read(nameable ? tables.map((each) => `${each.database}.${each.table}`).join(",") : undefined).catch(
    (error) => (errno(error) === 1146 ? read() : Promise.reject(error)),
  );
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
