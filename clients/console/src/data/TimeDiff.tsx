// The rows of a table that differ between two times.
import { ChevronLeft, ChevronRight, Equal } from "lucide-preact";
import { useState } from "preact/hooks";
import { errno, queryInZone, shownInZone } from "../lib/api";
import { toHex } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { revision } from "../lib/live";
import { hrefWith } from "../lib/route";
import { asOf, name as quoted } from "../lib/sql";
import { exactTime, parseTime, shortTime } from "../lib/time";
import { Diff, keyText, type RowChange } from "../ui/Diff";
import { Await, Button, Code, Empty, Notice } from "../ui/kit";
import { Filters } from "./Filters";
import {
  binaryColumns,
  byKey,
  type Filter,
  filterCondition,
  inapplicable,
  readByKeys,
  type Row,
  selectList,
  type Table,
  tableAt,
  tieBreaker,
  toRow,
  valuesOf,
} from "./table";
import { readExpression, shortestFloat } from "./values";

const PAGE = 200;

interface Props {
  db: string;
  name: string;
  now?: Table;
  from: number;
  to?: number;
  filters: Filter[];
}

/** Return whether the rows that nobody wrote differ too, as they do when another table has taken the name. */
async function differsUnwritten(older: Table, newer: Table, from: number, to: number, signal: AbortSignal) {
  const values = older.columns
    .filter((each) => !each.hashed && !each.encrypted && !each.generated)
    .filter((each) => newer.columns.some((other) => other.name === each.name && other.type === each.type))
    .map((each) => `, IFNULL(CRC32(${quoted(each.name)}), -1)`);
  const select = `SELECT COUNT(*), SUM(CRC32(CONCAT_WS(',', 0${values.join("")}))) FROM `;
  const [before, after] = await Promise.all(
    [
      `${older.sql}${asOf(from)} WHERE row_end > '${exactTime(to)}'`,
      `${newer.sql}${asOf(to)} WHERE row_start <= '${exactTime(from)}'`,
    ].map((rest) => queryInZone(select + rest, { signal, logged: null })),
  );
  return String(before.rows) !== String(after.rows);
}

