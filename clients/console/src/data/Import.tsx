// Importing a file, and loading the sample shop.
import { Store } from "lucide-preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { request, written } from "../lib/api";
import { size } from "../lib/bytes";
import { database } from "../lib/catalog";
import { outcomeText, useAction, useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { changed } from "../lib/live";
import { go, href } from "../lib/route";
import { writing } from "../lib/session";
import { shellWord } from "../lib/sql";
import { bytesColumns } from "../sql/formats";
import { bind, Button, Checkbox, Code, Dialog, Field, Listing, Notice, Problem, Progress, toast } from "../ui/kit";
import { type Chosen, commandLine, ImportOptions, parameters } from "./ImportOptions";

const SAMPLE_BYTES = 1 << 20;

interface Report {
  tables: { name: string; rows: number; columns: { name: string; type: string }[] }[];
  recognised: Record<string, string>;
  notes: unknown[];
  left_out: unknown[];
}

export function SampleButton() {
  const action = useAction();
  const load = async () => {
    const loaded = await written(request<{ database: string }>("POST", "sample", {}));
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
const imported = ({ name, rows }: Report["tables"][0]) =>
  tn(rows, "Imported {n} row into {table}.", "Imported {n} rows into {table}.", { table: name });
const noteText = (note: unknown) => (typeof note === "string" ? note : Object.values(note as object).join(": "));

export function ImportDialog({ dropped, tables, close }: { dropped?: File; tables: string[]; close(): void }) {
  const [file, setFile] = useState(dropped);
  const [db, setDb] = useState(database.value ?? "imported");
  const [table, setTable] = useState(tableName(dropped));
  const [options, setOptions] = useState<Chosen>({});
  const [add, setAdd] = useState(false);
  const [report, setReport] = useState<Report>();
  const action = useAction();
  const isShown = useRef(true);
  useEffect(() => () => void (isShown.current = false), []);
  const exists = db === database.value && tables.includes(table);
  const [asBytes, setAsBytes] = useState(true);
  const hexadecimal = useLoad(
    async () => (file ? bytesColumns(await file.slice(0, SAMPLE_BYTES).text(), file.size <= SAMPLE_BYTES) : []),
    [file],
  );
  // A file does not say whether 0x00ff is text. The columns of an existing table do, and so does a type that the user gives.
  const typed = (options.type ?? "").split(";").map((each) => each.split("=")[0].trim());
  const undecided = exists ? [] : (hexadecimal.value ?? []).filter((each) => !typed.includes(each) && !each.includes(";"));
  const type = [options.type, ...(asBytes ? undecided : []).map((each) => `${each}=LONGBLOB`)].filter(Boolean).join("; ");
  const allOptions = { ...options, type, add: exists && add ? "true" : "" };

  async function upload(cancelled: AbortSignal) {
    const given = parameters({ database: db, table: table || tableName(file), name: file!.name, ...allOptions });
    const found = await writing(cancelled, (session) => session.upload<Report>(`import?${new URLSearchParams(given)}`, file!), {
      schema: true,
    });
    setReport(found);
    if (cancelled.aborted || !isShown.current)
      toast(outcomeText(found.tables.map(imported).join(" "), cancelled), undefined, true);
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
            <Notice kind="good">{imported(each)}</Notice>
            <Listing
              label={each.name}
              head={[t("Column"), t("Type")]}
              rows={each.columns.map((column) => [column.name, <code>{column.type}</code>])}
            />
          </>
        ))}
        <p class="muted">
          {Object.entries(report.recognised)
            .map((each) => each.join(": "))
            .join(" · ")}
        </p>
        {report.notes.map((note) => (
          <Notice>{noteText(note)}</Notice>
        ))}
        {report.left_out.slice(0, 50).map((note) => (
          <Notice kind="warning">{noteText(note)}</Notice>
        ))}
        {report.left_out.length > 50 && <Notice kind="warning">{t("{n} more", { n: report.left_out.length - 50 })}</Notice>}
      </Dialog>
    );
  }

  function choose(event: Event) {
    const chosen = (event.currentTarget as HTMLInputElement).files?.[0];
    if (!table || table === tableName(file)) setTable(tableName(chosen));
    setFile(chosen);
  }
  const actions = (
    <Button type="submit" kind="primary" disabled={!file || hexadecimal.loading || !db || (exists && !add) || action.busy}>
      {t("Import")}
    </Button>
  );
  return (
    <Dialog title={t("Import a file")} close={close} submit={() => action.run(upload)} action={action} actions={actions}>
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
      {undecided.length > 0 && (
        <Checkbox checked={asBytes} set={setAsBytes}>
          {t("Import the 0x… values of {columns} as bytes", { columns: undecided.join(", ") })}
        </Checkbox>
      )}
      <Problem error={action.error} />
      <ImportOptions chosen={options} set={setOptions} open={!!action.error?.message.includes(" --")} />
      {file && (
        <Code
          text={`faunadb import ${shellWord(file.name)} --into ${shellWord(`${db}.${table || tableName(file)}`)}${commandLine(allOptions)}`}
        />
      )}
      {action.busy && <Progress>{t("Importing…")}</Progress>}
    </Dialog>
  );
}
