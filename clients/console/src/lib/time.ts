// Commit times, as whole microseconds since 1970. They fit a double until the year 2255. Cells are never converted.
import { signal } from "@preact/signals";
import { t } from "./i18n";

/**
 * The server's current offset from UTC in minutes. The console shows every instant at this fixed offset and uses it as the
 * time zone of its sessions: NOW() then agrees with other clients, and no hour is ambiguous.
 */
export const offsetMinutes = signal(0);

const two = (value: number) => String(value).padStart(2, "0");

export function zone(): string {
  const minutes = Math.abs(offsetMinutes.value);
  return `${offsetMinutes.value < 0 ? "-" : "+"}${two(Math.floor(minutes / 60))}:${two(minutes % 60)}`;
}

export const zoneName = () => (offsetMinutes.value ? `UTC${zone()}` : "UTC");

/** Parse 'YYYY-MM-DD HH:MM[:SS[.ffffff]]' at an offset. Returns NaN for any other text. */
export function parseTime(text: string, offset = offsetMinutes.value): number {
  const parts = /^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)(:\d\d)?(?:\.(\d{1,6}))?$/.exec(text);
  if (!parts) return NaN;
  const ms = Date.parse(`${parts[1]}T${parts[2]}${parts[3] ?? ":00"}Z`) - offset * 60_000;
  return ms * 1000 + Number((parts[4] ?? "").padEnd(6, "0"));
}

export const parseUtc = (text: string) => parseTime(text, 0);

export function exactTime(us: number, offset = offsetMinutes.value): string {
  const seconds = Math.floor(us / 1e6);
  const whole = new Date((seconds + offset * 60) * 1000).toISOString().slice(0, 19).replace("T", " ");
  return `${whole}.${String(us - seconds * 1e6).padStart(6, "0")}`;
}

export const exactUtc = (us: number) => exactTime(us, 0);
export const shortTime = (us: number) => exactTime(us).slice(0, 19);
export const nowUs = () => Date.now() * 1000;

export function duration(ms: number): string {
  if (ms < 1) return `${ms.toFixed(2)} ms`;
  if (ms < 1000) return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
  if (ms < 120e3) return `${(ms / 1e3).toFixed(1)} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172_800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86_400e3)} d`;
}

export function ago(us: number): string {
  const seconds = Math.floor((nowUs() - us) / 1e6);
  if (seconds < 60) return t("just now");
  if (seconds < 3600) return t("{n} min ago", { n: Math.floor(seconds / 60) });
  return seconds < 86_400 ? t("{n} h ago", { n: Math.floor(seconds / 3600) }) : shortTime(us).slice(0, 16);
}
