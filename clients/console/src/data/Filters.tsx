// The filter chips above the grid.
import { ListFilter, X } from "lucide-preact";
import { useState } from "preact/hooks";
import { t } from "../lib/i18n";
import { setParams } from "../lib/route";
import { bind, Button, Dialog, Field, Notice } from "../ui/kit";
import { Value } from "../ui/Value";
import { keepingLines } from "./editors";
import { type Filter, OPERATORS, type Table, unsuitable } from "./table";
import { members, tidy } from "./values";

const operatorText = (operator: string) =>
  ({ contains: t("contains"), "starts with": t("starts with"), "is NULL": t("is NULL"), "is not NULL": t("is not NULL") })[
    operator
  ] ?? operator;
const takesValue = (operator: string) => !operator.endsWith("NULL");

function FilterDialog({
  table,
  initial,
  save,
  close,
}: {
  table: Table;
  initial: Filter;
  save(filter: Filter): void;
  close(): void;
}) {
  const [[name, operator, typed], set] = useState(initial);
  const column = table.columns.find((each) => each.name === name) ?? table.columns[0];
  const value = takesValue(operator) ? tidy(column, typed) : "";
  const wrong = unsuitable(column, operator, value);
  const setValue = (entered: string) => set([name, operator, entered]);
  const control = { class: "mono", disabled: !takesValue(operator), ...bind(typed, setValue) };
  const actions = (
    <Button type="submit" kind="primary" disabled={!!wrong}>
      {t("Apply")}
    </Button>
  );
  return (
    <Dialog title={t("Filter")} close={close} submit={() => (close(), save([column.name, operator, value]))} actions={actions}>
      <div class="fields">
        <Field label={t("Column")}>
          <select {...bind(column.name, (chosen) => set([chosen, operator, typed]))}>
            {table.columns
              .filter((each) => !each.hashed)
              .map((each) => (
                <option value={each.name}>{each.name}</option>
              ))}
          </select>
        </Field>
        <Field label={t("Condition")}>
          <select {...bind(operator, (chosen) => set([name, chosen as Filter[1], typed]))}>
            {OPERATORS.map((each) => (
              <option value={each}>{operatorText(each)}</option>
            ))}
          </select>
        </Field>
        <Field label={t("Value")}>
          {/[\r\n]/.test(typed) ? (
            <textarea {...control} />
          ) : (
            <input list="members" onPaste={keepingLines(setValue)} {...control} />
          )}
        </Field>
      </div>
      <datalist id="members">
        {members(column.type).map((each) => (
          <option value={each} />
        ))}
      </datalist>
      {typed && wrong && <Notice kind="wrong">{wrong}</Notice>}
    </Dialog>
  );
}

/** `suggested` is the filter that the dialog starts with: the selected cell's column and value. */
export function Filters({ table, filters, suggested }: { table: Table; filters: Filter[]; suggested: Filter }) {
  const [editing, setEditing] = useState<number>();
  const replace = (index: number, ...by: Filter[]) => {
    const all = filters.toSpliced(index, 1, ...by);
    setParams({ table: table.name, where: all.length ? JSON.stringify(all) : undefined });
  };
  return (
    <>
      <Button icon={ListFilter} onClick={() => setEditing(filters.length)}>
        {t("Filter")}
      </Button>
      {filters.map(([column, operator, value], index) => (
        <span class="filter">
          <button onClick={() => setEditing(index)}>
            {column} <span class="muted">{operatorText(operator)}</span>{" "}
            {takesValue(operator) && (value ? <Value value={value} /> : "''")}
          </button>
          <Button icon={X} kind="quiet" label={t("Remove the filter on {column}", { column })} onClick={() => replace(index)} />
        </span>
      ))}
      {editing !== undefined && (
        <FilterDialog
          table={table}
          initial={filters[editing] ?? suggested}
          save={(filter) => replace(editing, filter)}
          close={() => setEditing(undefined)}
        />
      )}
    </>
  );
}
