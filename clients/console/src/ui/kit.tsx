// The controls that all screens share.
import { signal } from "@preact/signals";
import { Check, CircleAlert, Copy, Info, type LucideIcon, SquareTerminal, TriangleAlert, X } from "lucide-preact";
import type { ComponentChildren, ComponentProps, Ref } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { errno } from "../lib/api";
import type { Action, Loaded } from "../lib/hooks";
import { t } from "../lib/i18n";
import { href } from "../lib/route";
import { ago, exactTime, zoneName } from "../lib/time";

type Parent = { children?: ComponentChildren };
type ButtonProps = ComponentProps<"button"> & { icon?: LucideIcon; kind?: "primary" | "danger" | "quiet"; label?: string };

export const classes = (...names: unknown[]) => names.filter(Boolean).join(" ");

/** A button. `label` names a button that shows only its icon. */
export function Button({ icon: Icon, kind, label, children, ...rest }: ButtonProps) {
  return (
    <button type="button" class={classes("button", kind, !children && "icon-only")} aria-label={label} title={label} {...rest}>
      {Icon && <Icon aria-hidden />}
      {children}
    </button>
  );
}

type NoticeProps = Parent & { kind?: "info" | "wrong" | "good" | "warning"; box?: Ref<HTMLDivElement> };

export function Notice({ kind = "info", box, children }: NoticeProps) {
  const Icon = { info: Info, wrong: CircleAlert, good: Check, warning: TriangleAlert }[kind];
  return (
    <div ref={box} class={`notice ${kind}`} role={kind === "wrong" ? "alert" : "status"}>
      <Icon aria-hidden />
      <div>{children}</div>
    </div>
  );
}

const DENIED = [1044, 1142, 1143, 1227, 1370];

/** An error. A missing privilege or feature is information, not a failure. */
export function Problem({ error }: { error?: Error }) {
  const ref = useRef<HTMLDivElement>(null);
  // A dialog's button is always in view, but the place of its error may not be.
  useLayoutEffect(() => void (ref.current?.closest("dialog") && ref.current.scrollIntoView({ block: "nearest" })), [error]);
  if (!error) return null;
  const number = errno(error);
  return (
    <Notice box={ref} kind={number === 1235 || DENIED.includes(number ?? 0) ? "warning" : "wrong"}>
      {number ? <strong>{t("Error {number}:", { number: String(number) })} </strong> : null}
      {error.message}
    </Notice>
  );
}

export function Progress({ children }: Parent) {
  const [seconds, setSeconds] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setSeconds((each) => each + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return (
    <div class="progress" role="status">
      <span class="spinner" />
      {children ?? t("Loading…")}
      {seconds > 1 && <span aria-hidden>{seconds} s</span>}
    </div>
  );
}

/** The progress, the error or the value of a load. */
export function Await<T>({ from, children }: { from: Loaded<T>; children: (value: T) => ComponentChildren }) {
  if (from.error) return <Problem error={from.error} />;
  return from.value === undefined ? <Progress /> : <>{children(from.value)}</>;
}

export function Empty({ icon: Icon, text, children }: Parent & { icon: LucideIcon; text: string }) {
  return (
    <div class="empty">
      <Icon aria-hidden />
      <p>{text}</p>
      {children && <div class="row">{children}</div>}
    </div>
  );
}

export function Page({ title, actions, children }: Parent & { title: string; actions?: ComponentChildren }) {
  return (
    <div class="page" tabIndex={0} role="region" aria-label={title}>
      <div class="page-body">
        <div class="row spread">
          <h1>{title}</h1>
          <div class="row">{actions}</div>
        </div>
        {children}
      </div>
    </div>
  );
}

export function Card({ title, actions, children }: Parent & { title: string; actions?: ComponentChildren }) {
  return (
    <section class="card">
      <div class="row spread">
        <h2>{title}</h2>
        <div class="row">{actions}</div>
      </div>
      {children}
    </section>
  );
}

export function Tabs({
  label,
  current,
  tabs,
}: {
  label: string;
  current: string;
  tabs: [id: string, text: string, url: string][];
}) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(([id, text, url]) => (
        <a href={url} aria-current={id === current ? "page" : undefined}>
          {text}
        </a>
      ))}
    </nav>
  );
}

export function Field({ label, children }: Parent & { label: string }) {
  return (
    <label class="field">
      <span>{label}</span>
      {children}
    </label>
  );
}

/** The properties that bind a text control to a state. */
export const bind = (value: string, set: (value: string) => void) => ({
  value,
  onInput: (event: Event) => set((event.currentTarget as HTMLInputElement).value),
});

export function Checkbox({ checked, set, children }: Parent & { checked: boolean; set: (checked: boolean) => void }) {
  return (
    <label class="check">
      <input type="checkbox" checked={checked} onChange={(event) => set(event.currentTarget.checked)} />
      {children}
    </label>
  );
}

