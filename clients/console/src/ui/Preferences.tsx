// The language and the theme.
import { effect, signal } from "@preact/signals";
import { type Language, language, setLanguage, t } from "../lib/i18n";
import { store, stored } from "../lib/storage";
import { bind, Field } from "./kit";

const theme = signal<string>(stored("theme", "system"));
const darkSystem = matchMedia("(prefers-color-scheme: dark)");
const applyTheme = () =>
  void (document.documentElement.dataset.theme = theme.value !== "system" ? theme.value : darkSystem.matches ? "dark" : "light");
effect(applyTheme);
darkSystem.addEventListener("change", applyTheme);

export function Preferences() {
  return (
    <div class="fields">
      <Field label={t("Language")}>
        <select {...bind(language.value, (chosen) => setLanguage(chosen as Language))}>
          <option value="en">English</option>
          <option value="zh">中文</option>
        </select>
      </Field>
      <Field label={t("Theme")}>
        <select {...bind(theme.value, (chosen) => store("theme", (theme.value = chosen)))}>
          <option value="system">{t("As the system")}</option>
          <option value="light">{t("Light")}</option>
          <option value="dark">{t("Dark")}</option>
        </select>
      </Field>
    </div>
  );
}

export const Logo = () => (
  <svg class="logo" viewBox="0 0 24 24" aria-hidden>
    <rect width="24" height="24" rx="6" fill="#17703F" />
    <path d="M8 18V9a3 3 0 0 1 3-3h6M8 12.5h6" fill="none" stroke="#fff" stroke-width="2.4" stroke-linecap="round" />
  </svg>
);
