// Translation. The English text is the key, and a test checks that the Chinese catalogue has every key in use.
import { signal } from "@preact/signals";
import { stored, store } from "./storage";

export type Language = "en" | "zh";
type Values = Record<string, string | number | bigint>;

export const language = signal<Language>("en");
const catalogue = signal<Record<string, string>>({});

export const preferredLanguage = () => stored<Language>("language", navigator.language.startsWith("zh") ? "zh" : "en");

export async function setLanguage(chosen: Language, remember = true) {
  catalogue.value = chosen === "zh" ? (await import("./zh")).default : {};
  language.value = chosen;
  document.documentElement.lang = chosen === "zh" ? "zh-CN" : "en";
  if (remember) store("language", chosen);
}

export const count = (value: number | bigint) => value.toLocaleString("en-US");

/** Translate `text` and fill in its {placeholders}. Numbers get thousands separators. */
export function t(text: string, values: Values = {}): string {
  const translated = Object.hasOwn(catalogue.value, text) ? catalogue.value[text] : text;
  return translated.replace(/\{(\w+)\}/g, (whole, name) => {
    const value = values[name] ?? whole;
    return typeof value === "string" ? value : count(value);
  });
}

/** Translate the singular or the plural for `n`. Chinese has one form, which is keyed by the plural. */
export function tn(n: number, one: string, many: string, values: Values = {}): string {
  return t(n === 1 && language.value === "en" ? one : many, { n, ...values });
}

/** Give a reason from the server a capital and a full stop. */
export const sentence = (reason: string) => reason.charAt(0).toUpperCase() + reason.slice(1).replace(/\.?$/, ".");
