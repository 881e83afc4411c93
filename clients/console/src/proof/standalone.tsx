// The entry point of verify.html, which works from a disk and cannot reach any server.
import { render } from "preact";
import { preferredLanguage, setLanguage, t } from "../lib/i18n";
import { Logo, Preferences } from "../ui/Preferences";
import { Checker } from "./Checker";

const Verifier = () => (
  <main class="stack">
    <h1 class="row">
      <Logo /> {t("FaunaDB proof checker")}
    </h1>
    <p class="muted">{t("Paste or open a proof and its checkpoint. This file works offline and sends nothing anywhere.")}</p>
    <Checker />
    <Preferences />
  </main>
);

void setLanguage(preferredLanguage(), false).then(() => render(<Verifier />, document.getElementById("app")!));
