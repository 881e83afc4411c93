// A table's structure, and the dialogs that create and alter tables.
import { KeyRound, Pencil, Plus, Shapes, Trash2, X } from "lucide-preact";
import { useState } from "preact/hooks";
import { query } from "../lib/api";
import { lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { go, href, listParam, params, setParams } from "../lib/route";
import { name, qualified } from "../lib/sql";
import { Await, Badge, bind, Button, Card, Checkbox, Code, Field, Listing, Notice } from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";
import { withType } from "./definitions";
import { blankKey, ColumnChoice, keyClause, type KeyDraft, KeyFields } from "./ForeignKeys";
import { type Filter, isFilter, type Table } from "./table";

const TYPES = [
  "INT",
  "BIGINT",
  "BIGINT AUTO_INCREMENT",
  "DECIMAL(10,2)",
  "DOUBLE",
  "BOOLEAN",
  "VARCHAR(255)",
  "VARCHAR(255) HASHED",
  "TEXT",
  "JSON",
  "DATE",
  "DATETIME",
  "TIMESTAMP",
  "UUID",
  "BLOB",
];

interface Draft {
  name: string;
  type: string;
  required: boolean;
  isKey?: boolean;
}
const blank: Draft = { name: "", type: "VARCHAR(255)", required: false };
const definition = (column: Draft) => `${name(column.name)} ${column.type}${column.required || column.isKey ? " NOT NULL" : ""}`;

function ColumnFields({ column, set }: { column: Draft; set(column: Draft): void }) {
  return (
    <>
      <input aria-label={t("Column")} placeholder={t("Column")} {...bind(column.name, (name) => set({ ...column, name }))} />
      <input aria-label={t("Type")} class="mono" list="types" {...bind(column.type, (type) => set({ ...column, type }))} />
      <Checkbox checked={column.required} set={(required) => set({ ...column, required })}>
        NOT NULL
      </Checkbox>
    </>
  );
}

const Types = () => (
  <datalist id="types">
    {TYPES.map((type) => (
      <option value={type} />
    ))}
  </datalist>
);

export function NewTable({ db, close }: { db: string; close(): void }) {
  const [table, setTable] = useState("");
  const [columns, setColumns] = useState<Draft[]>([
    { name: "id", type: "BIGINT AUTO_INCREMENT", required: true, isKey: true },
    blank,
  ]);
  const [keys, setKeys] = useState<KeyDraft[]>([]);
  const clauses = keys.map((each) => keyClause(db, each));
  const named = columns.filter((each) => each.name);
  const key = named.filter((each) => each.isKey).map((each) => name(each.name));
  const lines = [...named.map(definition), ...(key.length ? [`PRIMARY KEY (${key.join(", ")})`] : []), ...clauses];
  const sql =
    table && named.length && clauses.every(Boolean)
      ? `CREATE TABLE ${qualified(db, table)} (\n  ${lines.join(",\n  ")}\n)`
      : undefined;
  return (
    <RunDialog
      title={t("New table")}
      sql={sql}
      verb={t("Create")}
      wide
      close={close}
      done={() => go(href("data", { db, table }))}
    >
      <Field label={t("Name")}>
        <input {...bind(table, setTable)} />
      </Field>
      {columns.map((column, index) => {
        const set = (changed: Draft) => setColumns(columns.map((each, at) => (at === index ? changed : each)));
        return (
          <div class="row">
            <ColumnFields column={column} set={set} />
            <Checkbox checked={!!column.isKey} set={(isKey) => set({ ...column, isKey })}>
              {t("Primary key")}
            </Checkbox>
            <Button
              icon={X}
              kind="quiet"
              label={t("Remove")}
              onClick={() => setColumns(columns.filter((_, at) => at !== index))}
            />
          </div>
        );
      })}
      {keys.map((draft, index) => (
        <div class="row nowrap">
          <KeyFields
            db={db}
            all={named.map((each) => each.name)}
            draft={draft}
            set={(changed) => setKeys(keys.with(index, changed))}
          />
          <Button icon={X} kind="quiet" label={t("Remove")} onClick={() => setKeys(keys.toSpliced(index, 1))} />
        </div>
      ))}
      <div class="row">
        <Button icon={Plus} onClick={() => setColumns([...columns, blank])}>
          {t("Add column")}
        </Button>
        <Button icon={Plus} onClick={() => setKeys([...keys, blankKey])}>
          {t("Add foreign key")}
        </Button>
      </div>
      <Types />
    </RunDialog>
  );
}

type OfNamed = "rename" | "retype" | "drop column" | "drop index" | "drop foreign key";
type Alteration = { kind: "add" | "index" | "foreign key" | "drop table" } | { kind: OfNamed; name: string };

/** Keep the grid's order and filters through the renaming of a column. */
function followRename(before: string, after: string) {
  const renamed = (column: string | undefined) => (column === before ? after : column);
  const filters = listParam<Filter>(params.value.where, isFilter).map(([column, ...rest]) => [renamed(column), ...rest]);
  setParams({ sort: renamed(params.value.sort), where: filters.length ? JSON.stringify(filters) : undefined }, true);
}

/** `created` is the table's CREATE statement. */
function Alter({ table, created, what, close }: { table: Table; created: string; what: Alteration; close(): void }) {
  const [key, setKey] = useState(blankKey);
  const names = table.columns.map((each) => each.name);
  const [column, setColumn] = useState(blank);
  const [typed, setTyped] = useState(what.kind === "retype" ? (table.columns[names.indexOf(what.name)]?.type ?? "") : "");
  const [chosen, setChosen] = useState<string[]>([]);
  const [unique, setUnique] = useState(false);
  const alter = (complete: unknown, clause: string) => (complete ? `ALTER TABLE ${table.sql} ${clause}` : undefined);
  const warning = lacks("history") && (
    <Notice kind="warning">{t("This database has no history, so this cannot be undone.")}</Notice>
  );
  switch (what.kind) {
    case "add":
      return (
        <RunDialog
          undoable
          title={t("Add column")}
          sql={alter(column.name, `ADD COLUMN ${definition(column)}`)}
          verb={t("Add")}
          close={close}
        >
          <div class="row">
            <ColumnFields column={column} set={setColumn} />
          </div>
          <Types />
        </RunDialog>
      );
    case "index":
      return (
        <RunDialog
          undoable
          title={t("Add index")}
          sql={alter(chosen.length, `ADD ${unique ? "UNIQUE " : ""}INDEX (${chosen.map(name).join(", ")})`)}
          verb={t("Add")}
          close={close}
        >
          <ColumnChoice all={names} chosen={chosen} set={setChosen} />
          <Checkbox checked={unique} set={setUnique}>
            UNIQUE
          </Checkbox>
        </RunDialog>
      );
    case "foreign key":
      return (
        <RunDialog
          undoable
          title={t("Add foreign key")}
          sql={alter(keyClause(table.database, key), `ADD ${keyClause(table.database, key)}`)}
          verb={t("Add")}
          close={close}
        >
          <KeyFields db={table.database} all={names} draft={key} set={setKey} />
        </RunDialog>
      );
    case "retype": {
      const modified = typed && withType(created, what.name, typed);
      return (
        <RunDialog
          undoable
          title={t("Change the type of {name}", what)}
          sql={alter(modified, `MODIFY COLUMN ${modified}`)}
          verb={t("Change")}
          close={close}
        >
          {warning}
          <Field label={t("Type")}>
            <input class="mono" list="types" {...bind(typed, setTyped)} />
          </Field>
          <Types />
        </RunDialog>
      );
    }
    case "rename":
      return (
        <RunDialog
          undoable
          title={t("Rename {name}", what)}
          sql={alter(typed, `RENAME COLUMN ${name(what.name)} TO ${name(typed)}`)}
          verb={t("Rename")}
          done={() => followRename(what.name, typed)}
          close={close}
        >
          <Field label={t("Name")}>
            <input {...bind(typed, setTyped)} />
          </Field>
        </RunDialog>
      );
    case "drop table":
      return (
        <RunDialog
          undoable
          title={t("Drop {name}", { name: table.name })}
          sql={typed === table.name ? `DROP TABLE ${table.sql}` : undefined}
          verb={t("Drop")}
          danger
          close={close}
          done={() => go(href("data"))}
        >
          {warning}
          <Field label={t("Type the table's name to confirm")}>
            <input {...bind(typed, setTyped)} />
          </Field>
        </RunDialog>
      );
    default:
      return (
        <RunDialog
          undoable
          title={t("Drop {name}", what)}
          sql={alter(true, `${what.kind.toUpperCase()} ${name(what.name)}`)}
          verb={t("Drop")}
          danger
          close={close}
        >
          {warning}
        </RunDialog>
      );
  }
}

export function Structure({ table }: { table: Table }) {
  const [what, setWhat] = useState<Alteration>();
  const created = useLoad(
    (signal) => query(`SET STATEMENT sql_mode = '', sql_quote_show_create = 1 FOR SHOW CREATE TABLE ${table.sql}`, { signal }),
    [table],
  );
  const isPrimary = (column: string) => table.indexes.some((index) => index.name === "PRIMARY" && index.columns.includes(column));
  const add = (kind: "add" | "index" | "foreign key", text: string) =>
    !table.isView && (
      <Button icon={Plus} onClick={() => setWhat({ kind })}>
        {text}
      </Button>
    );
  const act = (kind: OfNamed, name: string) =>
    !table.isView && (
      <Button
        icon={kind === "rename" ? Pencil : kind === "retype" ? Shapes : Trash2}
        kind="quiet"
        label={
          kind === "rename"
            ? t("Rename {name}", { name })
            : kind === "retype"
              ? t("Change the type of {name}", { name })
              : t("Drop {name}", { name })
        }
        onClick={() => setWhat({ kind, name })}
      />
    );
  const drop = !table.isView && (
    <Button icon={Trash2} onClick={() => setWhat({ kind: "drop table" })}>
      {t("Drop table")}
    </Button>
  );
  return (
    <div class="page">
      <div class="page-body">
        <Card title={t("Columns")} actions={add("add", t("Add column"))}>
          <Listing
            label={t("Columns")}
            head={[t("Name"), t("Type"), "NULL", t("Default"), t("Notes"), ""]}
            rows={table.columns.map((column) => [
              <span class="row nowrap">
                <code>{column.name}</code>
                {isPrimary(column.name) && <KeyRound role="img" aria-label={t("Primary key")} />}
              </span>,
              <code>{column.type.replaceAll("','", "', '")}</code>,
              <span class="nowrap">{column.nullable ? t("allowed") : "NOT NULL"}</span>,
              <code>{column.default}</code>,
              <>
                {column.extra && <Badge>{column.extra}</Badge>} {column.comment}
              </>,
              <span class="row end nowrap">
                {act("rename", column.name)}
                {act("retype", column.name)}
                {act("drop column", column.name)}
              </span>,
            ])}
          />
        </Card>
        <Card title={t("Indexes")} actions={add("index", t("Add index"))}>
          <Listing
            label={t("Indexes")}
            head={[t("Name"), t("Columns"), t("Type"), ""]}
            rows={table.indexes.map((index) => [
              <code>{index.name}</code>,
              <code>{index.columns.join(", ")}</code>,
              index.unique ? "UNIQUE" : index.type,
              <span class="row end">{index.name !== "PRIMARY" && act("drop index", index.name)}</span>,
            ])}
          />
        </Card>
        <Card title={t("Foreign keys")} actions={add("foreign key", t("Add foreign key"))}>
          <Listing
            label={t("Foreign keys")}
            head={[t("Name"), t("Columns"), t("References"), ""]}
            rows={table.foreignKeys.map((key) => [
              <code>{key.name}</code>,
              <code>{key.columns.join(", ")}</code>,
              <a class="mono" href={href("data", { db: key.parentDatabase, table: key.parent, tab: "structure" })}>
                {key.parent} ({key.parentColumns.join(", ")})
              </a>,
              <span class="row end">{act("drop foreign key", key.name)}</span>,
            ])}
          />
        </Card>
        <Card title={t("Definition")} actions={drop}>
          <Await from={created}>{({ rows }) => <Code sql={rows[0][1]!} />}</Await>
        </Card>
      </div>
      {what && <Alter table={table} created={created.value?.rows[0][1] ?? ""} what={what} close={() => setWhat(undefined)} />}
    </div>
  );
}
