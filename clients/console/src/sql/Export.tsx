// Exporting rows as CSV or JSON. Values are written with the server's own digits.
import { Download } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { isOutdated, source as tableAtTime, type Table } from "../data/table";
import { type Column, isInstant, readExpression, shortestFloat } from "../data/values";
import { type Cell, checked, fetchMore, withReadSettings, send, shownInZone } from "../lib/api";
import { download } from "../lib/bytes";
import { useAction } from "../lib/hooks";
import { t } from "../lib/i18n";
import { name as quoted } from "../lib/sql";
import { offsetMinutes, zone } from "../lib/time";
import { bind, Button, Code, Dialog, Field, Notice, Problem, Progress } from "../ui/kit";
import { type Batch, formatRows } from "./formats";

type Source = (signal: AbortSignal) => AsyncIterable<Batch>;
const BYTES_MAX = 500_000_000;

/** Return a value's text for a file. A TIMESTAMP carries its offset, because an import reads one without as UTC. */
function exported(column: Column, value: string): string {
  // Without an exponent, an import takes the trailing zeros of a large FLOAT as exact.
  if (column.kind === "float")
    return Math.abs(Number(value)) > 2 ** 24 ? Number(shortestFloat(value)).toExponential() : shortestFloat(value);
  return isInstant(column) && !column.inServerZone && offsetMinutes.value && /^[1-9]/.test(value) ? value + zone() : value;
}

export function tableSource(table: Table, at: number | undefined, clauses: string): Source {
  return async function* (signal) {
    if (at === undefined && (await isOutdated([table])))
      throw new Error(t("The table's definition has changed. Download it again."));
    const list = table.columns.map(
      (column) => (column.kind === "float" || column.kind === "bit" ? `${readExpression(column)} AS ` : "") + quoted(column.name),
    );
    const sql = `SELECT ${list.join(", ")} FROM ${tableAtTime(table, at)}${clauses}`;
    let reply = checked(
      await send(withReadSettings(sql, table.inServerZone), { signal, logged: shownInZone(sql, table.inServerZone) }),
    );
    const columns = reply.results[0].columns!;
    const cell = (value: Cell, index: number) => (value === null ? null : exported(table.columns[index], value));
    for (;;) {
      yield { columns, rows: (reply.results[0]?.rows ?? []).map((row) => row.map(cell)) };
      if (!reply.cursor) return;
      reply = checked(await fetchMore(reply.cursor, 10_000, signal));
    }
  };
}

interface Props {
  name: string;
  sql: string;
  source: Source;
  notes?: (string | false)[];
}

function ExportDialog({ name, sql, source, notes, close }: Props & { close(): void }) {
  const [format, setFormat] = useState("csv");
  const [written, setWritten] = useState(0);
  const [abort] = useState(() => new AbortController());
  const action = useAction();
  useEffect(() => () => abort.abort(), []);

  const write = () => collect().catch((error) => abort.signal.aborted || Promise.reject(error));
  async function collect() {
    const parts: Blob[] = [];
    let [rows, bytes] = [0, 0];
    for await (const batch of source(abort.signal)) {
      parts.push(new Blob([formatRows(format, batch, !parts.length)]));
      setWritten((rows += batch.rows.length));
      if ((bytes += parts.at(-1)!.size) > BYTES_MAX)
        throw new Error(t("The result is too large for a browser. Use the faunadb export command."));
    }
    if (abort.signal.aborted) return;
    download(`${name}.${format}`, parts);
    close();
  }
  const actions = (
    <Button type="submit" kind="primary" disabled={action.busy}>
      {t("Download")}
    </Button>
  );
  return (
    <Dialog title={t("Export")} close={close} submit={() => action.run(write)} actions={actions}>
      <Field label={t("Format")}>
        <select {...bind(format, setFormat)}>
          <option value="csv">CSV</option>
          <option value="jsonl">JSON Lines</option>
        </select>
      </Field>
      {format === "csv" && (
        <p class="muted">
          {t("Text that a spreadsheet would run as a formula gets a leading apostrophe, which Import removes.")}
        </p>
      )}
      {format === "jsonl" && (
        <p class="muted">
          {t("Import reads the JSON value null as NULL, and normalizes the spacing of JSON values. CSV keeps both.")}
        </p>
      )}
      <Code sql={sql} />
      {notes?.map((note) => note && <Notice kind="warning">{note}</Notice>)}
      {action.busy && <Progress>{t("{n} rows", { n: written })}</Progress>}
      <Problem error={action.error} />
    </Dialog>
  );
}

export function ExportButton(props: Props) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <Button icon={Download} label={t("Export")} onClick={() => setOpen(true)} />
      {open && <ExportDialog {...props} close={() => setOpen(false)} />}
    </>
  );
}
