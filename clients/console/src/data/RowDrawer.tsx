// The row drawer: a row as a form, then its versions.
import { RotateCcw, ShieldCheck, Undo2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { findChange, keyFromChange } from "../history/changes";
import { offerUndo, previewUndo, prove } from "../history/undo";
import { type Cell, errno, queryInZone, type ResultColumn, shownInZone } from "../lib/api";
import { lacks } from "../lib/catalog";
import { outcomeText, useAction, useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { listParam, params, timeParam } from "../lib/route";
import { type Convert, inServerZone, writing } from "../lib/session";
import { name, text } from "../lib/sql";
import { exactTime, parseTime, shortTime } from "../lib/time";
import { ChangedValues, Diff, keyText } from "../ui/Diff";
import { Await, Badge, Button, classes, Code, Dialog, Drawer, Notice, Problem, When } from "../ui/kit";
import { Value } from "../ui/Value";
import { typeLabel } from "./editors";
import { type Edit, editOf, staged } from "./staging";
import {
  binaryColumns,
  fullBytes,
  keyCondition,
  readRows,
  type Row,
  sameRow,
  selectList,
  type Table,
  tableAt,
  toRow,
  valuesOf,
} from "./table";
import { type Column, equals, isInstant, literal, readExpression, shortestFloat, unstorable } from "./values";

interface Version {
  op: string;
  us: number;
  /** The last instant at which it was current; NaN if it still is. */
  lastUs: number;
  transaction: string;
  user: string;
  values: Map<string, Cell>;
}
const VERSIONS_FIRST = 30;

/** Replace the FLOAT values of versions with exact ones: fauna.history returns six digits, unless a change of type makes them text. */
async function readExactFloats(table: Table, key: string[], listed: ResultColumn[], versions: Version[], signal: AbortSignal) {
  const floats = table.columns.filter(
    (column) => !column.encrypted && listed.some((each) => each.name === column.name && each.type === "float"),
  );
  if (!floats.length || !table.hasPrimaryKey) return;
  const sql = `SELECT row_start, ${floats.map(readExpression).join(", ")} FROM ${table.sql} FOR SYSTEM_TIME ALL WHERE ${keyCondition(table, key)}`;
  // The versions remain useful if the server refuses this query, as it does for a dropped column.
  const { rows } = await queryInZone(sql, { signal }).catch((error) =>
    errno(error) ? { rows: [] as Cell[][] } : Promise.reject(error),
  );
  const byStart = new Map(rows.map(([start, ...values]) => [parseTime(start ?? ""), values]));
  for (const { us, values } of versions)
    for (const [index, column] of floats.entries()) {
      const exact = byStart.get(us)?.[index];
      if (exact && values.get(column.name)) values.set(column.name, shortestFloat(exact));
    }
}

async function loadVersions(table: Table, key: string[], signal: AbortSignal) {
  const parts = key.map((value, part) => (table.hasPrimaryKey ? literal(table.columns[table.key[part]], value) : text(value)));
  const sql = `CALL fauna.history(${[text(`${table.database}.${table.name}`), ...parts].join(", ")})`;
  const { columns, rows } = await queryInZone(sql, { signal });
  const own = columns!.slice(5);
  const cell = (value: Cell, index: number) => (value && own[index].type === "bit" ? BigInt(`0x${value}`).toString() : value);
  const versions = rows.map(([op, start, end, transaction, user, ...values]): Version => ({
    op: op!,
    us: parseTime(start!),
    lastUs: parseTime(end ?? "") - 1,
    transaction: transaction!,
    user: user!,
    values: new Map(values.map((value, index) => [own[index].name, cell(value, index)])),
  }));
  await readExactFloats(table, key, own, versions, signal);
  return { sql, versions, binary: new Set(own.filter((each) => each.binary && each.type !== "bit").map((each) => each.name)) };
}

const unpadded = (column: Column, cell: Cell | undefined) =>
  column.kind === "text" ? cell : cell?.replace(/(\.\d*?)0+$/, "$1").replace(/\.$/, "");
const changedSince = (column: Column) =>
  new Error(
    t("The column {column} has been renamed or changed since this version. Restore its values with SQL.", {
      column: column.name,
    }),
  );

/** Refuse a version whose values cannot be copied by name, because a column has been renamed or narrowed since. */
function mustFit(table: Table, then: Table, old: Row, version: Version) {
  const place = (within: Table, column: Column) => within.columns.findIndex((each) => each.name === column.name);
  const hasLost = then.columns.some((each) => place(table, each) < 0);
  for (const column of table.columns.filter((each) => !each.generated && !each.hashed && !each.encrypted)) {
    const at = place(then, column);
    // fauna.history follows a column through renames, and a read of the past does not.
    const [value, listed] = [old.cells[at], version.values.get(column.name)];
    const agrees = old.digests[at] ? listed?.startsWith(value!) : unpadded(column, value) === unpadded(column, listed);
    const isApproximate = then.columns[at]?.kind === column.kind && (column.kind === "float" || column.kind === "double");
    if (at < 0 ? hasLost : !isApproximate && (!agrees || unstorable(column, value))) throw changedSince(column);
  }
}

/** The dialog that restores one version. The server copies the values from the history, so masked and long values stay exact. */
function Restore({ table, rowKey, version, close }: { table: Table; rowKey: string[]; version: Version; close(): void }) {
  const condition = ` WHERE ${keyCondition(table, rowKey)}`;
  const plan = useLoad(async (signal) => {
    // An import or an online schema change fills a table under another name, which it has lost by the version's end.
    const at = version.lastUs;
    const then = await tableAt(table.database, table.name, table, at, signal);
    const [[current], [old, twin]] = await Promise.all([
      readRows(table, undefined, condition, signal),
      readRows(then, at, condition, signal),
    ]);
    if (!old) throw new Error(t("This version cannot be read any more."));
    if (twin) throw changedSince(table.columns[table.key[0]]);
    mustFit(table, then, old, version);
    const kept = table.columns.filter((column) => !column.generated && then.columns.some((each) => each.name === column.name));
    // An existing row gets only the values that differ. A masked value looks unchanged, so it stays as it is.
    const differs = (column: Column) => {
      const [here, there] = [table.columns.indexOf(column), then.columns.findIndex((each) => each.name === column.name)];
      return current.cells[here] !== old.cells[there] || current.digests[here] !== old.digests[there];
    };
    const restorable = current ? kept.filter(differs) : kept;
    if (!restorable.length) throw new Error(t("No visible value differs."));
    const differing = new Set(restorable.map((column) => column.name));
    const secrets = kept
      .filter((column) => (column.hashed || column.encrypted) && !restorable.includes(column))
      .map((column) => column.name);
    // Assigning such a column keeps its ON UPDATE clause from replacing the version's value.
    restorable.push(...kept.filter((column) => /on update/i.test(column.extra) && !restorable.includes(column)));
    const list = restorable.map((column) => name(column.name));
    function write(convert: Convert) {
      const key = rowKey.map((value, part) => (isInstant(table.columns[table.key[part]]) ? convert(value) : value));
      const past = `${then.sql} FOR SYSTEM_TIME AS OF '${convert(exactTime(at))}'`;
      const source = `SELECT ${list.join(", ")} FROM ${past} WHERE ${keyCondition(table, key)}`;
      const assignments = list.map((each) => `t.${each} = was.${each}`).join(", ");
      const target = table.key.map((index, part) => `t.${equals(table.columns[index], key[part])}`).join(" AND ");
      return current
        ? `UPDATE ${table.sql} AS t\nJOIN (${source}) AS was\nSET ${assignments}\nWHERE ${target}`
        : `INSERT INTO ${table.sql} (${list.join(", ")})\n${source}`;
    }
    // The server converts these by its own rules, such as an ENUM to its position, so the result is compared with the preview.
    const converted = restorable.filter(
      (column) =>
        !column.hashed &&
        !column.encrypted &&
        (!then.columns.includes(column) || /^(enum|set|binary|float\(|double\()/.test(column.type)),
    );
    const before = current ? valuesOf(table, current) : null;
    const restored = [...valuesOf(then, old)].filter(([column]) => restorable.some((each) => each.name === column));
    return {
      sql: write(String),
      write,
      secrets,
      differing,
      converted,
      current: current as Row | undefined,
      before,
      after: new Map([...(before ?? []), ...restored]),
    };
  }, []);
  const action = useAction();

  const apply = (cancelled: AbortSignal) =>
    writing(cancelled, async (session) => {
      const { sql, write, current, converted, after } = plan.value!;
      await session.run("BEGIN");
      const lock = async () =>
        (await session.query(`SELECT ${selectList(table)} FROM ${table.sql}${condition} FOR UPDATE`)).rows[0];
      const locked = await lock();
      if (locked && current ? !sameRow(toRow(table, locked), current) : locked || current) {
        plan.reload();
        throw new Error(t("The data has changed since the preview, so nothing was written. This is the new preview."));
      }
      await session.run(await inServerZone(session, write), { logged: shownInZone(sql) });
      const stored = converted.length ? await lock() : undefined;
      const values = stored && valuesOf(table, toRow(table, stored));
      const wrong = converted.find((each) => unpadded(each, values?.get(each.name)) !== unpadded(each, after.get(each.name)));
      if (wrong) throw changedSince(wrong);
      offerUndo(outcomeText(t("Restored the row."), cancelled), (await session.run("COMMIT")).last_commit);
      close();
    });
  const actions = (
    <Button type="submit" kind="primary" disabled={!plan.value || plan.loading || action.busy}>
      {t("Restore")}
    </Button>
  );
  return (
    <Dialog
      title={t("Restore the version of {time}", { time: shortTime(version.us) })}
      close={close}
      submit={() => action.run(apply)}
      action={action}
      actions={actions}
      wide
    >
      <Problem error={action.error} />
      <Await from={plan}>
        {({ sql, secrets, differing, before, after }) => (
          <>
            <Diff changes={[{ title: table.name, before, after, differing, binary: binaryColumns(table) }]} />
            {secrets.length > 0 && (
              <Notice kind="warning">
                {t("These secret columns keep their current values: {columns}. Undo transaction reverts them too.", {
                  columns: secrets.join(", "),
                })}
              </Notice>
            )}
            <Code sql={shownInZone(sql)} />
          </>
        )}
      </Await>
    </Dialog>
  );
}

function Versions({ table, now, rowKey }: { table: Table; now?: Table; rowKey: string[] }) {
  const loaded = useLoad((signal) => loadVersions(now ?? table, rowKey, signal), [], { refresh: revision.value });
  const [limit, setLimit] = useState(VERSIONS_FIRST);
  const changedAt = params.value.change ? timeParam(params.value.changed) : undefined;
  const [restoring, setRestoring] = useState<Version>();
  const words: Record<string, string> = {
    INSERT: t("Inserted"),
    UPDATE: t("Updated"),
    DELETE: t("Deleted"),
    ALTER: t("Table altered"),
  };
  if (errno(loaded.error) === 1032) return <p class="muted">{t("This row has no history.")}</p>;
  return (
    <Await from={loaded}>
      {({ sql, versions, binary }) => (
        <>
          {changedAt !== undefined && !versions.some((version) => version.us === changedAt) && (
            <Notice kind="warning">
              {t("The change that you opened is not among these versions. Another table or row may have taken its name since.")}
            </Notice>
          )}
          <ol class="versions">
            {versions.slice(0, limit).map((version, index) => {
              const previous = version.op === "INSERT" || versions[index + 1]?.op === "DELETE" ? undefined : versions[index + 1];
              const isDeletion = version.op === "DELETE";
              return (
                <li key={version.us}>
                  <div class="row">
                    <Badge kind={isDeletion ? "wrong" : version.op === "INSERT" ? "good" : undefined}>
                      {words[version.op] ?? version.op}
                    </Badge>
                    <When us={version.us} />
                    <span class="muted">{version.user}</span>
                  </div>
                  {!isDeletion && <ChangedValues before={previous?.values ?? null} after={version.values} binary={binary} />}
                  <div class="row small">
                    {index > 0 && !isDeletion && now?.hasPrimaryKey && (
                      <Button icon={RotateCcw} onClick={() => setRestoring(version)}>
                        {t("Restore")}
                      </Button>
                    )}
                    {version.op !== "ALTER" && (
                      <>
                        <Button icon={Undo2} onClick={() => previewUndo(version.transaction)}>
                          {t("Undo transaction")}
                        </Button>
                        <Button
                          icon={ShieldCheck}
                          onClick={() => prove((signal) => findChange(now ?? table, rowKey, version.us, signal))}
                        >
                          {t("Prove")}
                        </Button>
                      </>
                    )}
                  </div>
                </li>
              );
            })}
          </ol>
          {versions.length > limit && (
            <Button onClick={() => setLimit(limit * 4)}>{t("{n} more", { n: versions.length - limit })}</Button>
          )}
          <Code sql={shownInZone(sql)} />
          {restoring && <Restore table={now!} rowKey={rowKey} version={restoring} close={() => setRestoring(undefined)} />}
        </>
      )}
    </Await>
  );
}

interface Props {
  /** The definition at the time `at`. */
  table: Table;
  now?: Table;
  at?: number;
  /** A row that the URL cannot name: a new one, or one of a table without a key. */
  unkeyed?: Edit;
  readOnly: boolean;
  edit(edit: Edit, column: Column): void;
  close(): void;
}

export function RowDrawer({ table, now, at, unkeyed, readOnly, edit: startEditing, close }: Props) {
  const { row: rowParam, change } = params.value;
  const key = unkeyed
    ? []
    : change
      ? keyFromChange(now ?? table, change)
      : listParam<string>(rowParam, (part) => typeof part === "string");
  // A change names its row by the primary key, or else by a row id that only the history knows.
  const isReadable = key.length > 0 && key.length === table.key.length && (!change || table.hasPrimaryKey);
  const hasHistory = key.length > 0 && (isReadable ? table.hasPrimaryKey : !!change);
  const loaded = useLoad(
    async (signal) =>
      isReadable ? ((await readRows(table, at, ` WHERE ${keyCondition(table, key)}`, signal))[0] ?? null) : null,
    [table, at],
    { refresh: revision.value },
  );
  const unchanged = (seen: Row): Edit => ({ id: "", table, seen, values: new Map(), deleted: false });
  const found = loaded.value && (readOnly ? unchanged(loaded.value) : editOf(table, loaded.value, 0));
  const edit = unkeyed ? (staged.value.get(unkeyed.id) ?? unkeyed) : found;
  const title = isReadable ? keyText(new Map(key.map((value, part) => [table.columns[table.key[part]].name, value]))) : t("Row");
  const missing =
    lacks("history") ??
    (hasHistory
      ? undefined
      : t("A row's history is found by its primary key, which this row does not have. The History screen lists its changes."));

  return (
    <Drawer title={`${table.name} · ${title}`} close={close}>
      <Problem error={loaded.error} />
      {isReadable && loaded.value === null && (
        <Notice>{at === undefined ? t("This row no longer exists.") : t("This row did not exist at that time.")}</Notice>
      )}
      {edit && (
        <div class="form">
          {table.columns.map((column, index) => {
            const isEdited = edit.values.has(column.name);
            const value = isEdited ? edit.values.get(column.name) : edit.seen?.cells[index];
            return (
              <button class={classes(isEdited && "edited")} title={typeLabel(column)} onClick={() => startEditing(edit, column)}>
                <span class="muted">{column.name}</span>
                <Value
                  value={isEdited && column.hashed && value !== null ? "<secret>" : value}
                  binary={column.kind === "bytes"}
                  fullBytes={edit.seen && !isEdited ? fullBytes(edit.seen, index) : undefined}
                />
              </button>
            );
          })}
        </div>
      )}
      <h3>{t("Versions")}</h3>
      {missing ? <Notice>{missing}</Notice> : <Versions table={table} now={now} rowKey={key} />}
    </Drawer>
  );
}
