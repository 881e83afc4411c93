// The Cluster screen: the nodes and their roles, or the shards and slots of a single process.
import { CircleOff, Crown, Database, MoveDown, MoveLeft, Server } from "lucide-preact";
import { records } from "../lib/api";
import { size } from "../lib/bytes";
import { lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { count, language, t, tn } from "../lib/i18n";
import { type ClusterNode, health, healthText, loadTopology, offline, type Topology, topology } from "../lib/live";
import { duration, shortTime } from "../lib/time";
import { Await, Badge, Card, classes, Code, Listing, Notice, Page } from "../ui/kit";

const SLOTS = 16_384;
const SHARDS = "SELECT * FROM fauna.shards";

/** Return whether the states of the nodes are those of now. */
const isCurrent = () => !!health.value && topology.value!.current;

function NodeBox({ node, source }: { node: ClusterNode; source?: string | null }) {
  const isUp = isCurrent() && node.state === "up";
  const isPrimary = isUp && node.role === "primary";
  const Icon = !isUp ? CircleOff : isPrimary ? Crown : node.kind === "data" ? Database : Server;
  const role = isPrimary ? t("primary") : node.role === "replica" ? t("replica") : t("up");
  return (
    <div class={classes("node", node.kind, !isUp && "down", isPrimary && "primary")} role="group" aria-label={node.name}>
      <div class="row spread">
        <strong class="row">
          <Icon aria-hidden />
          {node.name}
        </strong>
        <Badge kind={isCurrent() && !isUp ? "wrong" : isPrimary ? "good" : undefined}>
          {!isCurrent() ? t("unknown") : isUp ? role : node.state === "down" ? t("down") : t("not responding")}
        </Badge>
      </div>
      <code class="muted">{node.host && `${node.host}:${node.port}`}</code>
      {node.kind === "data" && (
        <span class="row small nowrap">
          {isUp && node.role === "replica" && source && (
            <>
              <MoveLeft aria-hidden /> {source} ·{" "}
              {t("lag {lag}", { lag: node.lag_ms === null ? "–" : node.lag_ms ? duration(node.lag_ms) : "0 ms" })}
            </>
          )}
          {isPrimary && t("accepts writes")}
        </span>
      )}
      {node.problem && (
        <span class="small clamped" title={node.problem}>
          {node.problem}
        </span>
      )}
    </div>
  );
}

/** Return an event in the user's language. The server's message, which also gives the reason, is in English. */
function eventText({ kind, node, message }: Topology["events"][0]): string {
  const texts: Record<string, string> = {
    promotion: t("{node} became the primary.", { node }),
    resignation: t("{node} gave up being the primary.", { node }),
    switchover: t("{node} took part in a switchover.", { node }),
    fencing: t("{node} was fenced, so it accepts no writes.", { node }),
    reattach: t("{node} replicates from the primary again.", { node }),
    clone: t("{node} copied the data from another node.", { node }),
  };
  return language.value === "en" ? message : (texts[kind] ?? message);
}

function Nodes({ found }: { found: Topology }) {
  const of = (kind: string) => found.nodes.filter((node) => node.kind === kind);
  return (
    <>
      {!health.value ? (
        <Notice kind={offline.value ? "warning" : "info"}>
          {offline.value ? t("The cluster's state is unknown.") : t("Loading…")}
        </Notice>
      ) : found.health.status !== "ok" ? (
        <Notice kind="wrong">{healthText(found.health)}</Notice>
      ) : found.shards.every((shard) => shard.writable) ? (
        <Notice kind="good">{t("The cluster accepts writes.")}</Notice>
      ) : (
        <Notice kind="wrong">{t("Writes are paused on at least one shard.")}</Notice>
      )}
      <Card title={t("Query nodes")}>
        <div class="nodes">
          {of("query").map((node) => (
            <NodeBox key={node.name} node={node} />
          ))}
        </div>
      </Card>
      <MoveDown class="flow" aria-hidden />
      {found.shards.map((shard) => (
        <Card
          key={shard.shard}
          title={t("Shard {n}", { n: shard.shard })}
          actions={
            <>
              {shard.epoch !== null && <span class="muted">{t("epoch {n}", { n: shard.epoch })}</span>}
              {isCurrent() ? (
                <Badge kind={shard.writable ? "good" : "wrong"}>{shard.writable ? t("writable") : t("writes paused")}</Badge>
              ) : (
                <Badge>{t("unknown")}</Badge>
              )}
            </>
          }
        >
          <div class="nodes">
            {of("data")
              .filter((node) => (node.shard ?? 0) === shard.shard)
              .map((node) => (
                <NodeBox key={node.name} node={node} source={shard.primary} />
              ))}
          </div>
        </Card>
      ))}
      {of("coordinator").length > 0 && (
        <Card title={t("Coordinator")}>
          <div class="nodes">
            {of("coordinator").map((node) => (
              <NodeBox key={node.name} node={node} />
            ))}
          </div>
        </Card>
      )}
      <Card title={t("Events")}>
        <Listing
          label={t("Events")}
          head={[t("Time"), t("Node"), t("Event")]}
          rows={[...found.events]
            .sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
            .map((event) => [
              <span class="nowrap">{shortTime(Date.parse(event.time) * 1000)}</span>,
              event.node,
              event.paused_ms === null ? (
                <span title={event.message}>{eventText(event)}</span>
              ) : (
                <strong>{t("Writes paused for {time}.", { time: duration(event.paused_ms) })}</strong>
              ),
            ])}
        />
      </Card>
    </>
  );
}

function Shards() {
  const loaded = useLoad((signal) => records(SHARDS, { signal, logged: null }), [], { everyMs: 10_000 });
  const resharding = useLoad((signal) => records("CALL fauna.shards_status()", { signal, logged: null }), [], { everyMs: 3000 })
    .value?.[0];
  return (
    <Await from={loaded}>
      {(shards) => (
        <>
          <Notice>
            {tn(
              shards.length,
              "This database is one process with {n} shard, so it has no nodes or replicas to show.",
              "This database is one process with {n} shards, so it has no nodes or replicas to show.",
            )}
          </Notice>
          {resharding?.state === "running" && (
            <Notice>
              {t("Resharding: {moved} of {total} slots moved.", {
                moved: Number(resharding.slots_moved),
                total: Number(resharding.slots_total),
              })}
            </Notice>
          )}
          {resharding?.problem && <Notice kind="wrong">{resharding.problem}</Notice>}
          <Card title={t("Shards and slots")}>
            <Listing
              label={t("Shards and slots")}
              head={[t("Shard"), t("Slots"), `>${t("Rows")}`, `>${t("Size")}`, `>${t("Commits per second")}`]}
              rows={shards.map((shard) => [
                shard.shard,
                <>
                  <div class="span">
                    {[...shard.slot_ranges.matchAll(/(\d+)-(\d+)/g)].map(([, first, last]) => (
                      <i
                        style={{
                          left: `${(100 * Number(first)) / SLOTS}%`,
                          width: `${(100 * (Number(last) - Number(first) + 1)) / SLOTS}%`,
                        }}
                      />
                    ))}
                  </div>
                  <code class="muted clamped">{shard.slot_ranges}</code>
                </>,
                count(Number(shard.rows)),
                size(Number(shard.bytes)),
                Number(shard.commits_per_s).toFixed(1),
              ])}
            />
            <Code sql={SHARDS} />
          </Card>
          <Card title={t("Growing")}>
            <p>{t("Add shards while the server runs:")}</p>
            <Code sql="CALL fauna.shards_add(1)" />
            <p>{t("Or start a cluster, which survives the loss of a server:")}</p>
            <Code text="faunadb cluster up" />
          </Card>
        </>
      )}
    </Await>
  );
}

export default function Cluster() {
  const missing = lacks("topology");
  const loaded = useLoad(async () => missing ?? loadTopology(), [], { refresh: offline.value });
  const found = topology.value;
  if (missing)
    return (
      <Page title={t("Cluster")}>
        <Notice>{missing}</Notice>
      </Page>
    );
  return (
    <Page title={t("Cluster")}>
      {!found ? <Await from={loaded}>{() => null}</Await> : found.kind === "cluster" ? <Nodes found={found} /> : <Shards />}
    </Page>
  );
}
