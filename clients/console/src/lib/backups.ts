// The periods that a backup can restore, and the command that restores one.
import type { Named } from "./api";
import { shellWord } from "./sql";
import { exactTime, parseUtc, zone } from "./time";

export interface Period {
  since: number;
  until: number;
}

export const periodOf = (row: Named): Period => ({ since: parseUtc(row.since), until: parseUtc(row.until) });

/** Return the command that restores a moment. A cluster's end needs no time, which a lone full copy would not cover. */
export function restoreCommand(directory: string, moment: number, periods: Period[], isCluster: boolean): string {
  const toTime = ` --to-time '${exactTime(moment)}${zone()}'`;
  if (!isCluster) return `faunadb restore ${shellWord(directory)} --data ./restored${toTime}`;
  const isEnd = moment === periods.at(-1)?.until;
  return `faunadb cluster up --data ./restored --from-backup ${shellWord(directory)}${isEnd ? "" : toTime}`;
}
