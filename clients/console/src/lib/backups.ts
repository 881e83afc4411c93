// The times that a backup can restore, and the command that restores one.
import type { Named } from "./api";
import { shellWord } from "./sql";
import { exactTime, parseUtc, zone } from "./time";

/** A period. One is `skipped` if no run covers it, as between the restore points of a cluster without history. */
export interface Span {
  since: number;
  until: number;
  state: "saved" | "damaged" | "skipped" | "unsaved";
}

/** Return the spans of the runs. A damaged run also spoils the following ones, up to the next intact full copy. */
export function spansOf(runs: Named[]): Span[] {
  const spans: Span[] = [];
  let intact = true;
  for (const run of runs) {
    const [since, until, previous] = [parseUtc(run.since), parseUtc(run.until), spans.at(-1)];
    const isApart = previous !== undefined && previous.until < since;
    if (isApart) spans.push({ since: previous.until, until: since, state: "skipped" });
    const restorable: boolean = (intact || (isApart && run.kind === "full")) && !run.problem;
    const state = restorable ? "saved" : "damaged";
    if (spans.at(-1)?.state === state) spans.at(-1)!.until = until;
    else spans.push({ since, until, state });
    intact = restorable || (run.kind === "full" && !run.problem);
  }
  return spans;
}

/** Return the command that restores a moment. A cluster's end needs no time, which a lone full copy would not cover. */
export function restoreCommand(directory: string, moment: number, spans: Span[], isCluster: boolean): string {
  const toTime = ` --to-time '${exactTime(moment)}${zone()}'`;
  if (!isCluster) return `faunadb restore ${shellWord(directory)} --data ./restored${toTime}`;
  const isEnd = moment === spans.filter((span) => span.state !== "unsaved").at(-1)?.until;
  return `faunadb cluster up --data ./restored --from-backup ${shellWord(directory)}${isEnd ? "" : toTime}`;
}
