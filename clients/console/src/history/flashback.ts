// The statements that take changes back or fork a database, and the result of their dry run.
import { byName, type Named, type Result } from "../lib/api";
import { parseRow } from "../lib/json";
import { name, qualified, text } from "../lib/sql";
import { exactTime, zone } from "../lib/time";
import { keyText } from "../ui/Diff";
import type { UndoTarget } from "./undo";

export interface Choices {
  onConflict: "" | "SKIP" | "OVERWRITE";
  /** The name of a fork, or of what is brought back; empty keeps the old name. */
  newName: string;
}

export function statementOf(target: UndoTarget, { onConflict, newName }: Choices): string {
  if (target.kind === "transaction")
    return `FLASHBACK TRANSACTION ${text(target.transaction)}${onConflict && ` ON CONFLICT ${onConflict}`}`;
  const timestamp = (us: number) => `TIMESTAMP '${exactTime(us)}${zone()}'`;
  if (target.kind === "fork")
    return `FORK DATABASE ${name(target.database)} TO ${name(newName)}${target.at ? ` AS OF ${timestamp(target.at)}` : ""}`;
  const { database, table } = target;
  const subject = table === undefined ? `DATABASE ${name(database)}` : `TABLE ${qualified(database, table)}`;
  if (target.kind === "restore") return `FLASHBACK ${subject} TO ${timestamp(target.at)}`;
  return `FLASHBACK ${subject}${newName && ` TO ${table === undefined ? name(newName) : qualified(database, newName)}`}`;
}

export type Preview = ReturnType<typeof readPreview>;

export function readPreview(result: Result) {
  const named = byName(result);
  const of = (kind: string) => named.filter((each) => each.kind === kind);
  const values = (json: string) => parseRow(json || null);
  const title = (each: Named) => `${each.table} · ${keyText(values(each.key))}`;
  const counts = (each: Named) => ({
    rows: Number(each.rows),
    inserts: Number(each.inserts),
    updates: Number(each.updates),
    deletes: Number(each.deletes),
  });
  const [total] = of("total");
  return {
    ...counts(total),
    /** Empty if the statement would be refused. */
    digest: total.digest,
    conflictCount: Number(total.conflicts),
    tables: of("table").map((each) => ({ name: `${each.database}.${each.table}`, ...counts(each) })),
    definitions: of("definition").map((each) => {
      const [current, restored] = [values(each.current), values(each.restored)];
      return {
        name: [each.database, each.table].filter(Boolean).join("."),
        type: (restored ?? current)?.get("type") ?? "",
        current: current?.get("sql"),
        restored: restored?.get("sql"),
      };
    }),
    conflicts: of("conflict").map((each) => ({ title: title(each), before: values(each.expected), after: values(each.current) })),
    changes: of("change")
      .sort((a, b) => Number(b.op === "DELETE") - Number(a.op === "DELETE"))
      .map((each) => ({ title: title(each), before: values(each.current), after: values(each.restored) })),
  };
}

/** Return the lines of a definition, and for each whether the other definition lacks it. */
export function markedLines(sql: string, other: string | null | undefined): [line: string, differs: boolean][] {
  const bare = (line: string) => line.replace(/,$/, "");
  const theirs = new Set(other?.split("\n").map(bare));
  return sql.split("\n").map((line) => [line, !!other && !theirs.has(bare(line))]);
}
