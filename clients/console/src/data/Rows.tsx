// The Rows tab: the grid with its filters, staged edits, time slider and row drawer.
import { KeyRound, Link2, Lock, PanelRightOpen, Plus, RefreshCw, Sigma, Table2, Trash2, Undo2 } from "lucide-preact";
import { useCallback, useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { BringBack } from "../history/Dropped";
import { preview } from "../history/undo";
import { type Cell, shownInZone } from "../lib/api";
import { databases, lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { count, t, tn } from "../lib/i18n";
import { changed, revision } from "../lib/live";
import { href, listParam, params, setParams, timeParam } from "../lib/route";
import { where } from "../lib/sql";
import { ExportButton, tableSource } from "../sql/Export";
import { Grid, type GridCell, type GridColumn, type GridRow, type Position } from "../ui/Grid";
import { Button, Code, Empty, Notice, Problem, Progress, toast } from "../ui/kit";
import { fitsInline, InlineEditor, NewRowDialog, typeLabel, ValueDialog } from "./editors";
import { Filters } from "./Filters";
import { Pages } from "./pages";
import { StagedBar } from "./Review";
import { RowDrawer } from "./RowDrawer";
import { Slider } from "./Slider";
import { type Edit, editId, editOf, editsOf, followRows, newRow, problemOf, setCell, stage } from "./staging";
import {
  type Filter,
  filterCondition,
  fullBytes,
  inapplicable,
  isFilter,
  keyOf,
  orderBy,
  readWhole,
  type Row,
  type Sort,
  source,
  type Table,
  tableAt,
} from "./table";
import { TimeDiff } from "./TimeDiff";
import { type Column, isInstant, isNumeric, tidy, unstorable } from "./values";

function heading(table: Table, column: Column, index: number, sort: Sort): GridColumn {
  const isForeign = table.foreignKeys.some((key) => key.columns.includes(column.name));
  const icon =
    column.hashed || column.encrypted
      ? Lock
      : table.key.includes(index)
        ? KeyRound
        : isForeign
          ? Link2
          : column.generated
            ? Sigma
            : undefined;
  const sorted = sort?.column === column.name ? (sort.descending ? "descending" : "ascending") : undefined;
  return {
    name: column.name,
    type: typeLabel(column).replace(/^(enum|set)\(.*/s, "$1"),
    numeric: isNumeric(column),
    binary: column.kind === "bytes",
    icon,
    sorted,
  };
}

function parentLink(table: Table, row: Row, column: string): string | undefined {
  const key = table.foreignKeys.find((each) => each.columns.includes(column));
  const values = key?.columns.map((name) => row.cells[table.columns.findIndex((each) => each.name === name)]);
  if (!key || values!.some((value) => value == null)) return undefined;
  const filters = key.parentColumns.map((name, index) => [name, "=", values![index]]);
  return href("data", { db: key.parentDatabase, table: key.parent, where: JSON.stringify(filters), at: params.value.at });
}

/** Return the pages of a view, and keep showing the previous view's until the new one has rows. */
function usePages(
  table: Table,
  now: Table | undefined,
  at: number | undefined,
  conditions: string[],
  sort: Sort,
  paused: boolean,
) {
  const comparable =
    at !== undefined &&
    now &&
    table.key.length > 0 &&
    table.key.every((index, part) => table.columns[index] === now.columns[now.key[part]]);
  const next = useMemo(
    () => new Pages({ table, at, conditions, sort, present: comparable ? now : undefined }),
    [table, now, at, JSON.stringify([conditions, sort])],
  );
  const shown = useRef(next);
  const range = useRef<[number, number]>([0, 0]);
  useEffect(() => (next.show(...range.current), next.close), [next]);
  const applied = useRef(0);
  if (!paused) applied.current = revision.value;
  useEffect(() => void (next.ready && next.refresh()), [applied.current]);
  void next.version.value;
  if (next.ready) shown.current = next;
  const onVisible = useCallback((first: number, last: number) => next.show(...(range.current = [first, last])), [next]);
  return { pages: shown.current, stale: !next.ready, onVisible };
}

/** Return the selected cell, which stays with its row when others' commits move that. `added` new rows come first. */
function useCursor(pages: Pages, added: number, paused: boolean) {
  const [position, setCursor] = useState<Position | null>(null);
  const chosen = useRef<{ pages: Pages; position: Position; id: string }>(undefined);
  useLayoutEffect(() => {
    const idOf = (row: Row) => editId(pages.view.table, row, 0);
    const [row, known] = [position && pages.row(position.row - added)?.row, chosen.current];
    if (!position || paused) return;
    if (known?.position !== position || known.pages !== pages)
      chosen.current = row ? { pages, position, id: idOf(row) } : undefined;
    else if (row ? idOf(row) !== known.id : position.row - added >= pages.count) {
      const found = [...pages.loaded()].find(([, each]) => idOf(each) === known.id);
      setCursor(found ? { ...position, row: found[0] + added } : null);
    }
  });
  return [position, setCursor] as const;
}

/** The cells from which foreign keys were followed, by URL, so that Back returns to them. */
const departures = new Map<string, Position>();

interface Editing {
  edit: Edit;
  column: Column;
  value: Cell | undefined;
  typed?: string;
  inline: boolean;
  reason?: string;
}

function RowGrid({
  table: wanted,
  now,
  at: wantedAt,
  filters,
  conditions,
}: {
  table: Table;
  now?: Table;
  at?: number;
  filters: Filter[];
  conditions: string[];
}) {
  const { sort: sortColumn, desc, row: rowParam, change } = params.value;
  const sort = !wanted.columns.some((each) => each.name === sortColumn)
    ? undefined
    : { column: sortColumn!, descending: desc === "1" };
  const [editing, setEditing] = useState<Editing>();
  // Rows must not move under an open editor.
  const { pages, stale, onVisible } = usePages(wanted, now, wantedAt, conditions, sort, !!editing?.inline);
  const { table, at, present } = pages.view;
  const [adding, setAdding] = useState(false);
  const [opened, setOpened] = useState<Edit>();
  const readOnly =
    at !== undefined || wantedAt !== undefined
      ? t("The past is read-only.")
      : table.isView
        ? t("Views and system tables are read-only here.")
        : undefined;
  const added = readOnly ? [] : editsOf(table).filter((edit) => !edit.seen);
  const [position, setCursor] = useCursor(pages, added.length, !!editing?.inline);
  const isPinned = !!(readOnly || editing || opened); // an open editor holds its edit's id
  useEffect(() => void (isPinned || followRows(table, pages.view, pages.loaded())), [pages, pages.version.value, isPinned]);
  const total = added.length + pages.count;
  const cursor = position && position.row < total && position.column < table.columns.length ? position : null;

  useEffect(() => {
    const left = departures.get(location.hash);
    if (!left || stale) return;
    if (left.row < total || !pages.more) (departures.delete(location.hash), setCursor(left));
    else if (!pages.counting) void pages.countExactly();
  }, [pages, stale, total]);

  /** Return the edit of the row at a position of the grid, which is empty if nothing is staged. */
  function editAt(index: number): Edit | undefined {
    const row = index < added.length ? undefined : pages.row(index - added.length)?.row;
    if (!row) return added[index];
    return readOnly
      ? { id: "", table, seen: row, values: new Map(), deleted: false }
      : { ...editOf(table, row, index - added.length), place: { view: pages.view, position: index - added.length } };
  }

  function gridRow(index: number): GridRow | undefined {
    const open = editing?.inline && cursor?.row === index ? editing.edit : undefined; // a read may have been under way
    const edit = open ?? editAt(index);
    if (!edit) return undefined;
    const found = edit.seen && (open ? { row: edit.seen } : pages.row(index - added.length)!);
    const cells = table.columns.map((column, at): GridCell => {
      const staged = edit.values.get(column.name);
      if (staged !== undefined || !found)
        return {
          value: column.hashed && staged != null ? "<secret>" : staged,
          mark: staged === undefined ? undefined : "edited",
        };
      const cell = {
        value: found.row.cells[at],
        fullBytes: fullBytes(found.row, at),
        link: parentLink(table, found.row, column.name),
      };
      const today = present?.columns.findIndex((each) => each.name === column.name) ?? -1;
      if (
        !found.present ||
        today < 0 ||
        (found.present.cells[today] === cell.value && found.present.digests[today] === found.row.digests[at])
      )
        return cell;
      return {
        ...cell,
        mark: "differs",
        hint: t("Now: {value}", { value: found.present.cells[today]?.slice(0, 200) ?? "NULL" }),
      };
    });
    const problem = problemOf(edit);
    if (problem) return { cells, label: "!", mark: "refused", hint: problem.message };
    if (!found) return { cells, label: "+", mark: "added" };
    const label = count(index - added.length + 1);
    if (found.present === null) return { cells, label: `− ${label}`, mark: "gone", hint: t("No row has exactly this key now.") };
    return edit.deleted ? { cells, label: `− ${label}`, mark: "removed" } : { cells, label };
  }

  const unchangeable = (edit: Edit, column: Column) =>
    readOnly ??
    (column.generated ? t("The server computes this column.") : edit.deleted ? t("This row is staged for deletion.") : undefined);

  async function startEditing(edit: Edit, column: Column, { typed, inline = false }: { typed?: string; inline?: boolean } = {}) {
    const reason = unchangeable(edit, column);
    if (reason && typed !== undefined) return toast(reason);
    const index = table.columns.indexOf(column);
    let value = edit.values.has(column.name) ? edit.values.get(column.name) : edit.seen?.cells[index];
    if (edit.seen?.digests[index] && !edit.values.has(column.name)) {
      value = await readWhole(table, at, edit.seen, index).catch((error) => (toast(error.message), null));
      if (value === undefined) (toast(t("The row has been changed or deleted.")), changed());
      if (value == null) return;
    }
    setEditing({ edit, column, value, typed, reason, inline: inline && !reason && fitsInline(column, value) });
  }

  function paste({ row, column: index }: Position, text: string) {
    const [edit, column] = [editAt(row), table.columns[index]];
    if (!edit) return;
    const value = tidy(column, text.replace(/\r?\n$/, "")); // a spreadsheet ends a copied cell with a line break
    const refusal = unchangeable(edit, column) ?? unstorable(column, value);
    if (refusal) toast(refusal);
    else setCell(edit, column.name, value);
  }

  function openRow(index: number) {
    const edit = editAt(index);
    if (edit?.seen && table.key.length)
      setParams({ table: table.name, row: JSON.stringify(keyOf(table, edit.seen)), change: undefined });
    else setOpened(edit);
  }

  const toggleDeleted = (edit: Edit) => stage({ ...edit, deleted: !edit.deleted });

  function onKey(event: KeyboardEvent, { row, column: index }: Position): boolean {
    const command = event.ctrlKey || event.metaKey;
    if (event.key === "End" && command && pages.more) {
      void pages.countExactly().then(() => setCursor({ row: added.length + pages.count - 1, column: index }));
      return true;
    }
    const [edit, column] = [editAt(row), table.columns[index]];
    if (!cursor || !edit || readOnly || !["Delete", "Backspace"].includes(event.key)) return false;
    const refusal = column.generated ? t("The server computes this column.") : unstorable(column, null);
    if (command || event.shiftKey) toggleDeleted(edit);
    else refusal ? toast(refusal) : setCell(edit, column.name, null);
    return true;
  }

  function onSort(index: number) {
    const { name, hashed } = table.columns[index];
    if (hashed) return;
    const same = sort?.column === name;
    setParams({
      table: table.name,
      sort: same && sort.descending ? undefined : name,
      desc: same && !sort.descending ? "1" : undefined,
    });
  }

  function finishInline(value: string | undefined, [down, right] = [0, 0]) {
    if (value !== undefined) setCell(editing!.edit, editing!.column.name, value);
    setEditing(undefined);
    if (cursor && (down || right))
      setCursor({ row: cursor.row + down, column: Math.max(0, Math.min(table.columns.length - 1, cursor.column + right)) });
  }

  const selected = cursor ? editAt(cursor.row) : undefined;
  const selectedColumn = table.columns[cursor?.column ?? 0];
  const selectedValue =
    cursor && !selected?.seen?.digests[cursor.column] && !selectedColumn.hashed
      ? selected?.seen?.cells[cursor.column]
      : undefined;
  const sql = shownInZone(
    `SELECT * FROM ${source(table, at)}${where(pages.view.conditions)}${orderBy(table, pages.view.sort)}`,
    table.inServerZone,
  );
  const closeDrawer = () => (opened ? setOpened(undefined) : setParams({ row: undefined, change: undefined }));

  return (
    <>
      <div class="toolbar">
        <Filters
          table={table}
          filters={filters}
          suggested={[selectedColumn.name, selectedValue === null ? "is NULL" : "=", selectedValue ?? ""]}
        />
        <span class="grow" />
        {selected && (
          <Button icon={PanelRightOpen} onClick={() => openRow(cursor!.row)}>
            {t("Open row")}
          </Button>
        )}
        {selected && !readOnly && (
          <Button icon={selected.deleted ? Undo2 : Trash2} onClick={() => toggleDeleted(selected)}>
            {selected.deleted ? t("Keep row") : t("Delete row")}
          </Button>
        )}
        {at !== undefined && now && !now.isView && (
          <Button
            icon={Undo2}
            onClick={() =>
              preview({ kind: "restore", database: now.database, table: now.name, at, isFiltered: filters.length > 0 })
            }
          >
            {t("Restore the table to this time")}
          </Button>
        )}
        {!now && (
          <BringBack database={table.database} table={databases.value?.includes(table.database) ? table.name : undefined} />
        )}
        {!readOnly && (
          <Button icon={Plus} onClick={() => setAdding(true)}>
            {t("Add row")}
          </Button>
        )}
        <ExportButton
          name={table.name}
          sql={sql}
          source={tableSource(table, at, where(pages.view.conditions) + orderBy(table, pages.view.sort))}
          notes={[
            table.columns.some((each) => isInstant(each) && each.inServerZone) &&
              t("TIMESTAMP values are written in the session's time zone, but Import reads them as UTC."),
          ]}
        />
        <Button icon={RefreshCw} label={t("Refresh")} onClick={() => changed(true)} />
      </div>
      {filters
        .map((filter) => [filter[0], inapplicable(table, filter)])
        .map(
          ([column, reason]) =>
            reason && (
              <Notice kind="warning">
                {t("The filter on {column} is not applied.", { column: column! })} {reason}
              </Notice>
            ),
        )}
      <div class={stale ? "grid-frame stale" : "grid-frame"} aria-busy={stale}>
        {pages.error && <Problem error={pages.error} />}
        <Grid
          label={t("Rows of {table}", { table: table.name })}
          columns={table.columns.map((column, index) => heading(table, column, index, sort))}
          count={total}
          row={gridRow}
          cursor={cursor}
          setCursor={(to) => (setCursor(to), setEditing((open) => (open?.inline ? undefined : open)))}
          onVisible={useCallback(
            (first: number, last: number) => onVisible(first - added.length, last - added.length),
            [onVisible, added.length],
          )}
          onSort={onSort}
          onOpenRow={openRow}
          onKey={onKey}
          onPaste={paste}
          onFollow={(from) => departures.set(location.hash, from)}
          onActivate={({ row, column }, typed) =>
            editAt(row) && startEditing(editAt(row)!, table.columns[column], { typed, inline: true })
          }
          editor={editing?.inline && <InlineEditor {...editing} finish={finishInline} />}
        />
        {stale && (
          <Progress>
            {wantedAt === undefined ? undefined : t("Reading the history. The first look at a long history takes a while…")}
          </Progress>
        )}
        {!stale && !total && !pages.error && (
          <Empty
            icon={Table2}
            text={
              filters.length
                ? t("No row matches the filters.")
                : at === undefined
                  ? t("This table has no rows.")
                  : t("This table had no rows at that time.")
            }
          />
        )}
      </div>
      {pages.warning && <Notice kind="warning">{pages.warning}</Notice>}
      {!readOnly && <StagedBar table={table} />}
      <div class="status-line">
        {pages.more ? (
          <Button kind="quiet" title={t("Count all rows")} disabled={pages.counting} onClick={() => pages.countExactly()}>
            {pages.counting ? t("Counting…") : t("{n}+ rows", { n: pages.count })}
          </Button>
        ) : (
          <span class="row-count">{pages.ready && tn(pages.count, "{n} row", "{n} rows")}</span>
        )}
        <Code line sql={sql} />
      </div>
      {(opened || rowParam || change) && (
        <RowDrawer
          key={opened?.id ?? rowParam ?? change}
          table={table}
          now={now}
          at={at}
          unkeyed={opened}
          readOnly={!!readOnly}
          edit={startEditing}
          close={closeDrawer}
        />
      )}
      {editing && !editing.inline && (
        <ValueDialog
          {...editing}
          save={editing.reason ? undefined : (value) => setCell(editing.edit, editing.column.name, value)}
          close={() => setEditing(undefined)}
        />
      )}
      {adding && (
        <NewRowDialog
          table={table}
          save={(values) => (stage(newRow(table, values)), setCursor({ row: added.length, column: 0 }))}
          close={() => setAdding(false)}
        />
      )}
    </>
  );
}

/** `now` is the table's current definition, or undefined if it has been dropped. */
export function Rows({ db, name, now }: { db: string; name: string; now?: Table }) {
  const [at, to] = lacks("history") ? [] : [timeParam(params.value.at), timeParam(params.value.to)];
  const past = useLoad(
    async (signal) => (at === undefined ? null : { at, table: await tableAt(db, name, now, at, signal) }),
    [now, at],
  );
  // While the slider moves, the previous time stays on screen until the next one is known.
  const latest = useRef<{ table: Table; at?: number } | undefined>(undefined);
  if (at === undefined) latest.current = now && { table: now };
  else if (past.value) latest.current = past.value;
  const shown = latest.current;

  const filters = listParam<Filter>(params.value.where, isFilter);
  const conditions = shown
    ? filters.filter((filter) => !inapplicable(shown.table, filter)).map((filter) => filterCondition(shown.table, filter))
    : [];
  const problem = past.error;
  const isDiff = at !== undefined && (to !== undefined || params.value.to === "now");
  return (
    <>
      {problem ? (
        <div class="grid-frame">
          <Problem error={problem} />
        </div>
      ) : !shown ? (
        <div class="grid-frame">
          <Progress>{t("Reading the history. The first look at a long history takes a while…")}</Progress>
        </div>
      ) : isDiff ? (
        <TimeDiff db={db} name={name} now={now} from={at} to={to} filters={filters} shown={shown.table} />
      ) : (
        <RowGrid table={shown.table} now={now} at={shown.at} filters={filters} conditions={conditions} />
      )}
      {!now?.isView && <Slider db={db} name={name} at={at} to={to} isDiff={isDiff} />}
    </>
  );
}
