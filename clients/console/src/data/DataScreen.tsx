// The Data screen: the list of tables, and the rows, structure or diagram of the selected one.
import { Eye, GitFork, Plus, RotateCcw, Table2, Upload } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { BringBack, lastMoment, MissingTable, useLastCommit } from "../history/Dropped";
import { preview } from "../history/undo";
import { errno } from "../lib/api";
import { database, isSystem, lacks, listTables } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision, schemaRevision } from "../lib/live";
import { go, href, hrefWith, params, setParams, timeParam } from "../lib/route";
import { qualified } from "../lib/sql";
import { Await, bind, Button, Empty, Problem, Progress, Tabs } from "../ui/kit";
import { lazy } from "../ui/lazy";
import { ImportDialog, SampleButton } from "./Import";
import { Rows } from "./Rows";
import { staged } from "./staging";
import { NewTable, Structure } from "./Structure";
import { loadTable, type Table } from "./table";

const Diagram = lazy(() => import("./Diagram"));
const LISTED_MAX = 500;

/** Move to the last moment of a table that no longer exists, at which the history of its rows can be opened. */
function LastRows({ db, name }: { db: string; name: string }) {
  const last = useLastCommit(db, name).value;
  useEffect(() => void (last && setParams({ at: String(lastMoment(last)) }, true)), [last]);
  return last === null ? <MissingTable db={db} name={name} /> : <Progress />;
}

function TableView({ db, name }: { db: string; name: string }) {
  const { tab = "rows", at, row, change, sort, desc, where } = params.value;
  const [known] = useState<{ table?: Table; isMissing?: boolean }>({});
  const loaded = useLoad(
    async (signal) => {
      const table = await loadTable(db, name, signal);
      // An unchanged definition keeps its identity, so that the grid keeps its pages and position.
      return (known.table = JSON.stringify(table) === JSON.stringify(known.table) ? known.table! : table);
    },
    [],
    // Not every account is told of others' changes, so each new query checks the definition.
    {
      refresh: String([
        schemaRevision.value,
        at === undefined,
        row,
        sort,
        desc,
        where,
        (tab === "structure" || known.isMissing) && revision.value,
      ]),
    },
  );
  const isMissing = (known.isMissing = errno(loaded.error) === 1146 || errno(loaded.error) === 1049);
  const wasDropped = isMissing && timeParam(at) !== undefined;
  if (isMissing && !wasDropped) return row || change ? <LastRows db={db} name={name} /> : <MissingTable db={db} name={name} />;
  if (loaded.error && !wasDropped) return <Problem error={loaded.error} />;
  if (!loaded.value && !wasDropped) return <Progress />;
  return tab === "structure" && loaded.value ? (
    <Structure table={loaded.value} />
  ) : (
    <Rows db={db} name={name} now={loaded.value} />
  );
}