/** Return a page of the rows that differ, and their number. A row passes the filters if it does so at either time. */
async function compare({ db, name, now, from, to: until, filters }: Props, page: number, signal: AbortSignal) {
  const to = until ?? parseTime((await queryInZone("SELECT NOW(6)", { signal, logged: null })).rows[0][0]!);
  const [older, later] = await Promise.all([
    tableAt(db, name, now, from, signal),
    tableAt(db, name, now, to, signal).catch((error) =>
      errno(error) === 1146 || errno(error) === 1049 ? null : Promise.reject(error),
    ),
  ]);
  const newer = later ?? older;
  if ([...older.columns, ...newer.columns].some((each) => /^row_(start|end)$/i.test(each.name)))
    throw new Error(t("A table with its own row_start or row_end column cannot be compared."));
  // If the table has been dropped by then, all its rows have ended and none has begun.
  const ended = `${older.sql}${asOf(from)} WHERE ${later ? `row_end <= '${exactTime(to)}'` : "TRUE"}`;
  const begun = later
    ? `${later.sql}${asOf(to)} WHERE row_start > '${exactTime(from)}'`
    : `${older.sql}${asOf(from)} WHERE FALSE`;
  const sql = [ended, begun].map((rows) => shownInZone(`SELECT * FROM ${rows};`)).join("\n");
  const shape = (table: Table) => JSON.stringify(table.columns.map((each) => [each.name, each.type]));
  const altered = shape(older) !== shape(newer);
  const replaced = !!later && (await differsUnwritten(older, newer, from, to, signal));
  const binary = new Set([...binaryColumns(older), ...binaryColumns(newer)]);

  /** Return a row's values. Text is given as bytes if its column is binary at the other time. */
  function comparable(table: Table, row: Row) {
    const [values, own] = [valuesOf(table, row), binaryColumns(table)];
    for (const [column, value] of values)
      if (value !== null && binary.has(column) && !own.has(column)) values.set(column, toHex(new TextEncoder().encode(value)));
    return values;
  }

  function change(old: Row | undefined, recent: Row | undefined, key?: string[]): RowChange {
    const digest = (table: Table, row: Row, column: string) =>
      row.digests[table.columns.findIndex((each) => each.name === column)];
    const differing =
      old &&
      recent &&
      newer.columns.map((each) => each.name).filter((each) => digest(older, old, each) !== digest(newer, recent, each));
    return {
      title: key ? keyText(new Map(key.map((value, part) => [newer.columns[newer.key[part]].name, value]))) : name,
      before: old ? comparable(older, old) : null,
      after: recent ? comparable(newer, recent) : null,
      binary,
      differing: new Set(differing),
      actions: key && <a href={hrefWith({ to: undefined, row: JSON.stringify(key) })}>{t("Row history")}</a>,
    };
  }
  // Equal masks can stand for different secrets.
  const hasSecrets = newer.columns.some((each) => each.hashed || each.encrypted);
  const comparesValues = !hasSecrets && !altered;
  const sides = [
    { table: older, rows: ended, sign: -1 },
    { table: newer, rows: begun, sign: 1 },
  ];
  const passes = (table: Table) =>
    filters.map((filter) => (inapplicable(table, filter) ? "FALSE" : filterCondition(table, filter))).join(" AND ") || "TRUE";
  const rowsOf = async (statement: string) => (await queryInZone(statement, { signal })).rows;
  const countOf = async (statement: string) => Number((await rowsOf(`SELECT COUNT(*) FROM (${statement}) AS counted`))[0][0]);
  const aliases = (prefix: string, terms: string[]) => terms.map((_, at) => prefix + at);
  const aliased = (prefix: string, terms: string[]) => terms.map((term, at) => `${term} AS ${prefix}${at}`);
  const exact = (table: Table) => table.columns.filter((each) => !each.hashed && !each.encrypted).map(tieBreaker);

  /** List the rows as removed and added, except for pairs of equal ones. */
  async function withoutKey() {
    const select = ({ table, rows }: (typeof sides)[0], list: string) =>
      `SELECT ${[list, ...aliased("fauna_v", exact(table))].join(", ")} FROM ${rows} AND ${passes(table)}`;
    const changes: RowChange[] = [];
    let total = 0;
    for (const [side, other] of [sides, sides.toReversed()]) {
      const only = (list: string) => select(side, list) + (comparesValues ? ` EXCEPT ALL ${select(other, list)}` : "");
      const order = aliases("fauna_v", exact(side.table)).join(", ") || "NULL";
      const limit = `LIMIT ${PAGE - changes.length} OFFSET ${Math.max(0, page * PAGE - total)}`;
      for (const values of await rowsOf(`${only(selectList(side.table))} ORDER BY ${order} ${limit}`)) {
        const row = toRow(side.table, values);
        changes.push(side.sign < 0 ? change(row, undefined) : change(undefined, row));
      }
      total += await countOf(only("1"));
    }
    return { total, changes };
  }

  /** List the rows by key, or return undefined if the key does not identify them at both times. */
  async function withKey() {
    const keyColumns = (table: Table) => table.key.map((index) => table.columns[index]);
    const kinds = (table: Table) => String(keyColumns(table).map((each) => each.kind));
    if (!later || !older.key.length || kinds(older) !== kinds(newer)) return undefined;
    const keyTerms = (table: Table) => [...keyColumns(table).map(readExpression), ...keyColumns(table).map(tieBreaker)];
    const valueTerms = (table: Table) => (comparesValues ? exact(table) : []);
    const versions = sides.map(({ table, rows, sign }) => {
      const list = [...aliased("k", keyTerms(table)), ...aliased("v", valueTerms(table))].join(", ");
      return `SELECT ${list}, ${sign} AS side, (${passes(table)}) IS TRUE AS passes FROM ${rows}`;
    });
    const key = aliases("k", keyTerms(newer)).join(", ");
    const differing = `SELECT ${key} FROM (${versions.join(" UNION ALL ")}) AS versions
GROUP BY ${[key, ...aliases("v", valueTerms(newer))].join(", ")} HAVING MAX(passes)${comparesValues ? " AND SUM(side) <> 0" : ""}`;
    const all = `SELECT DISTINCT ${key} FROM (${differing}) AS differing`;
    const found = await rowsOf(`${all} ORDER BY ${key} LIMIT ${PAGE} OFFSET ${page * PAGE}`);
    if (found.some((row) => row.includes(null))) return undefined;
    const keys = found.map((row) =>
      keyColumns(newer).map(({ kind }, at) => (kind === "float" ? shortestFloat(row[at]!) : row[at]!)),
    );
    const [oldRows, recentRows] = await Promise.all([readByKeys(older, from, keys, signal), readByKeys(newer, to, keys, signal)]);
    const [olds, recents] = [byKey(older, oldRows), byKey(newer, recentRows)];
    const pairs = keys.map((each) => [olds.get(JSON.stringify(each)), recents.get(JSON.stringify(each)), each] as const);
    if (olds.size < oldRows.length || recents.size < recentRows.length || pairs.some(([old, recent]) => !old && !recent))
      return undefined;
    return {
      total: !page && keys.length < PAGE ? keys.length : await countOf(all),
      changes: pairs.map((pair) => change(...pair)),
    };
  }
  return { sql, altered, replaced, dropped: !later, ...((await withKey()) ?? (await withoutKey())) };
}

