// SQL sessions, which outlive a request and end with the tab.
import {
  ApiError,
  checked,
  errno,
  fetchMore,
  INTERRUPTED,
  isLost,
  type Options,
  OutcomeUnknown,
  query,
  type Reply,
  request,
  send,
} from "./api";
import { t } from "./i18n";
import { changed, holdStream, isOpen, streamId } from "./live";
import { text } from "./sql";
import { offsetMinutes, zone } from "./time";

const START = /^(?:\s|\(|(?:--|#).*\n|\/\*(?!M?!)(?:[^*]|\*(?!\/))*\*\/|SET STATEMENT\s(?:[^']|'[^']*')*?\sFOR\b)*(\w*)/i;
const OF_ROWS = ["SELECT", "WITH", "TABLE", "VALUES", "SHOW", "EXPLAIN", "INSERT", "UPDATE", "DELETE", "REPLACE"];

/** Return a statement's first word in upper case. */
export const keyword = (sql: string) => START.exec(sql)![1].toUpperCase();
/** Tell whether a statement commits at most once, and never inside a transaction. */
export const isOfRows = (sql: string) => OF_ROWS.includes(keyword(sql));

/** A session. If the reply is lost to a request that may have committed, the request fails with `OutcomeUnknown`. */
export class Session {
  private sequence = 0;
  /** Whether a write would wait for COMMIT, according to the last reply. */
  private isHeld = false;

  private constructor(
    readonly id: string,
    readonly stream: string,
    private cancelled?: AbortSignal,
  ) {}

  /** Open a session, which begins no statement after `cancelled`. */
  static async open(cancelled?: AbortSignal): Promise<Session> {
    const stream = await streamId();
    return new Session((await request<{ id: string }>("POST", "sessions", { stream })).id, stream, cancelled);
  }

  /** Make a request in this session. */
  private async ask<T>(mayCommit: boolean, sending: () => Promise<T>): Promise<T> {
    if (this.cancelled?.aborted) throw new ApiError(INTERRUPTED, t("Cancelled before this statement began."));
    const wasOpen = isOpen(this.stream);
    try {
      return await sending();
    } catch (error) {
      // The browser repeats a request whose connection has broken, and the session may have ended with that connection.
      const mayBeRepeated = errno(error) === 2006 && wasOpen && !isOpen(this.stream);
      throw mayCommit && (isLost(error) || mayBeRepeated) ? new OutcomeUnknown() : error;
    }
  }

  private reply(sql: string, sending: () => Promise<Reply>): Promise<Reply> {
    const isSafe = ["ROLLBACK", "USE"].includes(keyword(sql)) || (this.isHeld && isOfRows(sql));
    const isSetUp = this.sequence === 0; // the first statement is always the console's own
    return this.ask(!isSafe && !isSetUp, async () => {
      const reply = await sending();
      if (reply.error?.errno === 2013) checked(reply);
      this.isHeld = reply.in_transaction || !reply.autocommit;
      return reply;
    });
  }

  send = (sql: string, options: Options = {}) =>
    this.reply(sql, () => send(sql, { ...options, session: this.id, sequence: ++this.sequence }));
  /** Fetch more rows of the statement `sql`, which runs on meanwhile. */
  more = (sql: string, cursor: string) => this.reply(sql, () => fetchMore(cursor, 10_000));
  run = async (sql: string, options: Options = {}) => checked(await this.send(sql, options));
  query = (sql: string) => this.ask(false, () => query(sql, { session: this.id }));
  upload = <T>(path: string, file: File) =>
    this.ask(true, () => request<T>("POST", `${path}&session=${this.id}&sequence=${++this.sequence}`, file));
  cancel = () => request("POST", `sessions/${this.id}/cancel`, {}).catch(() => {});
  close = () => request("DELETE", `sessions/${this.id}`).catch(() => {});
}

const MODES = ["STRICT_ALL_TABLES", "ERROR_FOR_DIVISION_BY_ZERO", "NO_AUTO_CREATE_USER", "NO_AUTO_VALUE_ON_ZERO"];
let dateModes: string[] = [];

/** Read the server's offset from UTC and its rules for dates, which the console's own writes follow. */
export async function readServerSettings() {
  const { rows } = await query("SELECT TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), NOW()), @@sql_mode", { logged: null });
  offsetMinutes.value = Number(rows[0][0]);
  dateModes = rows[0][1]!.split(",").filter((mode) => mode.includes("DATE"));
}

/**
 * Run writes in a session of their own, which is strict whatever the server's sql_mode: a value that does not fit is refused
 * instead of cut. Closing the session rolls back whatever `work` has not committed. `cancelled` interrupts the running statement
 * and refuses further ones; the replies still tell what was done.
 */
export async function writing<T>(
  cancelled: AbortSignal,
  work: (session: Session) => Promise<T>,
  { schema = false } = {},
): Promise<T> {
  const release = holdStream();
  let session: Session | undefined;
  // Repeatedly, because a request to cancel can overtake its statement.
  const cancelling = setInterval(() => cancelled.aborted && session?.cancel(), 300);
  cancelled.addEventListener("abort", () => session?.cancel());
  try {
    session = await Session.open(cancelled);
    const modes = [...MODES, ...dateModes].join(",");
    const inZone = schema ? "" : `time_zone = '${zone()}', `; // a generated column keeps the zone of its definition
    await session.run(`SET ${inZone}sql_mode = '${modes}', innodb_lock_wait_timeout = 10, autocommit = 1`);
    return await work(session);
  } finally {
    clearInterval(cancelling);
    await session?.close();
    release();
    changed(schema);
  }
}

/** Rewrites an instant from the console's zone for the zone in which a statement runs. */
export type Convert = (time: string) => string;

/**
 * Return a write that runs in the server's time zone, so that its triggers and defaults derive the same dates as for other
 * clients. Near a clock change a local time may be ambiguous, so a write that names such an instant keeps the console's zone.
 */
export async function inServerZone(session: Session, write: (convert: Convert) => string): Promise<string> {
  const times: string[] = [];
  const unconverted = write((time) => (/^0000-/.test(time) || times.push(time), time));
  const local = (time: string, hours: number) =>
    `CONVERT_TZ(CAST(${text(time)} AS DATETIME(6)) + INTERVAL ${hours} HOUR, '${zone()}', @@global.time_zone)`;
  const list = times.map((time) => `IF(${local(time, -2)} + INTERVAL 4 HOUR = ${local(time, 2)}, ${local(time, 0)}, NULL)`);
  const found = times.length ? (await session.query(`SELECT ${list.join(", ")} LIMIT 1`)).rows[0] : [];
  if (found.includes(null)) return unconverted;
  return `SET STATEMENT time_zone = @@global.time_zone FOR ${write((time) => found[times.indexOf(time)] ?? time)}`;
}
