// Row changes, shown as the values that differ.
import type { ComponentChildren } from "preact";
import { t } from "../lib/i18n";
import { Problem } from "./kit";
import { Value } from "./Value";

export type Values = Map<string, string | null | undefined>;
export interface RowChange {
  title: ComponentChildren;
  before: Values | null;
  after: Values | null;
  binary?: Set<string>;
  /** Columns that differ beyond the part that was read. */
  differing?: Set<string>;
  actions?: ComponentChildren;
  /** Why the server has refused the change. */
  problem?: Error;
}

const CONTEXT = 30;

/** Drop most of a long common start, so that the difference is visible. */
function focus(before: string | null | undefined, after: string | null | undefined, binary?: boolean) {
  if (!before || !after || binary) return [before, after];
  let common = 0;
  while (common < before.length && before[common] === after[common]) common++;
  return common < 3 * CONTEXT ? [before, after] : [before, after].map((each) => `…${each.slice(common - CONTEXT)}`);
}

export function ChangedValues({ before, after, binary, differing }: Omit<RowChange, "title">) {
  const names = [...new Set([...(after?.keys() ?? []), ...(before?.keys() ?? [])])];
  const shown = names.filter((name) => !before || !after || before.get(name) !== after.get(name) || differing?.has(name));
  if (!shown.length) return <p class="muted">{t("No visible value differs.")}</p>;
  return (
    <dl class={before && after ? "values" : "values flowing"}>
      {shown.map((name) => {
        const isBinary = binary?.has(name);
        const [old, now] = focus(before?.get(name), after?.get(name), isBinary);
        return (
          <div>
            <dt>{name}</dt>
            <dd>
              {before?.has(name) && (
                <del>
                  <Value value={old} binary={isBinary} />
                </del>
              )}
              {before && after && " → "}
              {after?.has(name) && (
                <ins>
                  <Value value={now} binary={isBinary} />
                </ins>
              )}
              {before && after && old === now && <span class="muted"> {t("The difference is not in the part shown.")}</span>}
            </dd>
          </div>
        );
      })}
    </dl>
  );
}

export function Diff({ changes }: { changes: RowChange[] }) {
  return (
    <ul class="diff">
      {changes.map((change) => {
        const [kind, mark, text] = !change.before
          ? ["added", "+", t("Added")]
          : !change.after
            ? ["removed", "−", t("Removed")]
            : ["changed", "~", t("Changed")];
        return (
          <li class={change.problem && "refused"}>
            <div class="row spread">
              <span class="diff-title">
                <span class={`mark ${kind}`} role="img" aria-label={text} title={text}>
                  {mark}
                </span>
                <span class="mono">{change.title}</span>
              </span>
              <span class="row small">{change.actions}</span>
            </div>
            <ChangedValues {...change} />
            <Problem error={change.problem} />
          </li>
        );
      })}
    </ul>
  );
}

export const keyText = (key: Values | null) =>
  [...(key ?? [])].map(([name, value]) => `${name} = ${value?.slice(0, 60) ?? "NULL"}`).join(", ");
