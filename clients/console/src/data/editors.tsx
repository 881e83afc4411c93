// The controls that edit one value, and the form for a new row. An editor that the user has not changed stages nothing.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Cell } from "../lib/api";
import { download, fromHex, toHex } from "../lib/bytes";
import { t } from "../lib/i18n";
import { zoneName } from "../lib/time";
import { bind, Button, Checkbox, copy, Dialog, Field, Notice, toast } from "../ui/kit";
import type { Table } from "./table";
import { type Column, isInstant, keepLineEndings, members, tidy, unstorable } from "./values";

export const typeLabel = (column: Column) =>
  isInstant(column) ? `${column.type} ${column.inServerZone ? t("session time zone") : zoneName()}` : column.type;
const choices = (column: Column) => (column.type.startsWith("enum") ? members(column.type) : undefined);

/** Whether a one-line input shows the value without changing it. */
export const fitsInline = (column: Column, value: Cell | undefined) =>
  column.kind !== "bytes" && !column.hashed && !choices(column) && !/[\r\n\0]/.test(value ?? "") && (value?.length ?? 0) < 120;

/** Return a paste handler that passes on text with inner line breaks, which a one-line input would replace with spaces. */
export const keepingLines = (take: (value: string) => void) => (event: ClipboardEvent) => {
  const [input, pasted] = [event.currentTarget as HTMLInputElement, event.clipboardData?.getData("text") ?? ""];
  if (!pasted.slice(0, -1).includes("\n")) return;
  event.preventDefault();
  take(input.value.slice(0, input.selectionStart!) + pasted + input.value.slice(input.selectionEnd!));
};

interface InlineProps {
  column: Column;
  value: Cell | undefined;
  typed?: string;
  /** `value` is undefined if nothing is to be staged. `move` is the step to the next cell. */
  finish(value: string | undefined, move?: [number, number]): void;
}

export function InlineEditor({ column, value, typed, finish }: InlineProps) {
  const ref = useRef<HTMLInputElement>(null);
  const state = useRef({ touched: typed !== undefined, finished: false }).current;
  useLayoutEffect(() => {
    const input = ref.current!;
    input.value = typed ?? value ?? "";
    input.focus({ preventScroll: true });
    if (typed === undefined) input.select();
    // The grid removes a row that scrolls out of view, and its editor with it.
    return () => void end(input, true);
  }, []);

  function end(input: HTMLInputElement, accept: boolean, move?: [number, number]) {
    if (state.finished) return;
    const entered = accept && state.touched ? tidy(column, input.value) : undefined;
    const wrong = entered === undefined ? undefined : unstorable(column, entered);
    if (wrong && move) return (input.setCustomValidity(wrong), input.reportValidity());
    if (wrong) toast(`${column.name}: ${wrong}`);
    state.finished = true;
    finish(wrong ? undefined : entered, move);
  }

  function onKeyDown(event: KeyboardEvent) {
    if (event.key === "s" && (event.ctrlKey || event.metaKey)) {
      // The commit must include this cell, so a refused value stops it.
      event.preventDefault();
      end(ref.current!, true, [0, 0]);
      if (!state.finished) event.stopPropagation();
    }
    if (event.isComposing || !["Enter", "Tab", "Escape"].includes(event.key)) return;
    event.preventDefault();
    event.stopPropagation();
    end(ref.current!, event.key !== "Escape", event.key === "Tab" ? [0, event.shiftKey ? -1 : 1] : [0, 0]);
  }
  const onPaste = column.kind === "text" ? keepingLines((lines) => ((state.finished = true), finish(lines))) : undefined;
  const onInput = () => ((state.touched = true), ref.current!.setCustomValidity(""));
  return (
    <input
      ref={ref}
      aria-label={column.name}
      placeholder={value === null ? "NULL" : ""}
      spellcheck={false}
      onInput={onInput}
      onPaste={onPaste}
      onKeyDown={onKeyDown}
      onBlur={(event) => end(event.currentTarget, true)}
    />
  );
}

interface DialogProps {
  column: Pick<Column, "name" | "type" | "kind"> & Partial<Column>;
  value: Cell | undefined;
  /** Absent if the value is read-only. */
  save?(value: Cell): void;
  /** Why the value is read-only. */
  reason?: string;
  close(): void;
}

