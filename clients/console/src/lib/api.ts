// The client of the HTTP API. Cells are text, exactly as the server prints them; bytes are hexadecimal.
import { signal } from "@preact/signals";
import { t } from "./i18n";
import { nowUs, zone } from "./time";

export type Cell = string | null;
export interface ResultColumn {
  name: string;
  type: string;
  binary: boolean;
  numeric: boolean;
}
export interface Result {
  columns: ResultColumn[] | null;
  rows: Cell[][];
  affected_rows: number;
  matched_rows: number;
  insert_id: string;
  warnings: number;
  continued: boolean;
}
export interface Reply {
  results: Result[];
  cursor: string | null;
  error: { errno: number; message: string } | null;
  in_transaction: boolean;
  database: string | null;
  last_commit: string | null;
  elapsed_ms: number;
  autocommit: boolean;
  backslash_escapes: boolean;
  conditions: { level: string; errno: number; message: string }[];
}
export const warningsOf = (reply: Reply) => reply.conditions.map((each) => `${each.level} ${each.errno}: ${each.message}`);

export interface Me {
  user: string | null;
  account: string | null;
  csrf: string | null;
  version: string;
  deployment: "embedded" | "server" | "cluster" | "remote";
  logins: string[];
  mysql?: { host: string; port: number } | null;
  data?: string | null;
  lacks?: Record<string, string>;
}

/** A refusal by the server. `errno` is MySQL's error number, or 0 if the server could not be reached. */
export class ApiError extends Error {
  constructor(
    readonly errno: number,
    message: string,
  ) {
    super(message);
  }
}

export const errno = (error: unknown) => (error instanceof ApiError ? error.errno : undefined);
/** Tell whether the connection broke, to the console's server or from there to the database. */
export const isLost = (error: unknown) => errno(error) === 0 || errno(error) === 2013;
export const INTERRUPTED = 1317;

/** The failure of a request that may have taken effect. */
export class OutcomeUnknown extends Error {
  constructor() {
    super(t("The reply was lost, so the outcome is unknown. Check whether the changes were written before you try again."));
  }
}

/** Await a request that writes. */
export const written = <T>(sent: Promise<T>) =>
  sent.catch((error) => Promise.reject(isLost(error) ? new OutcomeUnknown() : error));

export const me = signal<Me | null>(null);
/** Why the login form is shown. */
export const loginProblem = signal<Error | undefined>(undefined);

export async function request<T>(method: string, path: string, body?: object, signal?: AbortSignal): Promise<T> {
  const isFile = body instanceof Blob;
  const headers = {
    "Content-Type": isFile ? "application/octet-stream" : "application/json",
    "X-CSRF-Token": me.peek()?.csrf ?? "",
  };
  const response = await fetch(`api/${path}`, { method, headers, signal, body: isFile ? body : JSON.stringify(body) }).catch(
    (error) => {
      throw signal?.aborted ? error : new ApiError(0, t("The server cannot be reached. Check that it is running."));
    },
  );
  const document = response.status === 204 ? {} : await response.json().catch(() => null);
  if (response.ok && document) return document;
  // The login may have ended, or another tab may have replaced it.
  if ((response.status === 401 || response.status === 403) && path !== "login" && path !== "me") void refreshLogin();
  const problem = document?.error ?? {
    errno: 0,
    message: t("The server's reply was incomplete (HTTP {status}).", { status: response.status }),
  };
  throw new ApiError(problem.errno, problem.message);
}

export async function refreshLogin() {
  const before = me.peek();
  const found = await request<Me>("GET", "me").catch(() => null);
  if (!found || found.csrf === me.peek()?.csrf || me.peek() !== before) return;
  if (!found.account)
    loginProblem.value = new Error(
      t("Your login has ended, through a logout, a restart, a long pause or a change to the account."),
    );
  me.value = found;
}

export interface Logged {
  sql: string;
  at: number;
  ms: number;
  error?: string;
}
/** The latest statements of this tab, newest first. */
export const statementLog = signal<Logged[]>([]);

export interface Options {
  signal?: AbortSignal;
  database?: string;
  session?: string;
  sequence?: number;
  rows?: number;
  /** The text for the statement log; null leaves a periodic statement out. */
  logged?: string | null;
  /** Receives the warnings of a complete `query`. */
  warned?(warnings: string[]): void;
}

/** Send one statement. A SQL error is returned in the reply. */
export async function send(sql: string, { signal, logged = sql, ...options }: Options = {}): Promise<Reply> {
  const reply = await request<Reply>("POST", "query", { sql, rows: 10_000, inline_errors: true, ...options }, signal);
  if (logged !== null) {
    const entry = { sql: logged.slice(0, 10_000), at: nowUs(), ms: reply.elapsed_ms, error: reply.error?.message };
    statementLog.value = [entry, ...statementLog.peek().slice(0, 199)];
  }
  return reply;
}

export const fetchMore = (cursor: string, rows: number, signal?: AbortSignal) =>
  request<Reply>("POST", `cursors/${cursor}`, { rows, inline_errors: true }, signal);

export function checked(reply: Reply): Reply {
  if (reply.error) throw new ApiError(reply.error.errno, reply.error.message);
  return reply;
}

/** Run a statement of bounded size and return its first result, complete. */
export async function query(sql: string, { warned, ...options }: Options = {}): Promise<Result> {
  const isUnlimited = /^(SELECT|SHOW)\b/.test(sql) && !/ LIMIT \d+( FOR UPDATE)?$/.test(sql);
  let reply = checked(await send(isUnlimited ? withReadSettings(sql, true) : sql, { logged: sql, ...options }));
  const result = reply.results[0];
  while (reply.cursor) {
    reply = checked(await fetchMore(reply.cursor, 10_000, options.signal));
    if (reply.results[0]?.continued) result.rows.push(...reply.results[0].rows);
  }
  if (reply.conditions.length) warned?.(warningsOf(reply));
  return result;
}

/** Return a statement that returns all its rows, whatever sql_select_limit is, in the console's zone or else the server's. */
export const withReadSettings = (sql: string, inServerZone = false) =>
  `SET STATEMENT ${inServerZone ? "" : `time_zone = '${zone()}', `}sql_select_limit = 18446744073709551615 FOR ${sql}`;
/** Return a statement for display. One with a date names its zone, so that it means the same in another session. */
export const shownInZone = (sql: string, inServerZone = false) =>
  /'\d{4}-\d/.test(sql) && !inServerZone ? `SET STATEMENT time_zone = '${zone()}' FOR ${sql}` : sql;
export const queryInZone = (sql: string, options: Options = {}, inServerZone = false) =>
  query(withReadSettings(sql, inServerZone), { logged: shownInZone(sql, inServerZone), ...options });

export type Named = Record<string, string>;

/** Return the rows of a system table by column name, with NULL as the empty string. */
export const records = async (sql: string, options: Options = {}) => byName(await query(sql, options));
export const byName = ({ columns, rows }: Result): Named[] =>
  rows.map((row) => Object.fromEntries(columns!.map((column, index) => [column.name, row[index] ?? ""])));
