// The output of EXPLAIN as a tree: each SELECT, its tables in join order, and the shards that they are read from.
import { t, tn } from "../lib/i18n";
import { Badge } from "../ui/kit";
import type { Outcome } from "./tabs";

export const isPlan = ({ columns }: Outcome) => columns?.[0].name === "id" && columns[1]?.name === "select_type";

export function Plan({ outcome: { columns, rows } }: { outcome: Outcome }) {
  const steps = rows.map((row) => Object.fromEntries(columns!.map((column, index) => [column.name, row[index] ?? ""])));
  const access: Record<string, string> = {
    ALL: t("reads every row"),
    index: t("reads the whole index"),
    range: t("reads a range"),
    ref: t("looks up matching rows"),
    eq_ref: t("looks up one row"),
    const: t("looks up one row"),
  };
  const step = (each: (typeof steps)[0]) => (
    <li>
      <div class="step row">
        {each.table && <strong class="mono">{each.table}</strong>}
        {each.type && <Badge kind={each.type === "ALL" ? undefined : "good"}>{access[each.type] ?? each.type}</Badge>}
        {each.key && <code>{each.key}</code>}
        {each.rows && <span class="muted">{tn(Number(each.rows), "about {n} row", "about {n} rows")}</span>}
        {each.r_rows && <Badge kind="action">{tn(Number(each.r_rows), "measured: {n} row", "measured: {n} rows")}</Badge>}
        {each.Extra?.split("; ")
          .filter(Boolean)
          .map((note) => (/^Shards? /.test(note) ? <Badge kind="action">{note}</Badge> : <span class="muted">{note}</span>))}
      </div>
    </li>
  );
  const selects = [...new Set(steps.map((each) => each.id))].map((id) => steps.filter((each) => each.id === id));
  const branch = (select: typeof steps) => (
    <li>
      <span class="muted">
        SELECT {select[0].id} · {select[0].select_type}
      </span>
      <ul>{select.map(step)}</ul>
    </li>
  );
  // The last step of a distributed plan combines what the others fetched.
  const merge = selects.at(-1)?.[0].select_type === "MERGE" ? selects.pop() : undefined;
  return (
    <div class="plan" tabIndex={0} role="group" aria-label={t("Plan")}>
      <ul class="tree">
        {merge ? (
          <li>
            <div class="step row">
              <strong>{t("Combine")}</strong>
              <span class="muted">{merge.map((each) => [each.table, each.Extra].join(" ")).join("; ")}</span>
            </div>
            <ul>{selects.map(branch)}</ul>
          </li>
        ) : (
          selects.map(branch)
        )}
      </ul>
    </div>
  );
}
