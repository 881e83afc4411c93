// The editor's tabs. Each has its own session, which lasts while the page is open; the texts survive a reload.
import { signal } from "@preact/signals";
import {
  ApiError,
  type Cell,
  checked,
  errno,
  fetchMore,
  isLost,
  me,
  OutcomeUnknown,
  type Reply,
  request,
  type ResultColumn,
  warningsOf,
} from "../lib/api";
import { t } from "../lib/i18n";
import { changed, holdStream, isOpen, streamId } from "../lib/live";
import { isOfRows, keyword, Session } from "../lib/session";
import { name } from "../lib/sql";
import { store, stored } from "../lib/storage";

const PAGE = 1000;
/** The rows of one result that a tab keeps. Export reads the rest without keeping them. */
export const ROWS_MAX = 100_000;
const OUTCOMES_MAX = 50;
export const TABS_MAX = 12;
const QUERY = /^(\s|\(|(--|#).*\n|\/\*([^*]|\*(?!\/))*\*\/|SET STATEMENT time_zone = '[^']*' FOR)*(SELECT|WITH|TABLE|SHOW)\b/i;
const EFFECTS = /:=|\b(RETURNING|NEXTVAL|NEXT\s+VALUE|FOR\s+UPDATE|SHARE|SQL_CALC_FOUND_ROWS)\b/i;
const ONE_COMMIT = /^\s*(FLASHBACK|FORK|TRUNCATE|(ALTER|DROP|RENAME)\s+(TABLE|DATABASE|SCHEMA))\b/i;
const SECRET = /\b(IDENTIFIED\s+(BY|VIA|WITH)|PASSWORD\s*(\(|=|FOR\b))/i;

export interface Statement {
  sql: string;
  /** The position in the editor, in UTF-16 units. */
  from: number;
}
export interface Outcome {
  sql: string;
  columns: ResultColumn[] | null;
  rows: Cell[][];
  affected: number;
  ms: number;
  warnings: string[];
  /** Whether the server has, or had, more rows than these. */
  partial: boolean;
  error?: Error;
  /** With an error, the number of later statements that were not run. */
  skipped?: number;
  /** The statement's commit, if it can have made only that one. */
  transaction?: string;
  /** Whether it has committed, perhaps several times. */
  hasCommits?: boolean;
}

/** Finds the statements to run, given whether a backslash is an escape before each of those that have been reached. */
export type Finder = (escapes: boolean[]) => Promise<Statement[]>;

export async function split(script: string, offset: number, escapes: boolean[]): Promise<Statement[]> {
  const { statements } = await request<{ statements: { sql: string; start: number }[] }>("POST", "split", {
    sql: script,
    backslash_escapes: escapes,
  });
  let [points, units] = [0, 0];
  return statements.map(({ sql, start }) => {
    for (; points < start; points++) units += script.codePointAt(units)! > 0xffff ? 2 : 1;
    return { sql, from: offset + units };
  });
}

/** Return the part of a statement that an error message points at, or else all of it. */
export function errorRange({ sql, from }: Statement, message: string): [number, number] {
  const near = /near '(.*)' at line \d+$/s.exec(message)?.[1];
  if (near !== undefined) {
    const at = near
      ? sql.endsWith(near)
        ? sql.length - near.length
        : sql.indexOf(near.replace(/\.\.\.$/, ""))
      : sql.search(/\S+\s*$/);
    if (at >= 0) return [from + at, from + at + (/^(\w+|\S)/.exec(sql.slice(at))?.[0].length ?? 1)];
  }
  const named = /^(?:Unknown \w+|Table|Column) '([^']+)'/.exec(message)?.[1].split(".").at(-1);
  const at = named ? sql.search(new RegExp(`(?<!\\w)${named.replace(/[.*+?^${}()|[\]\\]/g, "\\$&")}(?!\\w)`)) : -1;
  return at >= 0 ? [from + at, from + at + named!.length] : [from, from + sql.length];
}

export class Tab {
  readonly text = signal("");
  readonly outcomes = signal<Outcome[]>([]);
  /** The number of earlier outcomes that are no longer kept. */
  readonly dropped = signal(0);
  readonly shown = signal(0);
  readonly running = signal(false);
  readonly inTransaction = signal(false);
  /** Whether the reply to a statement that may have ended a transaction was lost, and nothing else has run since. */
  readonly inDoubt = signal(false);
  readonly manual = signal(false);
  readonly underlined = signal<[number, number] | null>(null);
  /** The open cursor, which belongs to the last outcome. */
  cursor: string | null = null;
  private session?: Session;
  private release?: () => void;
  private database?: string;
  private sessionIsManual = false;
  private escapes = true;
  private lastCommit: string | null = null;
  private cancelled = false;

  constructor(
    readonly id: string,
    text: string,
    /** The database that was selected when the tab was last shown, or that its last run chose. */
    public selected?: string | null,
    manual = false,
  ) {
    this.text.value = text;
    this.manual.value = manual;
  }

  /** Whether the session has ended with its event stream, which the next run reports. */
  get hasEnded() {
    return !!this.session && !isOpen(this.session.stream);
  }

  /** Forget a session that has ended. If it had a transaction, the user must know before anything else runs. */
  private lost(): ApiError {
    const hadTransaction = this.inTransaction.value;
    this.close();
    return new ApiError(
      2006,
      hadTransaction
        ? t("The session has ended and its transaction was rolled back. This statement was not run.")
        : t("The session has ended, with its variables and temporary tables. Run the statement again."),
    );
  }

  /** Return the error to show. After a lost reply the session's state is unknown, so the session is ended. */
  private failure(error: Error): Error {
    if (errno(error) === 2006 && this.session) return this.lost();
    if (!this.session || !(error instanceof OutcomeUnknown || isLost(error))) return error;
    const wasHeld = this.inTransaction.value || this.sessionIsManual;
    this.close();
    if (error instanceof OutcomeUnknown) return ((this.inDoubt.value = wasHeld), error);
    return wasHeld ? new Error(t("The connection broke, so the session has ended and its transaction is rolled back.")) : error;
  }

  private async connect(database: string | undefined): Promise<Session> {
    this.release ??= holdStream();
    if (this.session && this.session.stream !== (await streamId())) throw this.lost();
    if (!this.session) {
      [this.session, this.database, this.lastCommit] = [await Session.open(), undefined, null];
      const reply = await this.session.run("DO 0", { logged: null });
      [this.sessionIsManual, this.escapes] = [!reply.autocommit, reply.backslash_escapes];
    }
    if (database !== undefined && database !== this.database) {
      const reply = await this.session.send(`USE ${name(database)}`);
      // If the selected database has been dropped, a session without one can still create or choose another.
      if (reply.error?.errno !== 1049 || reply.database !== null) checked(reply);
      this.database = reply.database ?? undefined;
    }
    if (this.manual.value !== this.sessionIsManual) await this.session.run(`SET autocommit = ${this.manual.value ? 0 : 1}`);
    this.sessionIsManual = this.manual.value;
    return this.session;
  }

  private add(outcome: Partial<Outcome> & { sql: string }) {
    const added = { columns: null, rows: [], affected: 0, ms: 0, warnings: [], partial: false, ...outcome };
    const kept = [...this.outcomes.value];
    if (kept.length >= OUTCOMES_MAX) {
      kept.splice(
        Math.max(
          0,
          kept.findIndex((each) => !each.warnings.length),
        ),
        1,
      );
      this.dropped.value++;
    }
    this.outcomes.value = [...kept, added];
    const lastRows = this.outcomes.value.findLastIndex((each) => each.columns || each.error);
    this.shown.value = lastRows >= 0 ? lastRows : this.outcomes.value.length - 1;
  }

  /** Add a reply's results to the outcomes; the first may continue the last outcome. */
  private take(sql: string, reply: Reply) {
    this.inTransaction.value = reply.in_transaction;
    [this.cursor, this.escapes, this.lastCommit] = [reply.cursor, reply.backslash_escapes, reply.last_commit];
    if (reply.autocommit === this.sessionIsManual) this.manual.value = this.sessionIsManual = !reply.autocommit;
    for (const [index, result] of reply.results.entries()) {
      const partial = !!reply.cursor && index === reply.results.length - 1;
      const last = this.outcomes.value.at(-1)!;
      if (result.continued) {
        const full = last.rows.length >= ROWS_MAX;
        const grown = full ? last : { ...last, rows: last.rows.concat(result.rows), partial };
        this.outcomes.value = [...this.outcomes.value.slice(0, -1), grown];
      } else if (result.columns || index === 0)
        this.add({
          sql,
          columns: result.columns,
          rows: result.rows,
          affected: result.affected_rows,
          ms: reply.elapsed_ms,
          partial,
        });
    }
    if (reply.error) throw new ApiError(reply.error.errno, reply.error.message);
    this.outcomes.value.at(-1)!.warnings = warningsOf(reply);
  }

  private async runOne(session: Session, { sql }: Statement, isLast: boolean) {
    const [before, wasOpen] = [this.lastCommit, this.inTransaction.value];
    let reply = await session.send(sql, { rows: PAGE, logged: SECRET.test(sql) ? null : sql });
    this.take(sql, reply);
    // A statement goes on only as its rows are read. Only a final query may wait for the user to scroll.
    while (reply.cursor && !(isLast && QUERY.test(sql) && !EFFECTS.test(sql))) {
      if (this.cancelled) throw new ApiError(1317, t("Cancelled before all rows were read."));
      this.take(sql, (reply = await session.more(sql, reply.cursor)));
    }
    const last = this.outcomes.value.at(-1)!;
    if (reply.last_commit && reply.last_commit !== before) {
      if (isOfRows(sql) || keyword(sql) === "COMMIT" || (ONE_COMMIT.test(sql) && !wasOpen)) last.transaction = reply.last_commit;
      else last.hasCommits = !/^(CREATE|ALTER|DROP|RENAME|GRANT|REVOKE)$/.test(keyword(sql));
    }
    this.outcomes.value = [...this.outcomes.value];
    return reply.database;
  }

  /** Run statements in order, up to the first error. Returns the session's database afterwards. */
  async run(find: Finder, database: string | undefined): Promise<string | undefined> {
    if (this.running.value) return database;
    [this.running.value, this.outcomes.value, this.underlined.value, this.cancelled, this.cursor] = [true, [], null, false, null];
    this.dropped.value = 0;
    let current: Statement | undefined;
    let [wrote, skipped] = [false, 0];
    try {
      // A new session has nothing to end, so its success would say nothing about the lost one.
      const [first] = this.inDoubt.value ? await find([this.escapes]) : [];
      if (first && ["COMMIT", "ROLLBACK"].includes(keyword(first.sql))) throw new OutcomeUnknown();
      this.inDoubt.value = false;
      const session = await this.connect(database);
      const escapes = [this.escapes];
      let statements = await find(escapes);
      for (let index = 0; index < statements.length; index++) {
        [current, skipped] = [statements[index], statements.length - index - 1];
        if (this.cancelled) throw new ApiError(1317, t("Cancelled before this statement began."));
        wrote ||= !/^\s*(SELECT|SHOW|EXPLAIN)\b/i.test(current.sql);
        this.database = (await this.runOne(session, current, index === statements.length - 1)) ?? undefined;
        escapes.push(this.escapes);
        if (this.escapes !== escapes[index]) statements = await find(escapes);
      }
    } catch (caught) {
      const error = this.failure(caught as Error);
      this.add({ sql: current?.sql ?? "", error, skipped });
      if (current && current.from >= 0 && errno(error) && errno(error) !== 1317)
        this.underlined.value = errorRange(current, error.message);
    }
    this.running.value = false;
    if (wrote) changed(true);
    return this.database ?? database;
  }

  async more() {
    const last = this.outcomes.value.at(-1);
    if (!this.cursor || this.running.value || !last || last.rows.length >= ROWS_MAX) return;
    const cursor = this.cursor;
    this.cursor = null;
    try {
      const reply = await fetchMore(cursor, Math.min(10_000, last.rows.length, ROWS_MAX - last.rows.length));
      if (this.outcomes.value.at(-1) === last) this.take(last.sql, reply);
    } catch (error) {
      if (this.outcomes.value.at(-1)?.columns === last.columns) this.add({ sql: last.sql, error: error as Error });
    }
  }

  /** Ask until the run has ended, because a request to cancel can overtake its statement. */
  cancel() {
    if (!this.running.value) return;
    this.cancelled = true;
    void this.session?.cancel().then(() => setTimeout(() => this.cancelled && this.cancel(), 500));
  }

  close() {
    void this.session?.close();
    this.release?.();
    [this.session, this.release, this.cursor, this.inTransaction.value] = [undefined, undefined, null, false];
  }
}

type Saved = [id: string, text: string, database?: string | null, manual?: boolean];

// A page's own tabs are in its session storage. The local storage has those of all pages, and a new page begins with them.
const storageName = () => `sql.${me.peek()!.account}`;
let saved = stored<Saved[]>(storageName(), [], "session");
const first = saved.length
  ? saved
  : stored<Saved[]>(storageName(), [["1", ""]]).map((each, at) => each.with(0, String(at + 1)) as Saved);
export const tabs = signal(first.map((each) => new Tab(...each)));

/** Save the texts, except those that set a password. Other pages' texts stay. */
export function saveTabs() {
  const own = tabs.value.map((tab): Saved => [
    tab.id,
    SECRET.test(tab.text.value) ? "" : tab.text.value,
    tab.selected,
    tab.manual.value,
  ]);
  const replaced = new Set(["", ...[...saved, ...own].map(([, text]) => text)]);
  store(storageName(), (saved = own), "session");
  store(storageName(), [...stored<Saved[]>(storageName(), []).filter(([, text]) => !replaced.has(text)), ...own]);
}

// Another page that began with one of this page's texts may have replaced it.
addEventListener("storage", () => {
  const texts = stored<Saved[]>(storageName(), []).map(([, text]) => text);
  if (saved.some(([, text]) => text && !texts.includes(text))) saveTabs();
});

export function openTab(text = ""): Tab {
  const reusable = text ? tabs.value.find((tab) => tab.text.value === text || !tab.text.value) : undefined;
  const tab = reusable ?? new Tab(String(Math.max(0, ...tabs.value.map((each) => Number(each.id))) + 1), text);
  [tab.text.value, tab.selected] = [text, undefined];
  if (!reusable) tabs.value = [...tabs.value, tab];
  saveTabs();
  return tab;
}

export function closeTab(tab: Tab) {
  tab.close();
  const rest = tabs.value.filter((each) => each !== tab);
  tabs.value = rest.length ? rest : [new Tab(String(Number(tab.id) + 1), "")];
  saveTabs();
}

addEventListener("beforeunload", (event) => tabs.peek().some((tab) => tab.inTransaction.peek()) && event.preventDefault());
