// The frame around the screens: the login, the rail and the top bar.
import { signal } from "@preact/signals";
import {
  Activity,
  Archive,
  History,
  House,
  KeyRound,
  type LucideIcon,
  Network,
  ShieldCheck,
  SquareTerminal,
  Table2,
} from "lucide-preact";
import type { ComponentType } from "preact";
import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import { proving, undoing } from "./history/undo";
import { type Me, me, request } from "./lib/api";
import { loadDatabases } from "./lib/catalog";
import { useAction, useLoad } from "./lib/hooks";
import { t } from "./lib/i18n";
import { offline, schemaRevision, setLive } from "./lib/live";
import { href, route } from "./lib/route";
import { readServerSettings } from "./lib/session";
import { Home } from "./screens/Home";
import { TopBar } from "./TopBar";
import { bind, Button, Field, Notice, Problem, Progress, Toasts } from "./ui/kit";
import { lazy } from "./ui/lazy";
import { Logo, Preferences } from "./ui/Preferences";

export const loginProblem = signal<Error | undefined>(undefined);

const SCREENS: [id: string, title: () => string, icon: LucideIcon, view: ComponentType][] = [
  ["home", () => t("Home"), House, Home],
  ["data", () => t("Data"), Table2, lazy(() => import("./data/DataScreen"))],
  ["history", () => t("History"), History, lazy(() => import("./history/HistoryScreen"))],
  ["sql", () => "SQL", SquareTerminal, lazy(() => import("./sql/SqlScreen"))],
  ["trust", () => t("Trust"), ShieldCheck, lazy(() => import("./screens/Trust"))],
  ["activity", () => t("Activity"), Activity, lazy(() => import("./screens/Activity"))],
  ["cluster", () => t("Cluster"), Network, lazy(() => import("./screens/Cluster"))],
  ["backups", () => t("Backups"), Archive, lazy(() => import("./screens/Backups"))],
  ["access", () => t("Access"), KeyRound, lazy(() => import("./screens/Access"))],
];
const UndoDialog = lazy(() => import("./history/UndoDialog"));
const ProofDialog = lazy(() => import("./proof/ProofDialog"));

function Login() {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const action = useAction();
  const submit = (event: Event) => {
    event.preventDefault();
    loginProblem.value = undefined;
    void action.run(async () => (me.value = await request<Me>("POST", "login", { user, password })));
  };
  return (
    <main class="login">
      <form class="card" onSubmit={submit}>
        <h1 class="row">
          <Logo /> FaunaDB
        </h1>
        <p class="muted">{t("See what happened, take it back, prove it.")}</p>
        <Field label={t("User")}>
          <input required autofocus autocomplete="username" autocapitalize="off" {...bind(user, setUser)} />
        </Field>
        <Field label={t("Password")}>
          <input type="password" autocomplete="current-password" {...bind(password, setPassword)} />
        </Field>
        <Problem error={action.error ?? loginProblem.value} />
        <Button type="submit" kind="primary" disabled={action.busy}>
          {t("Log in")}
        </Button>
        {me.value?.logins.includes("token") && (
          <p class="muted small">
            {t("Or press Enter in the terminal where the console runs, and open the link that it prints.")}
          </p>
        )}
      </form>
      <Preferences />
    </main>
  );
}

/** One screen. A fault in it leaves the frame usable. */
function Screen({ view: View }: { view: ComponentType }) {
  const [fault] = useErrorBoundary((error) => console.error(error));
  return fault ? <Problem error={fault} /> : <View />;
}

function Console() {
  const settings = useLoad(readServerSettings, []);
  const listed = useLoad(loadDatabases, [], { refresh: schemaRevision.value });
  const [id, title, , view] = SCREENS.find(([each]) => each === route.value.screen) ?? SCREENS[0];
  const [started] = useState({ done: false });
  started.done ||= !settings.loading && !listed.loading;
  useEffect(() => (setLive(true), () => setLive(false)), []);
  useEffect(() => void (document.title = [route.value.params.table, title(), "FaunaDB"].filter(Boolean).join(" · ")));
  useEffect(() => void (settings.error && settings.reload()), [schemaRevision.value]);
  return (
    <div class="frame">
      <button class="skip button" onClick={() => document.querySelector("main")!.focus()}>
        {t("Skip to the content")}
      </button>
      <nav class="rail" aria-label={t("Screens")}>
        <span class="brand">
          <Logo />
          <span>FaunaDB</span>
        </span>
        {SCREENS.map(([each, name, Icon]) => (
          <a href={href(each)} aria-current={each === id ? "page" : undefined} title={name()}>
            <Icon aria-hidden />
            <span>{name()}</span>
          </a>
        ))}
      </nav>
      <TopBar screens={SCREENS.map(([each, name]) => [each, name()])} />
      <main tabIndex={-1}>
        {offline.value && <Notice kind="wrong">{t("The connection to the server is lost. Trying again…")}</Notice>}
        {settings.error && id !== "cluster" && id !== "sql" ? (
          <Problem error={settings.error} />
        ) : started.done ? (
          <Screen key={id} view={view} />
        ) : (
          <Progress />
        )}
      </main>
      {undoing.value && <UndoDialog target={undoing.value} />}
      {proving.value && <ProofDialog find={proving.value.find} />}
      <Toasts />
    </div>
  );
}

let account: string | undefined;

export function App() {
  const current = me.value?.account;
  if (!current) return <Login />;
  // Staged edits and results survive an expired login, but another account must not see them.
  if ((account ??= current) !== current) return (location.reload(), null);
  return <Console key={me.value!.csrf} />;
}
