// The top bar: the database, search, the clock, the last verification, the statement log and the account.
import { ChevronDown, CircleUser, Clock, Plus, ScrollText, Search, Shield, ShieldAlert, ShieldCheck } from "lucide-preact";
import { useState } from "preact/hooks";
import { me, request, statementLog } from "./lib/api";
import { database, databases, lacks, listTables } from "./lib/catalog";
import { useAction, useKey, useLoad } from "./lib/hooks";
import { t, tn } from "./lib/i18n";
import { go, href, params, route, setParams, timeParam } from "./lib/route";
import { name } from "./lib/sql";
import { store } from "./lib/storage";
import { ago, duration, nowUs, parseTime, shortTime, zoneName } from "./lib/time";
import { findings, verification } from "./lib/verification";
import { PasswordDialog } from "./screens/Login";
import { bind, Button, classes, Code, Dialog, Drawer, Field, Notice, Problem } from "./ui/kit";
import { Preferences } from "./ui/Preferences";
import { RunDialog } from "./ui/RunDialog";

type Closing = { close(): void };
type Screens = [id: string, title: string][];

function Palette({ screens, close }: Closing & { screens: Screens }) {
  const tables = useLoad((signal) => listTables(database.value, signal), []);
  const [typed, setTyped] = useState("");
  const [chosen, setChosen] = useState(0);
  const wanted = typed.trim().toLowerCase();
  const found = [
    ...(tables.value ?? []).map((each) => [each.name, t("Table"), href("data", { db: database.value, table: each.name })]),
    ...screens.map(([id, title]) => [title, t("Screen"), href(id)]),
    ...(databases.value ?? []).map((db) => [db, t("Database"), href("data", { db })]),
  ]
    .filter(([text]) => text.toLowerCase().includes(wanted))
    .sort((a, b) => a[0].toLowerCase().indexOf(wanted) - b[0].toLowerCase().indexOf(wanted))
    .slice(0, 12);
  const open = (url?: string) => url && (close(), go(url));
  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step && found.length) (event.preventDefault(), setChosen((chosen + step) % found.length));
  }
  return (
    <Dialog title={t("Search")} close={close} submit={() => open(found[chosen]?.[2])}>
      <input
        role="combobox"
        aria-expanded
        aria-controls="found"
        aria-activedescendant={found.length ? `found-${chosen}` : undefined}
        aria-label={t("Search")}
        placeholder={t("A table, a screen or a database")}
        onKeyDown={onKeyDown}
        {...bind(typed, (text) => (setTyped(text), setChosen(0)))}
      />
      <ul id="found" class="found" role="listbox" aria-label={t("Results")}>
        {found.map(([text, kind, url], index) => (
          <li id={`found-${index}`} role="option" aria-selected={index === chosen} class="row spread" onClick={() => open(url)}>
            {text} <span class="muted small">{kind}</span>
          </li>
        ))}
      </ul>
      {!found.length && <p class="muted">{t("Nothing matches.")}</p>}
    </Dialog>
  );
}

function ClockDialog({ at, close }: Closing & { at?: number }) {
  const [typed, setTyped] = useState(shortTime(at ?? nowUs()).replace(" ", "T"));
  const missing = lacks("history");
  const travel = (us: number) => {
    close();
    if (route.value.screen === "data") setParams({ at: String(us), to: undefined, tab: undefined });
    else go(href("data", { at: String(us) }));
  };
  const steps: [number, string][] = [
    [300, t("5 minutes ago")],
    [3600, t("An hour ago")],
    [86_400, t("A day ago")],
    [604_800, t("A week ago")],
  ];
  const actions = !missing && (
    <Button type="submit" kind="primary" disabled={!(parseTime(typed) > 0)}>
      {t("Show the data")}
    </Button>
  );
  return (
    <Dialog title={t("Go to a time")} close={close} submit={() => travel(parseTime(typed))} actions={actions}>
      {missing ? (
        <Notice>{missing}</Notice>
      ) : (
        <>
          <div class="row">
            {steps.map(([seconds, text]) => (
              <Button onClick={() => travel(nowUs() - seconds * 1e6)}>{text}</Button>
            ))}
          </div>
          <Field label={`${t("Time")} (${zoneName()})`}>
            <input type="datetime-local" step={1} {...bind(typed, setTyped)} />
          </Field>
        </>
      )}
    </Dialog>
  );
}