/** A plain table. A heading that starts with ">" belongs to a column of numbers, and an empty last one to buttons. `keys` keep the focus with a row that moves. */
export function Listing({
  label,
  head,
  rows,
  keys,
  empty,
}: {
  label: string;
  head: string[];
  rows: ComponentChildren[][];
  keys?: string[];
  empty?: string;
}) {
  if (!rows.length) return <p class="muted">{empty ?? t("None.")}</p>;
  const align = (index: number) => (head[index].startsWith(">") ? "number" : undefined);
  return (
    <div class={classes("listing", !head.at(-1) && "with-buttons")} tabIndex={0} role="group" aria-label={label}>
      <table>
        <thead>
          <tr>{head.map((each, index) => (each ? <th class={align(index)}>{each.replace(/^>/, "")}</th> : <td />))}</tr>
        </thead>
        <tbody>
          {rows.map((row, at) => (
            <tr key={keys?.[at]}>
              {row.map((cell, index) => (
                <td class={align(index)}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface DialogProps extends Parent {
  title: string;
  close(): void;
  submit?(): void;
  /** The write that `submit` starts. While it runs, leaving the dialog cancels it, and the dialog stays to show the outcome. */
  action?: Action;
  /** The text of a button that leaves the dialog. */
  leave?: string;
  actions?: ComponentChildren;
  wide?: boolean;
}

/** A modal dialog. The browser traps the focus, and gives it back when the dialog closes. */
export function Dialog({ title, close, submit, action, leave, actions, wide, children }: DialogProps) {
  const dismiss = action?.busy ? action.cancel : close;
  const wasBusy = useRef(false);
  useLayoutEffect(() => {
    if (wasBusy.current && action?.cancelled) close();
    wasBusy.current = !!action?.busy;
  }, [action?.busy]);
  const ref = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = ref.current!;
    dialog.showModal();
    dialog.querySelector<HTMLElement>(".dialog-body :is(input, textarea, select, [data-focus]):not(:disabled)")?.focus();
    return () => dialog.close();
  }, []);
  return (
    <dialog
      ref={ref}
      class={classes(wide && "wide")}
      aria-labelledby={id}
      onCancel={(event) => event.target === ref.current && (event.preventDefault(), dismiss())}
      // The browser closes a dialog at the second Esc, whatever the page wants.
      onClose={() => ref.current?.isConnected && ref.current.showModal()}
      onKeyDown={(event) => event.stopPropagation()}
    >
      <form onSubmit={(event) => (event.preventDefault(), submit?.())}>
        <div class="row spread dialog-head">
          <h2 id={id}>{title}</h2>
          <Button icon={X} kind="quiet" label={t("Close")} onClick={dismiss} />
        </div>
        <div class="dialog-body stack" tabIndex={0}>
          {children}
        </div>
        {actions && (
          <div class="row dialog-actions">
            {action?.busy && action.cancelled && (
              <span class="muted" role="status">
                {t("Cancelling…")}
              </span>
            )}
            {(leave || action?.busy) && <Button onClick={dismiss}>{action?.busy ? t("Cancel") : leave}</Button>}
            {actions}
          </div>
        )}
      </form>
    </dialog>
  );
}

export function Drawer({ title, close, children }: Parent & { title: string; close(): void }) {
  const ref = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    ref.current!.focus();
    return () => opener?.focus();
  }, []);
  return (
    <aside class="drawer" ref={ref} tabIndex={-1} aria-label={title} onKeyDown={(event) => event.key === "Escape" && close()}>
      <div class="row spread dialog-head">
        <h2 class="clamped">{title}</h2>
        <Button icon={X} kind="quiet" label={t("Close")} onClick={close} />
      </div>
      <div class="drawer-body stack" tabIndex={0}>
        {children}
      </div>
    </aside>
  );
}

interface Toast {
  text: string;
  action?: { label: string; run(): void };
}
const shown = signal<Toast | null>(null);
let toastTimer: number | undefined;

export function toast(text: string, action?: Toast["action"], lasting = !!action) {
  shown.value = { text, action };
  clearTimeout(toastTimer);
  toastTimer = window.setTimeout(() => (shown.value = null), lasting ? 30_000 : 4000);
}

export function Toasts() {
  const current = shown.value;
  const dismiss = () => (shown.value = null);
  return (
    <div class="toasts" role="status">
      {current && (
        <div class="toast row">
          <span>{current.text}</span>
          {current.action && <Button onClick={() => (dismiss(), current.action!.run())}>{current.action.label}</Button>}
          <Button icon={X} kind="quiet" label={t("Dismiss")} onClick={dismiss} />
        </div>
      )}
    </div>
  );
}

export function copy(text: string) {
  navigator.clipboard.writeText(text).then(
    () => toast(t("Copied.")),
    () => toast(t("The browser did not allow copying.")),
  );
}

const SQL_TOKEN = /('(?:[^']|'')*'|`(?:[^`]|``)*`|\b[A-Z][A-Z_]+\b)/;
const CODE_SHOWN_MAX = 20_000;

/** A statement or command, with buttons to copy it and to open SQL in the editor. */
export function Code({ sql, text = sql!, line }: { sql?: string; text?: string; line?: boolean }) {
  const visible = text.length > CODE_SHOWN_MAX ? `${text.slice(0, CODE_SHOWN_MAX)}…` : text;
  const kind = (token: string) => (token[0] === "'" ? "string" : token[0] === "`" ? undefined : "keyword");
  return (
    <div class={classes("code", line && "line")}>
      <pre tabIndex={0}>
        {sql
          ? visible.split(SQL_TOKEN).map((part, index) => (index % 2 ? <span class={kind(part)}>{part}</span> : part))
          : visible}
      </pre>
      <Button icon={Copy} kind="quiet" label={t("Copy")} onClick={() => copy(text)} />
      {sql && sql === visible && (
        <a
          class="button quiet icon-only"
          href={href("sql", { q: sql })}
          aria-label={t("Open in the SQL editor")}
          title={t("Open in the SQL editor")}
        >
          <SquareTerminal aria-hidden />
        </a>
      )}
    </div>
  );
}

export const When = ({ us }: { us: number }) => <time title={`${exactTime(us)} ${zoneName()}`}>{ago(us)}</time>;
export const Badge = ({ kind, children }: Parent & { kind?: "good" | "wrong" | "past" | "action" }) => (
  <span class={classes("badge", kind)}>{children}</span>
);
