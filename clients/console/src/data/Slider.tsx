// The time slider: a bar for each commit to the table, and one or two handles.
import { ChevronLeft, ChevronRight, ChevronsLeft, GitCompareArrows, History } from "lucide-preact";
import { useRef } from "preact/hooks";
import { type Commit, extendTimeline, type Timeline, TIMELINE_MAX } from "../history/commits";
import { errno } from "../lib/api";
import { lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t, tn } from "../lib/i18n";
import { changed, revision } from "../lib/live";
import { setParams } from "../lib/route";
import { shortTime } from "../lib/time";
import { Button, classes } from "../ui/kit";

const describe = (commit: Commit) => `${shortTime(commit.us)} · ${what(commit)}`;
const what = (commit: Commit) =>
  [commit.user, commit.ddl ? commit.statements : tn(commit.rows, "{n} row", "{n} rows")].filter(Boolean).join(" · ");

export function Slider({ db, name, at, to, isDiff }: { db: string; name: string; at?: number; to?: number; isDiff: boolean }) {
  const missing = lacks("history");
  const known = useRef<{ timeline?: Timeline; earlier?: boolean }>({}).current;
  const loaded = useLoad(
    async (signal) => {
      if (missing) return null;
      const timeline = await extendTimeline([db, name], known.timeline, !!known.earlier, signal);
      // Another client may have changed the definition.
      if (timeline.commits.some((commit) => commit.ddl && commit.us > (known.timeline?.until ?? Infinity))) changed(true);
      Object.assign(known, { timeline, earlier: false });
      return timeline;
    },
    [],
    { refresh: revision.value },
  );
  const earlier = loaded.value?.next !== undefined && loaded.value.commits.length < TIMELINE_MAX && (
    <Button
      icon={ChevronsLeft}
      kind="quiet"
      label={t("Earlier commits")}
      disabled={loaded.loading}
      onClick={() => ((known.earlier = true), loaded.reload())}
    />
  );
  const reason =
    missing ??
    (errno(loaded.error) === 1142
      ? t("The list of commits needs the right to read all rows and columns.")
      : loaded.error?.message);
  if (reason || !loaded.value?.commits.length) {
    return (
      <div class="slider off row muted">
        <History aria-hidden />
        <span>{reason ?? (loaded.value ? t("No recent commit changed this table.") : t("Loading…"))}</span>
        {earlier}
      </div>
    );
  }

  const { commits, keptFrom } = loaded.value;
  const last = commits.length - 1;
  const indexOf = (time?: number) =>
    time === undefined
      ? last
      : Math.max(
          0,
          commits.findLastIndex((commit) => commit.us <= time),
        );
  const [from, until] = [indexOf(at), indexOf(to)];
  const tallest = Math.log1p(Math.max(1, ...commits.map((commit) => commit.rows)));
  const time = (index: number) => (index >= last ? undefined : String(commits[Math.max(0, index)].us));
  // Entering or leaving the past is a step in the browser's history; moving within it is not.
  const move = (index: number) => {
    const chosen = time(isDiff ? Math.min(index, until - 1) : index);
    if (index <= last && !(index < 0 && at === undefined))
      setParams({ table: name, at: chosen }, at !== undefined && chosen !== undefined);
  };
  const moveEnd = (index: number) => setParams({ to: time(Math.max(index, from + 1)) ?? "now" }, true);
  const compare = () =>
    setParams(
      isDiff ? { to: undefined } : { table: name, at: at === undefined ? time(last - 1) : String(at), to: "now", row: undefined },
    );

  const handle = (label: string, index: number, set: (index: number) => void) => (
    <input
      type="range"
      min={0}
      max={last}
      value={index}
      aria-label={label}
      aria-valuetext={index === last ? t("Now") : describe(commits[index])}
      onInput={(event) => set(event.currentTarget.valueAsNumber)}
    />
  );
  return (
    <div class={classes("slider", at !== undefined && "past", isDiff && "two")}>
      <div class="row">
        <Button
          icon={ChevronLeft}
          kind="quiet"
          label={t("Previous commit")}
          disabled={from === 0}
          onClick={() => move(from - 1)}
        />
        <Button
          icon={ChevronRight}
          kind="quiet"
          label={t("Next commit")}
          disabled={at === undefined}
          onClick={() => move(Math.min(last, from + 1))}
        />
        <span class="slider-text">
          <strong>{at === undefined ? t("Now") : shortTime(at)}</strong>
          <span class="muted">
            {at === commits[from].us
              ? ` · ${what(commits[from])}`
              : (at ?? Infinity) > commits[0].us && ` · ${t("last commit {commit}", { commit: describe(commits[from]) })}`}
          </span>
        </span>
        <Button icon={GitCompareArrows} kind="quiet" aria-pressed={isDiff} disabled={!last} onClick={compare}>
          {t("Compare")}
        </Button>
      </div>
      <div class="row track-row">
        {earlier}
        {keptFrom !== undefined && (
          <span
            class="erased"
            role="img"
            aria-label={t("Retention has erased the history before {time}.", { time: shortTime(keptFrom) })}
            title={t("Retention has erased the history before {time}.", { time: shortTime(keptFrom) })}
          />
        )}
        <div class="track">
          <div class="bars" aria-hidden>
            {commits.map((commit, index) => (
              <i
                class={classes(
                  commit.ddl && "ddl",
                  isDiff ? index > from && index <= until && "within" : index > from && "later",
                )}
                style={{
                  left: `${last ? (index / last) * 100 : 100}%`,
                  width: commit.ddl ? undefined : `min(8px, ${70 / commits.length}%)`,
                  height: commit.ddl ? undefined : `${4 + (22 * Math.log1p(commit.rows)) / tallest}px`,
                }}
              />
            ))}
          </div>
          {last > 0 && handle(t("Time"), from, move)}
          {isDiff && handle(t("Compare with"), until, moveEnd)}
        </div>
      </div>
    </div>
  );
}
