// SQL sessions, which outlive a request and end with the tab.
import { checked, type Options, query, type Reply, request, send } from "./api";
import { changed, holdStream, streamId } from "./live";
import { text } from "./sql";
import { offsetMinutes, zone } from "./time";

export class Session {
  private constructor(
    readonly id: string,
    readonly stream: string,
  ) {}

  static async open(): Promise<Session> {
    const stream = await streamId();
    return new Session((await request<{ id: string }>("POST", "sessions", { stream })).id, stream);
  }

  send = (sql: string, options: Options = {}): Promise<Reply> => send(sql, { ...options, session: this.id });
  run = async (sql: string, options: Options = {}) => checked(await this.send(sql, options));
  query = (sql: string) => query(sql, { session: this.id });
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
 * instead of cut. Closing the session rolls back whatever `work` has not committed.
 */
export async function writing<T>(work: (session: Session) => Promise<T>, { schema = false } = {}): Promise<T> {
  const release = holdStream();
  let session: Session | undefined;
  try {
    session = await Session.open();
    const modes = [...MODES, ...dateModes].join(",");
    const inZone = schema ? "" : `time_zone = '${zone()}', `; // a generated column keeps the zone of its definition
    await session.run(`SET ${inZone}sql_mode = '${modes}', innodb_lock_wait_timeout = 10, autocommit = 1`);
    return await work(session);
  } finally {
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
