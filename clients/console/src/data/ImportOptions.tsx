// The options of an import. Each shows its name in `faunadb import`, which the importer's messages use.
import { t } from "../lib/i18n";
import { shellWord } from "../lib/sql";
import { bind, Checkbox, Field } from "../ui/kit";

/** Values by the API's parameter name. An empty value leaves the choice to the importer. */
export type Chosen = Record<string, string>;

const flag = (name: string) => `--${name.replaceAll("_", "-")}`;
const SEPARATORS: Record<string, string> = { type: ";", skip_lines: "," };
const parts = (name: string, value: string) =>
  (SEPARATORS[name] ? value.split(SEPARATORS[name]).map((part) => part.trim()) : [value]).filter(Boolean);

export const parameters = (chosen: Chosen) =>
  Object.entries(chosen).flatMap(([name, value]) => parts(name, value).map((part) => [name, part]));

export function commandLine(chosen: Chosen): string {
  const words = Object.entries(chosen).flatMap(([name, value]) => {
    if (!value) return [];
    if (["add", "header", ...Object.keys(switches())].includes(name)) return flag(value === "true" ? name : `no_${name}`);
    return (name === "type" ? parts(name, value) : [value]).flatMap((part) => [flag(name), shellWord(part)]);
  });
  return words.map((word) => ` ${word}`).join("");
}

const switches = () => ({
  skip_bad: t("Leave out rows that do not fit, and list them"),
  round: t("Round values to fit the table"),
  sums: t("Keep a row of totals or units"),
  no_quotes: t("Read quotes as ordinary characters"),
  formulas: t("Keep apostrophes before formulas"),
});

export function ImportOptions({ chosen, set, open }: { chosen: Chosen; set(chosen: Chosen): void; open: boolean }) {
  const bound = (name: string) => bind(chosen[name] ?? "", (value) => set({ ...chosen, [name]: value }));
  const choice = (name: string, label: string, values: Record<string, string>) => (
    <Field label={`${label} (${flag(name)})`}>
      <select {...bound(name)}>
        {Object.entries({ "": t("Detect"), ...values }).map(([value, text]) => (
          <option value={value}>{text}</option>
        ))}
      </select>
    </Field>
  );
  const entry = (name: string, label: string, example = t("Detect")) => (
    <Field label={`${label} (${flag(name)})`}>
      <input placeholder={example} {...bound(name)} />
    </Field>
  );
  const rows = [
    [choice("header", t("First line"), { true: t("Column names"), false: t("Data") }), entry("header_line", t("Header line"))],
    [
      choice("dates", t("Dates"), { dmy: "31/12/2026", mdy: "12/31/2026", ymd: "26/12/31" }),
      choice("decimal", t("Decimal mark"), { ".": "1,234.5", ",": "1.234,5" }),
    ],
    [entry("primary_key", t("Primary key"), "id"), entry("type", t("Types"), "zip=text; born=date")],
    [choice("delimiter", t("Delimiter"), { ",": ",", ";": ";", "|": "|", "\t": "Tab" }), entry("encoding", t("Character set"))],
    [entry("sheet", t("Sheet")), entry("rows", t("JSON member"))],
    [entry("skip_lines", t("Lines to skip"), "2, 12"), entry("first_year", t("Two-digit years from"), "1970")],
    [choice("backslashes", t("Backslashes"), { plain: "plain", escape: "escape", keep: "keep" })],
  ];
  return (
    <details open={open || undefined}>
      <summary>{t("Options")}</summary>
      {rows.map((fields) => (
        <div class="fields">{fields}</div>
      ))}
      {Object.entries(switches()).map(([name, label]) => (
        <div>
          <Checkbox checked={!!chosen[name]} set={(on) => set({ ...chosen, [name]: on ? "true" : "" })}>
            {label} ({flag(name)})
          </Checkbox>
        </div>
      ))}
    </details>
  );
}
