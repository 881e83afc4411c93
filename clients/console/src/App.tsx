// The frame around the screens: the login, the rail and the top bar.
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
import { me } from "./lib/api";
import { loadDatabases } from "./lib/catalog";
import { useLoad } from "./lib/hooks";
import { t } from "./lib/i18n";
import { offline, schemaRevision, setLive } from "./lib/live";
import { href, route } from "./lib/route";
import { readServerSettings } from "./lib/session";
import { Home } from "./screens/Home";
import { isExpired, Login } from "./screens/Login";
import { TopBar } from "./TopBar";
import { Notice, Problem, Progress, Toasts } from "./ui/kit";
import { lazy } from "./ui/lazy";
import { Logo } from "./ui/Preferences";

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
  if (isExpired(settings.error)) return <Login expiredUser={me.value!.user!} />;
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
      {undoing.value && <UndoDialog key={undoing.value} target={undoing.value} />}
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
