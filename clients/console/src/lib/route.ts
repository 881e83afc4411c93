// The route, kept in the URL's fragment as #/screen?name=value so that the console works under any path prefix.
import { computed, signal } from "@preact/signals";

export type Params = Record<string, string | undefined>;

function current(): { screen: string; params: Params } {
  const [, screen, query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash)!;
  return { screen: screen || "home", params: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = signal(current());
export const params = computed(() => route.value.params);
addEventListener("hashchange", () => (route.value = current()));

/** Return the URL of a screen. The database stays selected unless `values` names another. */
export function href(screen: string, values: Params = {}): string {
  const present = Object.entries({ db: params.value.db, ...values }).filter(
    (each): each is [string, string] => each[1] !== undefined,
  );
  return `#/${screen}${present.length ? "?" : ""}${new URLSearchParams(present)}`;
}

/** Return the current URL with some parameters changed. */
export const hrefWith = (values: Params) => href(route.value.screen, { ...params.value, ...values });

export function go(url: string, replace = false) {
  history[replace ? "replaceState" : "pushState"](null, "", url);
  route.value = current();
}

export const setParams = (values: Params, replace = false) => go(hrefWith(values), replace);

/** Read a parameter that holds a JSON array. Items that fail `valid` are dropped, because anyone can type a URL. */
export function listParam<T>(text: string | undefined, valid: (item: unknown) => boolean): T[] {
  try {
    return (JSON.parse(text ?? "[]") as T[]).filter(valid);
  } catch {
    return [];
  }
}

export function timeParam(text: string | undefined): number | undefined {
  return /^\d{1,16}$/.test(text ?? "") ? Number(text) : undefined;
}
