// The rows of a table that differ between two times.
import { Equal } from "lucide-preact";
import { queryInZone, shownInZone } from "../lib/api";
import { toHex } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { hrefWith } from "../lib/route";
import { asOf, name as quoted, qualified } from "../lib/sql";
import { exactTime, parseTime, shortTime } from "../lib/time";
import { Diff, keyText, type RowChange } from "../ui/Diff";
import { Await, Code, Empty, Notice } from "../ui/kit";
import {
  binaryColumns,
  byKey,
  keyOf,
  orderBy,
  readByKeys,
  readRows,
  type Row,
  sameRow,
  selectList,
  type Table,
  tableAt,
  tieBreaker,
  toRow,
  valuesOf,
} from "./table";

const ROWS_MAX = 200;

/** Return whether the rows that nobody wrote differ too, as they do when another table has taken the name. */
async function differsUnwritten(older: Table, newer: Table, from: number, to: number, signal: AbortSignal) {
  const values = older.columns
    .filter((each) => !each.hashed && !each.encrypted && !each.generated)
    .filter((each) => newer.columns.some((other) => other.name === each.name && other.type === each.type))
    .map((each) => `, IFNULL(CRC32(${quoted(each.name)}), -1)`);
  const select = `SELECT COUNT(*), SUM(CRC32(CONCAT_WS(',', 0${values.join("")}))) FROM ${newer.sql}`;
  const [before, after] = await Promise.all(
    [`${asOf(from)} WHERE row_end > '${exactTime(to)}'`, `${asOf(to)} WHERE row_start <= '${exactTime(from)}'`].map((rest) =>
      queryInZone(select + rest, { signal, logged: null }),
    ),
  );
  return String(before.rows) !== String(after.rows);
}

async function compare(
  db: string,
  name: string,
  now: Table | undefined,
  from: number,
  until: number | undefined,
  signal: AbortSignal,
) {
  const to = until ?? parseTime((await queryInZone("SELECT NOW(6)", { signal, logged: null })).rows[0][0]!);
  const [older, newer] = await Promise.all([from, to].map((time) => tableAt(db, name, now, time, signal)));
  if ([...older.columns, ...newer.columns].some((each) => /^row_(start|end)$/i.test(each.name)))
    throw new Error(t("A table with its own row_start or row_end column cannot be compared."));
  const [ended, begun] = [` WHERE row_end <= '${exactTime(to)}'`, ` WHERE row_start > '${exactTime(from)}'`];
  const read = (table: Table, at: number, condition: string) =>
    readRows(table, at, `${condition}${orderBy(table, undefined)} LIMIT ${ROWS_MAX + 1}`, signal);
  const [before, after] = await Promise.all([read(older, from, ended), read(newer, to, begun)]);
  const sql = [asOf(from) + ended, asOf(to) + begun]
    .map((rest) => shownInZone(`SELECT * FROM ${qualified(db, name)}${rest};`))
    .join("\n");
  const cut = before.length > ROWS_MAX || after.length > ROWS_MAX;
  const shape = (table: Table) => JSON.stringify(table.columns.map((each) => [each.name, each.type]));
  const altered = shape(older) !== shape(newer);
  const replaced = await differsUnwritten(older, newer, from, to, signal);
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
  const unchanged = (old?: Row, recent?: Row) => !hasSecrets && !altered && old && recent && sameRow(old, recent);

  /** List the rows as removed and added, except for pairs of equal ones. */
  async function withoutKey() {
    const list = [selectList(newer), ...newer.columns.map(tieBreaker)].join(", ");
    const [left, right] = [asOf(from) + ended, asOf(to) + begun].map((rest) => `SELECT ${list} FROM ${newer.sql}${rest}`);
    const except = async (one: string, other: string) =>
      (await queryInZone(`${one} EXCEPT ALL ${other} LIMIT ${ROWS_MAX + 1}`, { signal })).rows.map((row) => toRow(newer, row));
    const [removed, added] =
      hasSecrets || altered ? [before, after] : await Promise.all([except(left, right), except(right, left)]);
    const changes = [...removed.map((row) => change(row, undefined)), ...added.map((row) => change(undefined, row))];
    return { sql, cut: Math.max(removed.length, added.length) > ROWS_MAX, altered, replaced, changes };
  }
  const lacksKey = (table: Table, rows: Row[]) =>
    !table.key.length || rows.some((row) => table.key.some((index) => row.cells[index] === null));
  if (lacksKey(older, before) || lacksKey(newer, after)) return withoutKey();

  // Both lists may be cut, so each row's counterpart is read by its key.
  const keys = new Map(
    [...before.map((row) => keyOf(older, row)), ...after.map((row) => keyOf(newer, row))].map((key) => [
      JSON.stringify(key),
      key,
    ]),
  );
  const [oldRows, recentRows] = await Promise.all([
    readByKeys(older, from, [...keys.values()], signal),
    readByKeys(newer, to, [...keys.values()], signal),
  ]);
  const [olds, recents] = [byKey(older, oldRows), byKey(newer, recentRows)];
  if (olds.size < oldRows.length || recents.size < recentRows.length) return withoutKey();
  const changes = [...keys]
    .filter(([id]) => !unchanged(olds.get(id), recents.get(id)))
    .map(([id, key]) => change(olds.get(id), recents.get(id), key));
  return { sql, cut, altered, replaced, changes };
}

export function TimeDiff({ db, name, now, from, to }: { db: string; name: string; now?: Table; from: number; to?: number }) {
  const loaded = useLoad((signal) => compare(db, name, now, from, to, signal), [now, from, to], {
    refresh: to ?? revision.value,
  });
  return (
    <div class="page" tabIndex={0} role="group" aria-label={t("Compare")}>
      <div class="page-body">
        <h2>{t("Changes from {from} to {to}", { from: shortTime(from), to: to === undefined ? t("now") : shortTime(to) })}</h2>
        <Await from={loaded}>
          {({ sql, cut, altered, replaced, changes }) => (
            <>
              {cut && <Notice>{t("Only some of the rows are shown. The statements below return all of them.")}</Notice>}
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
              {changes.length || cut || altered || replaced ? (
                <Diff changes={changes} />
              ) : (
                <Empty icon={Equal} text={t("No row differs between these times.")} />
              )}
              <Code sql={sql} />
            </>
          )}
        </Await>
      </div>
    </div>
  );
}
