// Charts of the server's metrics, which share one cursor.
import { useState } from "preact/hooks";
import { errno } from "../lib/api";
import { size } from "../lib/bytes";
import { lacks } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { count, t } from "../lib/i18n";
import { loadSamples, offline, type Sample, samples } from "../lib/live";
import { duration, shortTime } from "../lib/time";
import { classes, Notice, Problem } from "./kit";

type Metric = Exclude<keyof Sample, "time">;
const rate = (value: number) => (value < 10 ? value.toFixed(1) : count(Math.round(value)));
const metrics = (): Record<string, [string, (value: number) => string]> => ({
  statements: [t("Statements per second"), rate],
  p99_ms: [t("Latency, p99"), duration],
  connections: [t("Connections"), count],
  disk_bytes: [t("Disk"), size],
  errors: [t("Errors per second"), rate],
  memory_bytes: [t("Memory"), size],
});

export function Charts({ names, seconds, tall }: { names: Metric[]; seconds: number; tall?: boolean }) {
  const missing = lacks("metrics");
  const loaded = useLoad(async () => missing ?? loadSamples(), []);
  const [cursor, setCursor] = useState<number | null>(null);
  if (missing) return <Notice>{missing}</Notice>;
  if (errno(loaded.error) === 1227) return <p class="muted">{t("The charts need the PROCESS privilege.")}</p>;
  if (loaded.error) return <Problem error={loaded.error} />;

  const end = samples.value.at(-1)?.time ?? 0;
  const shown = samples.value.filter((each) => each.time >= end - seconds);
  const start = shown[0]?.time ?? 0;
  const x = (time: number) => (end > start ? ((time - start) / (end - start)) * 100 : 100);
  const pointed = cursor === null ? undefined : shown.find((each) => x(each.time) >= cursor);
  const clock = (time: number) => shortTime(Math.round(time) * 1e6).slice(11);

  function chart(name: Metric) {
    const [title, format] = metrics()[name];
    const points = shown.filter((each) => each[name] !== null);
    const peak = Math.max(0, ...points.map((each) => each[name]!));
    const line = points
      .map((each) => `${x(each.time).toFixed(2)},${(98 - (each[name]! / (peak || 1)) * 88).toFixed(2)}`)
      .join(" ");
    const value = (pointed ?? (offline.value ? undefined : points.at(-1)))?.[name];
    const track = (event: PointerEvent) => {
      const box = (event.currentTarget as Element).getBoundingClientRect();
      setCursor(((event.clientX - box.left) / box.width) * 100);
    };
    return (
      <div class="card chart">
        <span class="muted">{title}</span>
        <strong>{value == null ? "–" : format(value)}</strong>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          aria-hidden
          onPointerMove={track}
          onPointerLeave={() => setCursor(null)}
        >
          {points.length > 1 && <polygon points={`${x(points[0].time)},100 ${line} ${x(points.at(-1)!.time)},100`} />}
          <polyline points={line} />
          {pointed && <line x1={x(pointed.time)} x2={x(pointed.time)} y1="0" y2="100" />}
        </svg>
        <span class="row spread muted small">
          <span>
            {pointed ? clock(pointed.time) : shown.length ? t("since {time}", { time: clock(start) }) : t("Collecting…")}
          </span>
          <span>
            {points.length
              ? t("peak {value}", { value: format(peak) })
              : shown.length
                ? name === "disk_bytes"
                  ? t("this process stores no data")
                  : t("no data")
                : ""}
          </span>
        </span>
      </div>
    );
  }
  return <div class={classes("charts", tall && "tall")}>{names.map(chart)}</div>;
}