export function ValueDialog({ column: given, value, save, reason, close }: DialogProps) {
  const column = given as Column;
  const original = column.hashed && save ? "" : (value ?? "");
  const [typed, setTyped] = useState<string>();
  const [isNull, setNull] = useState(value === null);
  const set = (text: string) => (setTyped(text), setNull(false));
  const entered = isNull ? null : tidy(column, typed ?? original);
  const touched = typed !== undefined || isNull !== (value === null);
  const wrong = touched ? unstorable(column, entered) : undefined;
  const submit = () => {
    if (wrong) return;
    if (touched) save?.(entered);
    close();
  };
  const load = async (event: Event) => {
    const file = (event.currentTarget as HTMLInputElement).files?.[0];
    if (file) set(toHex(new Uint8Array(await file.arrayBuffer())));
  };
  const options = save && choices(column);
  const actions = (
    <>
      {value != null && <Button onClick={() => copy(value)}>{t("Copy")}</Button>}
      {value != null && column.kind === "bytes" && (
        <Button onClick={() => download(column.name, [fromHex(value)])}>{t("Download")}</Button>
      )}
      {save && (
        <Button type="submit" kind="primary" disabled={!!wrong}>
          {t("Stage")}
        </Button>
      )}
    </>
  );
  return (
    <Dialog
      title={column.name}
      close={close}
      submit={submit}
      actions={actions}
      wide={column.kind === "bytes" || original.length > 60}
    >
      <Field label={typeLabel(column)}>
        {options ? (
          <select {...bind(isNull ? "-1" : String(options.indexOf(typed ?? original)), (index) => set(options[Number(index)]))}>
            {options.map((each, index) => (
              <option value={index}>{each || "''"}</option>
            ))}
          </select>
        ) : column.hashed && save ? (
          <input type="password" autocomplete="new-password" placeholder={t("A new password")} {...bind(typed ?? "", set)} />
        ) : (
          <textarea
            class="mono"
            rows={column.kind === "text" || column.kind === "bytes" ? 10 : 1}
            spellcheck={false}
            readOnly={!save}
            placeholder={isNull ? "NULL" : ""}
            {...bind(isNull ? "" : (typed ?? original).replace(/\r\n?/g, "\n"), (edited) =>
              set(keepLineEndings(typed ?? original, edited)),
            )}
            onKeyDown={(event) => event.key === "Enter" && (event.ctrlKey || event.metaKey) && submit()}
          />
        )}
      </Field>
      {save && column.kind === "bytes" && (
        <Field label={t("Or take the bytes from a file")}>
          <input type="file" onChange={load} />
        </Field>
      )}
      {save && column.nullable && (
        <Checkbox checked={isNull} set={setNull}>
          NULL
        </Checkbox>
      )}
      {column.encrypted && (
        <Notice>{t("This column is encrypted. Without the DECRYPT privilege you see a mask instead of its value.")}</Notice>
      )}
      {reason && <Notice>{reason}</Notice>}
      {wrong && <Notice kind="wrong">{wrong}</Notice>}
    </Dialog>
  );
}

export function NewRowDialog({ table, save, close }: { table: Table; save(values: Map<string, Cell>): void; close(): void }) {
  const [typed, setTyped] = useState(new Map<string, string | undefined>());
  const columns = table.columns.filter((column) => !column.generated);
  const given = columns
    .filter((column) => typed.get(column.name) !== undefined)
    .map((column) => [column, tidy(column, typed.get(column.name)!)] as const);
  const problems = new Map(given.map(([column, value]) => [column, unstorable(column, value)]));
  const actions = (
    <Button type="submit" kind="primary" disabled={[...problems.values()].some(Boolean)}>
      {t("Stage")}
    </Button>
  );
  const submit = () => (save(new Map(given.map(([column, value]) => [column.name, value]))), close());
  return (
    <Dialog title={t("Add row")} close={close} submit={submit} actions={actions}>
      <p class="muted">{t("An empty field gets the column's default.")}</p>
      {columns.map((column) => {
        const choose = (value?: string) => setTyped(new Map(typed).set(column.name, value));
        const set = (value: string) => choose(value || undefined);
        const control = bind(typed.get(column.name) ?? "", set);
        const fallback = /auto_increment/i.test(column.extra)
          ? "AUTO_INCREMENT"
          : (column.default ?? (column.nullable ? "NULL" : t("required")));
        const options = choices(column);
        return (
          <Field label={`${column.name} · ${options ? "enum" : typeLabel(column)}`}>
            {options ? (
              <select {...bind(String(options.indexOf(typed.get(column.name)!)), (index) => choose(options[Number(index)]))}>
                <option value={-1}>({fallback})</option>
                {options.map((each, index) => (
                  <option value={index}>{each || "''"}</option>
                ))}
              </select>
            ) : column.hashed ? (
              <input type="password" autocomplete="new-password" placeholder={fallback} {...control} />
            ) : /text|json/.test(column.type) || control.value.includes("\n") ? (
              <textarea class="mono" rows={2} placeholder={fallback} {...control} />
            ) : (
              <input class="mono" autocomplete="off" placeholder={fallback} onPaste={keepingLines(set)} {...control} />
            )}
            {problems.get(column) && <span class="wrong-text">{problems.get(column)}</span>}
          </Field>
        );
      })}
    </Dialog>
  );
}
