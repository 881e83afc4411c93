// The form that describes a foreign key.
import { listColumns } from "../lib/catalog";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { name, qualified } from "../lib/sql";
import { bind, Checkbox, Field } from "../ui/kit";

export interface KeyDraft {
  columns: string[];
  parent: string;
  /** The parent's column for each of `columns`. */
  parentColumns: string[];
  onDelete: string;
}
export const blankKey: KeyDraft = { columns: [], parent: "", parentColumns: [], onDelete: "RESTRICT" };

/** Return the key's clause, or undefined while the form is incomplete. */
export function keyClause(db: string, { columns, parent, parentColumns, onDelete }: KeyDraft): string | undefined {
  if (!parent || !columns.length || columns.some((_, at) => !parentColumns[at])) return undefined;
  const [own, theirs] = [columns, parentColumns.slice(0, columns.length)].map((list) => list.map(name).join(", "));
  return `FOREIGN KEY (${own}) REFERENCES ${qualified(db, parent)} (${theirs}) ON DELETE ${onDelete}`;
}

/** Checkboxes for columns. `chosen` is in the order in which they were ticked. */
export const ColumnChoice = ({ all, chosen, set }: { all: string[]; chosen: string[]; set(chosen: string[]): void }) => (
  <div class="row">
    {all.map((each) => (
      <Checkbox
        checked={chosen.includes(each)}
        set={(on) => set(on ? [...chosen, each] : chosen.filter((other) => other !== each))}
      >
        {each}
      </Checkbox>
    ))}
  </div>
);

export function KeyFields({ db, all, draft, set }: { db: string; all: string[]; draft: KeyDraft; set(draft: KeyDraft): void }) {
  const tables = useLoad((signal) => listColumns(db, signal), [db]).value;
  const choose = (parent: string) =>
    set({ ...draft, parent, parentColumns: (tables?.get(parent) ?? []).filter((each) => each.isKey).map((each) => each.name) });
  const options = (names: string[]) => ["", ...names].map((each) => <option value={each}>{each}</option>);
  return (
    <fieldset class="stack" aria-label={t("Foreign key")}>
      <ColumnChoice all={all} chosen={draft.columns} set={(columns) => set({ ...draft, columns })} />
      <div class="fields">
        <Field label={t("References")}>
          <select {...bind(draft.parent, choose)}>{options([...(tables?.keys() ?? [])])}</select>
        </Field>
        {draft.columns.map((column, at) => (
          <Field label={`${column} →`}>
            <select
              {...bind(draft.parentColumns[at] ?? "", (chosen) =>
                set({ ...draft, parentColumns: Object.assign([...draft.parentColumns], { [at]: chosen }) }),
              )}
            >
              {options(tables?.get(draft.parent)?.map((each) => each.name) ?? [])}
            </select>
          </Field>
        ))}
        <Field label="ON DELETE">
          <select {...bind(draft.onDelete, (onDelete) => set({ ...draft, onDelete }))}>
            {["RESTRICT", "CASCADE", "SET NULL"].map((each) => (
              <option value={each}>{each}</option>
            ))}
          </select>
        </Field>
      </div>
    </fieldset>
  );
}