/** `shown` is the definition whose columns the filters offer. */
export function TimeDiff({ shown, ...props }: Props & { shown: Table }) {
  const { now, from, to, filters } = props;
  const view = JSON.stringify([from, to, filters]);
  const [chosen, setChosen] = useState({ view, page: 0 });
  const page = chosen.view === view ? chosen.page : 0;
  const loaded = useLoad((signal) => compare(props, page, signal), [now, view, page], { refresh: to ?? revision.value });
  const turn = (by: number) => () => setChosen({ view, page: page + by });
  return (
    <div class="page" tabIndex={0} role="group" aria-label={t("Compare")}>
      <div class="page-body">
        <h2>{t("Changes from {from} to {to}", { from: shortTime(from), to: to === undefined ? t("now") : shortTime(to) })}</h2>
        <div class="row">
          <Filters table={shown} filters={filters} suggested={[shown.columns[0].name, "=", ""]} />
          <span class="grow" />
          {loaded.value && <strong>{tn(loaded.value.total, "{n} row differs", "{n} rows differ")}</strong>}
          {loaded.value && (page > 0 || loaded.value.total > PAGE) && (
            <>
              <Button icon={ChevronLeft} label={t("Previous page")} disabled={!page} onClick={turn(-1)} />
              {t("Page {n} of {pages}", { n: page + 1, pages: Math.max(page + 1, Math.ceil(loaded.value.total / PAGE)) })}
              <Button
                icon={ChevronRight}
                label={t("Next page")}
                disabled={(page + 1) * PAGE >= loaded.value.total}
                onClick={turn(1)}
              />
            </>
          )}
        </div>
        <Await from={loaded}>
          {({ sql, total, altered, replaced, dropped, changes }) => (
            <>
              {dropped && <Notice kind="warning">{t("The table was dropped between these times.")}</Notice>}
              {altered && (
                <Notice kind="warning">
                  {t("The table's columns changed between these times. Only rows that were written are listed.")}
                </Notice>
              )}
              {replaced && (
                <Notice kind="warning">
                  {t("The table was replaced or altered between these times, so more rows differ than are listed.")}
                </Notice>
              )}
              {total || altered || replaced ? (
                <Diff changes={changes} />
              ) : (
                <Empty
                  icon={Equal}
                  text={filters.length ? t("No row matches the filters.") : t("No row differs between these times.")}
                />
              )}
              <Code sql={sql} />
            </>
          )}
        </Await>
      </div>
    </div>
  );
}
