// The tab's one event stream, and the state that it keeps current.
import { signal } from "@preact/signals";
import { ApiError, me, refreshLogin, request, send } from "./api";
import { language, sentence, t } from "./i18n";

export interface Sample {
  time: number;
  statements: number;
  errors: number;
  p50_ms: number | null;
  p99_ms: number | null;
  connections: number;
  commits: number | null;
  disk_bytes: number | null;
  memory_bytes: number | null;
}
export interface ClusterNode {
  name: string;
  kind: "data" | "query" | "coordinator";
  role: "primary" | "replica" | null;
  shard: number | null;
  state: "up" | "down" | "silent";
  lag_ms: number | null;
  host: string;
  port: number;
  problem: string;
}
export interface Health {
  status: "ok" | "degraded" | "unavailable";
  reason: string;
}
/** Return a sentence on a bad state. The server's reason is in English, so other languages get the state before it. */
export function healthText({ status, reason }: Health): string {
  const state = status === "degraded" ? t("The database works, but a part of it has failed.") : t("The database is unavailable.");
  return language.value === "en" ? sentence(reason) : `${state} (${reason})`;
}

export interface Topology {
  kind: "embedded" | "cluster";
  health: Health;
  /** False if the shards and nodes are only the last known ones. */
  current: boolean;
  shards: { shard: number; primary: string | null; epoch: number | null; writable: boolean }[];
  nodes: ClusterNode[];
  events: { time: string; node: string; kind: string; epoch: number; message: string; paused_ms: number | null }[];
}

const SAMPLES_MAX = 1800;
/** The server reports its health every two seconds. */
const SILENT_MS = 6000;
export const samples = signal<Sample[]>([]);
export const topology = signal<Topology | null>(null);
/** The server's latest report; null if there is no recent one, and then no status may be shown as current. */
export const health = signal<Health | null>(null);
export const offline = signal(false);
/** Increases when data may have changed: screens reload what they show. */
export const revision = signal(0);
/** Increases when this tab may have changed a definition. */
export const schemaRevision = signal(0);

export function changed(schema = false) {
  revision.value++;
  if (schema) schemaRevision.value++;
}

let source: EventSource | undefined;
let stream: Promise<string> | undefined;
const openId = signal<string | undefined>(undefined);
let silence: number | undefined;
let holders = 0;
let wanted = false;
let throttle: number | undefined;

/** Return the id of the event stream, opening it if necessary. The server ends the sessions of a stream that closes. */
function connect(): Promise<string> {
  return (stream ??= new Promise((resolve, reject) => {
    const opened = (source = new EventSource("api/events"));
    const on = <T>(name: string, handle: (data: T) => void) =>
      opened.addEventListener(name, (event) => handle(JSON.parse(event.data)));
    expectReport();
    on<{ stream: string }>("hello", (hello) => resolve((openId.value = hello.stream)));
    on<Health>("health", (report) => {
      expectReport();
      if (me.peek()?.deployment === "remote" && report.status === "unavailable") return lose();
      if (offline.peek()) changed(true);
      if (JSON.stringify(report) !== JSON.stringify(health.peek())) health.value = report;
      offline.value = false;
    });
    on<Sample>("metrics", (sample) => addSamples([sample]));
    on<Topology>("topology", (found) => (topology.value = found));
    on("commit", () => {
      throttle ??= window.setTimeout(() => ((throttle = undefined), changed()), 500);
    });
    const retry = () => {
      disconnect();
      reject(new ApiError(0, t("The server cannot be reached. Check that it is running.")));
      void refreshLogin().then(() => setTimeout(follow, 2000));
    };
    on("end", retry);
    opened.onerror = () => {
      lose();
      retry();
    };
  }));
}

function lose() {
  [health.value, offline.value] = [null, true];
}

function expectReport() {
  clearTimeout(silence);
  silence = window.setTimeout(lose, SILENT_MS);
}

function disconnect() {
  source?.close();
  clearTimeout(silence);
  source = stream = openId.value = undefined;
  health.value = null;
}

// A browser allows six connections to a host, so a hidden tab gives up its stream unless a session depends on it.
function follow() {
  if (wanted && (!document.hidden || holders > 0)) connect().catch(() => {});
  else disconnect();
}

document.addEventListener("visibilitychange", () => {
  if (!document.hidden && !source) changed();
  follow();
});

export function setLive(on: boolean) {
  wanted = on;
  follow();
}

/** Keep the stream open until the returned function is called. */
export function holdStream(): () => void {
  holders++;
  return () => (holders--, follow());
}

export const streamId = connect;
export const isOpen = (id: string) => id === openId.value;

function addSamples(added: Sample[]) {
  const byTime = new Map([...samples.peek(), ...added].map((each) => [each.time, each]));
  samples.value = [...byTime.values()].sort((a, b) => a.time - b.time).slice(-SAMPLES_MAX);
}

/** Fetch a document that needs the PROCESS privilege. SQL is asked first, because a browser logs every refused request as an error. */
async function monitored<T>(path: string): Promise<T> {
  const { error } = await send("SELECT 1 FROM information_schema.INNODB_TRX LIMIT 1", { logged: null });
  if (error?.errno === 1227) throw new ApiError(error.errno, error.message);
  return request<T>("GET", path);
}

export const loadSamples = async () => addSamples((await monitored<{ samples: Sample[] }>("metrics")).samples);
export const loadTopology = async () => (topology.value = await monitored<Topology>("topology"));
