// Importing a file, and loading the sample shop.
import { Store } from "lucide-preact";
import { useState } from "preact/hooks";
import { request } from "../lib/api";
import { size } from "../lib/bytes";
import { database, databases } from "../lib/catalog";
import { useAction } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { changed } from "../lib/live";
import { go, href } from "../lib/route";
import { writing } from "../lib/session";
import { name, shellWord } from "../lib/sql";
import { bind, Button, Checkbox, Code, Dialog, Field, Listing, Notice, Problem, Progress } from "../ui/kit";

interface Report {
  tables: { name: string; rows: number; columns: { name: string; type: string }[] }[];
  notes: unknown[];
  left_out: unknown[];
}

export function SampleButton() {
  const action = useAction();
  const load = async () => {
    const loaded = await request<{ database: string }>("POST", "sample", {});
    changed(true);
    go(href("data", { db: loaded.database }));
  };
  return (
    <>
      <Button icon={Store} kind="primary" disabled={action.busy} onClick={() => action.run(load)}>
        {action.busy ? t("Loading…") : t("Load the sample shop")}
      </Button>
      <Problem error={action.error} />
    </>
  );
}

const tableName = (file?: File) =>
  file?.name
    .replace(/\.[^.]*$/, "")
    .replace(/[^\p{L}\p{N}]+/gu, "_")
    .slice(0, 64) ?? "";
const noteText = (note: unknown) => (typeof note === "string" ? note : Object.values(note as object).join(": "));

export function ImportDialog({ dropped, tables, close }: { dropped?: File; tables: string[]; close(): void }) {
  const [file, setFile] = useState(dropped);
  const [db, setDb] = useState(database.value ?? "imported");
  const [table, setTable] = useState(tableName(dropped));
  const [header, setHeader] = useState("");
  const [dates, setDates] = useState("");
  const [key, setKey] = useState("");
  const [add, setAdd] = useState(false);
  const [skip, setSkip] = useState(false);
  const [report, setReport] = useState<Report>();
  const action = useAction();
  const exists = db === database.value && tables.includes(table);

  async function upload() {
    if (!databases.value?.includes(db)) await writing((session) => session.run(`CREATE DATABASE IF NOT EXISTS ${name(db)}`));
    const options = {
      database: db,
      table,
      name: file!.name,
      header,
      dates,
      primary_key: key,
      add: exists && add && "true",
      skip_bad: skip && "true",
    };
    const given = Object.entries(options).filter((each): each is [string, string] => !!each[1]);
    setReport(await request<Report>("POST", `import?${new URLSearchParams(given)}`, file));
    changed(true);
  }

  if (report) {
    const open = () => (close(), go(href("data", { db, table: report.tables[0]?.name })));
    const actions = (
      <Button type="submit" kind="primary">
        {t("Open the table")}
      </Button>
    );
    return (
      <Dialog key="report" title={t("Import a file")} close={open} submit={open} actions={actions}>
        {report.tables.map((each) => (
          <>
            <Notice kind="good">
              {tn(each.rows, "Imported {n} row into {table}.", "Imported {n} rows into {table}.", { table: each.name })}
            </Notice>
            <Listing
              label={each.name}
              head={[t("Column"), t("Type")]}
              rows={each.columns.map((column) => [column.name, <code>{column.type}</code>])}
            />
          </>
        ))}
        {report.notes.map((note) => (
          <Notice>{noteText(note)}</Notice>
        ))}
        {report.left_out.slice(0, 50).map((note) => (
          <Notice kind="warning">{noteText(note)}</Notice>
        ))}
      </Dialog>
    );
  }

  function choose(event: Event) {
    const chosen = (event.currentTarget as HTMLInputElement).files?.[0];
    if (!table || table === tableName(file)) setTable(tableName(chosen));
    setFile(chosen);
  }
  const actions = (
    <Button type="submit" kind="primary" disabled={!file || !db || (exists && !add) || action.busy}>
      {t("Import")}
    </Button>
  );
  return (
    <Dialog title={t("Import a file")} close={close} submit={() => action.run(upload)} actions={actions}>
      <Field label={file ? `${file.name} · ${size(file.size)}` : t("A CSV, JSON or Excel file")}>
        <input type="file" onChange={choose} />
      </Field>
      <div class="fields">
        <Field label={t("Database")}>
          <input required {...bind(db, setDb)} />
        </Field>
        <Field label={t("Table")}>
          <input {...bind(table, setTable)} />
        </Field>
      </div>
      {exists && (
        <Checkbox checked={add} set={setAdd}>
          {t("This table exists. Add the rows to it.")}
        </Checkbox>
      )}
      <details>
        <summary>{t("Options")}</summary>
        <div class="fields">
          <Field label={t("First line")}>
            <select {...bind(header, setHeader)}>
              <option value="">{t("Detect")}</option>
              <option value="true">{t("Column names")}</option>
              <option value="false">{t("Data")}</option>
            </select>
          </Field>
          <Field label={t("Dates")}>
            <select {...bind(dates, setDates)}>
              <option value="">{t("Detect")}</option>
              <option value="dmy">31/12/2026</option>
              <option value="mdy">12/31/2026</option>
            </select>
          </Field>
          <Field label={t("Primary key")}>
            <input placeholder={t("Detect")} {...bind(key, setKey)} />
          </Field>
        </div>
        <Checkbox checked={skip} set={setSkip}>
          {t("Leave out rows that do not fit, and list them")}
        </Checkbox>
      </details>
      {file && (
        <Code
          text={`faunadb import ${shellWord(file.name)} --into ${shellWord(`${db}.${table || tableName(file)}`)}${exists && add ? " --add" : ""}`}
        />
      )}
      {action.busy && <Progress>{t("Importing…")}</Progress>}
      <Problem error={action.error} />
    </Dialog>
  );
}