function Account({ close, changePassword }: Closing & { changePassword(): void }) {
  const action = useAction();
  const logOut = () => action.run(() => request("POST", "logout", {}).then(() => location.replace(location.pathname)));
  return (
    <Dialog
      title={me.value!.account!}
      close={close}
      actions={[
        <Button onClick={changePassword}>{t("Change password")}</Button>,
        <Button onClick={logOut}>{t("Log out")}</Button>,
      ]}
    >
      <Preferences />
      <p class="muted">{t("Times are shown in {zone}, the server's current offset.", { zone: zoneName() })}</p>
      <p class="muted small">
        FaunaDB {me.value!.version} ·{" "}
        <a href="licenses.txt" target="_blank">
          {t("Third-party licences")}
        </a>
      </p>
      <Problem error={action.error} />
    </Dialog>
  );
}

function NewDatabase({ close }: Closing) {
  const [db, setDb] = useState("");
  return (
    <RunDialog
      title={t("New database")}
      sql={db ? `CREATE DATABASE ${name(db)}` : undefined}
      verb={t("Create")}
      close={close}
      done={() => go(href("data", { db }))}
    >
      <Field label={t("Name")}>
        <input {...bind(db, setDb)} />
      </Field>
    </RunDialog>
  );
}

function StatementLog({ close }: Closing) {
  return (
    <Drawer title={t("Statements of this tab")} close={close}>
      {!statementLog.value.length && <p class="muted">{t("None.")}</p>}
      {statementLog.value.map((each) => (
        <div key={each}>
          <span class="muted small">
            {shortTime(each.at).slice(11)} · {duration(each.ms)}
          </span>
          <Code sql={each.sql} />
          {each.error && <span class="wrong-text">{each.error}</span>}
        </div>
      ))}
    </Drawer>
  );
}

function Verified() {
  const { at, running } = verification.value;
  const found = findings().length;
  const Icon = !at ? Shield : found ? ShieldAlert : ShieldCheck;
  const text = running
    ? t("Verifying…")
    : !at
      ? t("Not verified")
      : found
        ? tn(found, "{n} finding", "{n} findings")
        : t("Verified {when}", { when: ago(at) });
  return (
    <a class={classes("button quiet verified", at && (found ? "wrong-text" : "good-text"))} href={href("trust")} title={text}>
      <Icon aria-hidden />
      <span class="roomy">{text}</span>
    </a>
  );
}

export function TopBar({ screens }: { screens: Screens }) {
  const [open, setOpen] = useState<"search" | "clock" | "account" | "password" | "database" | "log">();
  const close = () => setOpen(undefined);
  const at = route.value.screen === "data" && !lacks("history") ? timeParam(params.value.at) : undefined;
  const db = database.value;
  const known = [...new Set([...(databases.value ?? []), ...(db === undefined ? [] : [db])])];
  useKey((event) => {
    if (event.key === "k" && (event.ctrlKey || event.metaKey)) (event.preventDefault(), setOpen("search"));
  });
  // The parameters of Data and History name things in the previous database.
  const kept = ["data", "history"].includes(route.value.screen) ? {} : params.value;
  const choose = (chosen: string) => (store("database", chosen), go(href(route.value.screen, { ...kept, db: chosen })));
  return (
    <header class={classes("top", at !== undefined && "past")}>
      <select aria-label={t("Database")} {...bind(db ?? "", choose)}>
        {db === undefined && (
          <option value="" disabled>
            {t("No database")}
          </option>
        )}
        {known.map((each) => (
          <option value={each}>{each}</option>
        ))}
      </select>
      <Button icon={Plus} kind="quiet" label={t("New database")} onClick={() => setOpen("database")} />
      <button class="button search" onClick={() => setOpen("search")}>
        <Search aria-hidden />
        <span class="roomy">{t("Search")}</span>
        <kbd aria-hidden>Ctrl K</kbd>
      </button>
      <span class="grow" />
      <Button icon={Clock} kind="quiet" title={t("Go to a time")} onClick={() => setOpen("clock")}>
        <span class="roomy">{at === undefined ? t("Now") : `${shortTime(at)} ${zoneName()}`}</span>
        <ChevronDown aria-hidden class="roomy" />
      </Button>
      {at !== undefined && <Button onClick={() => setParams({ at: undefined, to: undefined })}>{t("Back to now")}</Button>}
      {!lacks("history") && <Verified />}
      <Button
        icon={ScrollText}
        kind="quiet"
        label={t("Statements of this tab")}
        onClick={() => setOpen(open === "log" ? undefined : "log")}
      />
      <Button icon={CircleUser} kind="quiet" title={t("Account, language and theme")} onClick={() => setOpen("account")}>
        <span class="roomy">{me.value!.user}</span>
      </Button>
      {open === "search" && <Palette screens={screens} close={close} />}
      {open === "clock" && <ClockDialog at={at} close={close} />}
      {open === "account" && <Account close={close} changePassword={() => setOpen("password")} />}
      {open === "password" && <PasswordDialog close={close} />}
      {open === "database" && <NewDatabase close={close} />}
      {open === "log" && <StatementLog close={close} />}
    </header>
  );
}
