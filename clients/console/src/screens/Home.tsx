// The Home screen: health, a few metrics, the latest commits and how to connect.
import { CircleCheck, TriangleAlert } from "lucide-preact";
import { SampleButton } from "../data/Import";
import { loadCommits, summary } from "../history/commits";
import { errno, me } from "../lib/api";
import { database, lacks, listTables } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { health, healthText, loadTopology, offline, revision, topology } from "../lib/live";
import { href, hrefWith, params } from "../lib/route";
import { shellWord } from "../lib/sql";
import { findings } from "../lib/verification";
import { Charts } from "../ui/Chart";
import { Await, Card, classes, Code, Notice, Page, Tabs, When } from "../ui/kit";

function Health() {
  const loaded = useLoad(async () => lacks("topology") ?? loadTopology(), [], { refresh: offline.value });
  const found = topology.value;
  const down = found?.nodes.filter((node) => node.state !== "up").map((node) => node.name) ?? [];
  let problem: [text: string, screen: string, button: string] | undefined;
  const trouble = [health.value, found?.kind === "cluster" ? found.health : null].find((each) => each && each.status !== "ok");
  if (offline.value) problem = [t("The server is not answering."), "cluster", t("Open Cluster")];
  else if (trouble) problem = [healthText(trouble), "cluster", t("Open Cluster")];
  else if (down.length) problem = [t("Not responding: {nodes}.", { nodes: down.join(", ") }), "cluster", t("Open Cluster")];
  else if (findings().length) problem = [t("The stored data does not match what was committed."), "trust", t("See the findings")];
  else if (loaded.error && errno(loaded.error) !== 1227) problem = [loaded.error.message, "cluster", t("Open Cluster")];
  const nodes = found?.nodes.filter((node) => node.kind === "data").length;
  const well = nodes
    ? t("The cluster is healthy: all {n} data nodes are up.", { n: nodes })
    : found
      ? tn(found.shards.length, "The database is healthy, on {n} shard.", "The database is healthy, on {n} shards.")
      : t("The server is answering.");
  const isKnown = health.value && !loaded.loading;
  return (
    <div class={classes("health row", problem ? "wrong" : isKnown && "good")} role="status">
      {problem ? <TriangleAlert aria-hidden /> : isKnown && <CircleCheck aria-hidden />}
      <span class="grow">{problem?.[0] ?? (isKnown ? well : t("Loading…"))}</span>
      {problem && !offline.value && (
        <a class="button" href={href(problem[1])}>
          {problem[2]}
        </a>
      )}
    </div>
  );
}

function Latest() {
  const loaded = useLoad((signal) => loadCommits({ limit: 7 }, signal), [], { refresh: revision.value });
  return (
    <Await from={loaded}>
      {({ commits }) => (
        <ul class="lines">
          {!commits.length && <li class="muted">{t("No recent commit changed a table that this account can read in full.")}</li>}
          {commits.map((commit) => (
            <li key={commit.id}>
              <a href={href("history", { open: commit.id })}>{summary(commit)}</a>
              <span class="muted">{commit.user}</span>
              <span class="muted">
                <When us={commit.us} />
              </span>
            </li>
          ))}
        </ul>
      )}
    </Await>
  );
}

function snippets(): Record<string, string> {
  const { mysql, data, user } = me.value!;
  const db = database.value ?? "shop";
  const json = JSON.stringify;
  const { host, port } = mysql ?? { host: "127.0.0.1", port: 3306 };
  const address = ["0.0.0.0", "::", ""].includes(host) ? location.hostname : host;
  const uri = `mysql://${encodeURIComponent(user!)}:PASSWORD@${address.replace(/^([^[].*:.*|::.*)$/, "[$1]")}:${port}/${encodeURIComponent(db)}`;
  return {
    Shell: data
      ? `faunadb sql --data ${shellWord(data)} -D ${shellWord(db)}`
      : `faunadb sql --uri ${shellWord(uri)}\n\nmysql -h ${address} -P ${port} -u ${shellWord(user!)} -p ${shellWord(db)}`,
    Python: `from fauna import database\n\ndb = database.connect(${data ? `path=${json(data)}, database=${json(db)}` : `uri=${json(uri)}`})\nprint(db.query("SELECT NOW()").scalar())`,
    Node: `${data ? `// faunadb serve --data ${shellWord(data)}\n` : ""}import mysql from "mysql2/promise";\n\nconst db = await mysql.createConnection(${json(uri)});\nconst [rows] = await db.query("SELECT NOW()");`,
    Django: `${data ? `# faunadb serve --data ${shellWord(data)}\n` : ""}DATABASES = {"default": {\n    "ENGINE": "fauna.dialects.django",\n    "NAME": ${json(db)}, "HOST": ${json(address)}, "PORT": ${port},\n    "USER": ${json(user)}, "PASSWORD": "PASSWORD",\n}}`,
  };
}

export function Home() {
  const all = snippets();
  const client = Object.keys(all).find((each) => each === params.value.client) ?? "Shell";
  const missing = lacks("history");
  const tables = useLoad((signal) => listTables(database.value, signal), [database.value]);
  return (
    <Page title={t("Home")}>
      <Health />
      {tables.value?.length === 0 && (
        <div class="card">
          <div class="row">
            <span class="grow">{t("No tables yet. Import a CSV, or load the sample shop.")}</span>
            <a class="button" href={href("data")}>
              {t("Import")}
            </a>
            <SampleButton />
          </div>
        </div>
      )}
      <Charts names={["statements", "p99_ms", "connections", "disk_bytes"]} seconds={600} />
      <div class="columns">
        <Card title={t("Latest commits")} actions={!missing && <a href={href("history")}>{t("All history")}</a>}>
          {missing ? <Notice>{missing}</Notice> : <Latest />}
        </Card>
        <Card title={t("Connect")}>
          <Tabs
            label={t("Clients")}
            current={client}
            tabs={Object.keys(all).map((each) => [each, each, hrefWith({ client: each })])}
          />
          <Code text={all[client]} />
        </Card>
      </div>
    </Page>
  );
}
