// The rows of a query, read page by page. Memory is bounded: only the pages near the visible rows are kept.
import { signal } from "@preact/signals";
import { queryInZone } from "../lib/api";
import { name, where } from "../lib/sql";
import { byKey, keyOf, orderBy, readByKeys, readRows, type Row, sameRow, type Sort, source, type Table } from "./table";
import { comparand } from "./values";

const PAGE = 200;
const PAGES_MAX = 10;
export const COUNT_MAX = 10_000;

export interface View {
  table: Table;
  at: number | undefined;
  conditions: string[];
  sort: Sort;
  /** The current definition, if the rows are in the past and can be compared with the present. */
  present?: Table;
}
interface Page {
  rows: Row[];
  /** The row that followed when the page was read. */
  next?: Row;
  /** The same rows in the present, by the JSON of their key. */
  present?: Map<string, Row>;
  generation: number;
}

export class Pages {
  /** Changes whenever the fields below do. */
  readonly version = signal(0);
  count = 0;
  /** Whether the query has more rows than `count`. */
  more = false;
  ready = false;
  counting = false;
  error?: Error;
  /** The first warning of the query, such as a filter value that the server had to convert. */
  warning?: string;
  private pages = new Map<number, Page>();
  private wanted = [0];
  /** The scroll position at which moved rows were last read again; once is enough for a table that keeps changing. */
  private rereadFor?: number[];
  private generation = 0;
  private countedIn = -1;
  private countAll = false;
  private reading?: Promise<void>;
  private abort = new AbortController();

  constructor(readonly view: View) {}

  row(index: number): { row: Row; present?: Row | null } | undefined {
    const page = this.pages.get(Math.floor(index / PAGE));
    const row = page?.rows[index % PAGE];
    return row && { row, present: page.present && (page.present.get(JSON.stringify(keyOf(this.view.table, row))) ?? null) };
  }

  /** Return the loaded rows by position. */
  loaded = () =>
    new Map([...this.pages].flatMap(([number, { rows }]) => rows.map((row, at) => [number * PAGE + at, row] as const)));

  show(first: number, last: number) {
    const [from, to] = [first, Math.max(first, last + 40)].map((index) => Math.floor(Math.max(0, index) / PAGE));
    this.wanted = Array.from({ length: to - from + 1 }, (_, index) => from + index);
    void (this.more && last >= this.count - 1 && !this.countAll ? this.countExactly() : this.read());
  }

  /** Read the visible rows again. The old ones stay until the new ones arrive. */
  refresh() {
    this.generation++;
    this.error = this.warning = undefined;
    return this.read();
  }

  countExactly() {
    [this.countAll, this.countedIn] = [true, -1];
    return this.read();
  }

  close = () => this.abort.abort();

  /** Do the outstanding work, one query at a time, so that fast scrolling skips the pages in between. */
  private read(): Promise<void> {
    const work = async () => {
      await null;
      while (!this.error && !this.abort.signal.aborted) {
        const next = this.wanted.find((number) => this.pages.get(number)?.generation !== this.generation);
        if (next === undefined && this.countedIn === this.generation) break;
        try {
          await (next === undefined ? this.readCount() : this.readPage(next));
        } catch (error) {
          this.error = error as Error;
        }
        [this.ready, this.counting] = [true, false];
        this.version.value++;
      }
      this.reading = undefined;
    };
    return (this.reading ??= work());
  }

  private async readPage(number: number) {
    const { table, at, conditions, sort, present } = this.view;
    const { generation, abort } = this;
    const previous = this.pages.get(number - 1);
    const key = table.key.length === 1 ? table.columns[table.key[0]] : undefined;
    // Continuing after the previous page's last key costs the same at any depth; OFFSET does not. In the past the key may
    // not have been unique.
    const follows = previous?.generation === generation && !sort && at === undefined;
    const last = follows && key?.kind === "integer" && !key.encrypted && previous.rows[PAGE - 1];
    const after = last ? [`${name(key.name)} > ${comparand(key, keyOf(table, last)[0])}`] : [];
    const limit = ` LIMIT ${PAGE + 1}${last || !number ? "" : ` OFFSET ${number * PAGE}`}`;
    const rows = await readRows(
      table,
      at,
      where([...conditions, ...after]) + orderBy(table, sort) + limit,
      abort.signal,
      ([first]) => (this.warning = first),
    );
    const [next] = rows.splice(PAGE);
    // Not every account is told of commits. If rows have moved since a neighbouring page was read, both are read again.
    const following = this.pages.get(number + 1);
    const joins = (end?: Row, start?: Row) => (end && start ? sameRow(end, start) : end === start);
    const hasMoved =
      (previous?.generation === generation && !joins(previous.next, rows[0])) ||
      (following?.generation === generation && !joins(next, following.rows[0]));
    if (hasMoved && this.rereadFor !== this.wanted) [this.generation, this.rereadFor] = [this.generation + 1, this.wanted];
    const keys = rows.map((row) => keyOf(table, row));
    this.pages.set(number, {
      rows,
      next,
      generation,
      present: present && byKey(present, await readByKeys(present, undefined, keys, abort.signal)),
    });
    if (rows.length < PAGE && (rows.length || !number))
      [this.count, this.more, this.countedIn] = [number * PAGE + rows.length, false, generation];
    else if (!this.ready) [this.count, this.more] = [PAGE, true];
    const byDistance = [...this.pages.keys()].sort((a, b) => Math.abs(a - this.wanted[0]) - Math.abs(b - this.wanted[0]));
    for (const far of byDistance.slice(Math.max(PAGES_MAX, 2 * this.wanted.length))) this.pages.delete(far);
  }

  private async readCount() {
    const { table, at, conditions } = this.view;
    const { generation, countAll } = this;
    const from = `${source(table, at)}${where(conditions)}`;
    this.counting = countAll && this.more;
    this.version.value++;
    const sql = `SELECT COUNT(*) FROM ${countAll ? from : `(SELECT 1 FROM ${from} LIMIT ${COUNT_MAX + 1}) AS counted`}`;
    const found = Number((await queryInZone(sql, { signal: this.abort.signal }, table.inServerZone)).rows[0][0]);
    this.more = !countAll && found > COUNT_MAX;
    this.count = this.more ? COUNT_MAX : found;
    if (countAll === this.countAll) this.countedIn = generation;
  }
}