export default function DataScreen() {
  const db = database.value;
  const { tab = "rows", at } = params.value;
  const tables = useLoad((signal) => listTables(db, signal), [db], { refresh: `${schemaRevision.value} ${revision.value}` });
  const [filter, setFilter] = useState("");
  const [dialog, setDialog] = useState<{ kind: "import" | "create"; file?: File }>();
  const [first] = useState<Record<string, string | undefined>>(Object.create(null));
  const name = params.value.table ?? (first[db ?? ""] ??= tables.value?.[0]?.name);
  const link = (table: string) => href("data", { db, table, tab: params.value.tab, at });
  const close = () => setDialog(undefined);
  const listed = tables.value?.filter((each) => each.name.toLowerCase().includes(filter.toLowerCase())) ?? [];
  const edited = new Set([...staged.value.values()].map((edit) => edit.table.sql));

  function onDrop(event: DragEvent) {
    const file = event.dataTransfer?.files[0];
    if (!file) return;
    event.preventDefault();
    setDialog({ kind: "import", file });
  }

  const creating = (
    <>
      <Button icon={Plus} disabled={!db} onClick={() => setDialog({ kind: "create" })}>
        {t("New table")}
      </Button>
      <Button icon={Upload} onClick={() => setDialog({ kind: "import" })}>
        {t("Import")}
      </Button>
    </>
  );
  const time = timeParam(at);
  const ofDatabase = db !== undefined && !isSystem(db) && !lacks("history") && tables.value && (
    <span class="row end grow nowrap small">
      {time !== undefined && (
        <Button
          icon={RotateCcw}
          kind="quiet"
          title={t("Restore the database to this time")}
          onClick={() => preview({ kind: "restore", database: db, at: time })}
        >
          <span class="roomy">{t("Restore the database to this time")}</span>
        </Button>
      )}
      <Button
        icon={GitFork}
        kind="quiet"
        title={t("Fork the database")}
        onClick={() => preview({ kind: "fork", database: db, at: time })}
      >
        <span class="roomy">{t("Fork the database")}</span>
      </Button>
    </span>
  );
  const tabs = (["rows", "structure", "diagram"] as const).map((id): [string, string, string] => [
    id,
    { rows: t("Rows"), structure: t("Structure"), diagram: t("Diagram") }[id],
    hrefWith({ table: name, tab: id === "rows" ? undefined : id, row: undefined, change: undefined }),
  ]);

  return (
    <div
      class="split"
      onDragOver={(event) => event.dataTransfer?.types.includes("Files") && event.preventDefault()}
      onDrop={onDrop}
    >
      {db !== undefined && name !== undefined ? (
        <>
          <nav class="side" aria-label={t("Tables")}>
            <input type="search" placeholder={t("Filter tables")} aria-label={t("Filter tables")} {...bind(filter, setFilter)} />
            <ul>
              {listed.slice(0, LISTED_MAX).map((each) => (
                <li key={each.name}>
                  <a href={link(each.name)} aria-current={each.name === name ? "page" : undefined} title={each.name}>
                    {each.isView ? <Eye aria-hidden /> : <Table2 aria-hidden />}
                    <span>{each.name}</span>
                    {edited.has(qualified(db, each.name)) && <span class="dot" role="img" aria-label={t("Has staged changes")} />}
                  </a>
                </li>
              ))}
              {listed.length > LISTED_MAX && <li class="muted small">{t("Filter to see the other tables.")}</li>}
            </ul>
            <select aria-label={t("Table")} {...bind(name, (table) => go(link(table)))}>
              {tables.value?.map((each) => (
                <option value={each.name}>{each.name}</option>
              ))}
            </select>
            <div class="row">{creating}</div>
          </nav>
          <div class="pane">
            <div class="pane-head">
              <h1 title={name}>{name}</h1>
              <Tabs label={t("Views of the table")} current={tab} tabs={tabs} />
              {ofDatabase}
            </div>
            {tab === "diagram" ? <Diagram db={db} current={name} /> : <TableView key={qualified(db, name)} db={db} name={name} />}
          </div>
        </>
      ) : (
        <div class="pane">
          <h1 class="unseen">{t("Data")}</h1>
          {errno(tables.error) === 1049 && !lacks("history") ? (
            <Empty icon={Table2} text={t("There is no database {name} now.", { name: db! })}>
              <BringBack database={db!} />
            </Empty>
          ) : (
            <Await from={tables}>
              {() => (
                <Empty icon={Table2} text={t("No tables yet. Drop a CSV here, or load the sample shop.")}>
                  <SampleButton />
                  {creating}
                </Empty>
              )}
            </Await>
          )}
        </div>
      )}
      {dialog?.kind === "import" && (
        <ImportDialog dropped={dialog.file} tables={tables.value?.map((each) => each.name) ?? []} close={close} />
      )}
      {dialog?.kind === "create" && <NewTable db={db!} close={close} />}
    </div>
  );
}
