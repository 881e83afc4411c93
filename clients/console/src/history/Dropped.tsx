// Dropped tables and databases, and the ways to see them and bring them back.
import { ArchiveRestore, Table2 } from "lucide-preact";
import { records } from "../lib/api";
import { databases, lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { href } from "../lib/route";
import { text } from "../lib/sql";
import { shortTime } from "../lib/time";
import { Button, Empty, Progress } from "../ui/kit";
import { type Commit, loadCommits } from "./commits";
import { preview } from "./undo";

/** Return the names of a database's dropped tables. An account without PROCESS gets none. */
export async function droppedTables(db: string, signal: AbortSignal): Promise<string[]> {
  const sql = `SELECT DISTINCT \`table\` FROM fauna.history_usage WHERE dropped AND \`database\` = ${text(db)} ORDER BY 1 LIMIT 500`;
  return (await records(sql, { signal, logged: null }).catch(() => [])).map((each) => each.table);
}

/** Return the latest commit to a table of this name, if the account can see one. */
export const useLastCommit = (db: string, table: string) =>
  useLoad(
    async (signal) =>
      lacks("history")
        ? null
        : ((await loadCommits({ limit: 1, table: [db, table] }, signal).catch(() => null))?.commits[0] ?? null),
    [db, table],
    { refresh: revision.value },
  );

const drops = (commit: Commit) => /DROP (TABLE|DATABASE)/.test(commit.statements);
/** Return the last time at which a table existed under its name, given its last commit. */
export const lastMoment = (last: Commit) => last.us - Number(drops(last));

/** Return the table or database that a commit dropped, if it dropped just one. */
export function droppedBy({ statements, tables }: Commit): { database: string; table?: string } | undefined {
  if (statements === "DROP DATABASE") return { database: tables[0].database };
  return statements === "DROP TABLE" && tables.length === 1
    ? { database: tables[0].database, table: tables[0].table }
    : undefined;
}

export const BringBack = ({ database, table, quiet }: { database: string; table?: string; quiet?: boolean }) => (
  <Button icon={ArchiveRestore} kind={quiet ? "quiet" : "primary"} onClick={() => preview({ kind: "dropped", database, table })}>
    {table === undefined ? t("Bring back the database") : t("Bring back the table")}
  </Button>
);

/** What the Data screen shows for a table that does not exist now. */
export function MissingTable({ db, name }: { db: string; name: string }) {
  const last = useLastCommit(db, name).value;
  if (last === undefined) return <Progress />;
  const isDropped = !!last && drops(last);
  const values = { table: name, time: last ? shortTime(last.us) : "" };
  return (
    <Empty
      icon={Table2}
      text={isDropped ? t("The table {table} was dropped at {time}.", values) : t("There is no table {table} now.", values)}
    >
      {last && (
        <a class="button" href={href("data", { db, table: name, at: String(lastMoment(last)) })}>
          {t("See its last rows")}
        </a>
      )}
      {!lacks("history") && (isDropped || !last) && (
        <BringBack database={db} table={databases.value?.includes(db) ? name : undefined} />
      )}
    </Empty>
  );
}
