// Preferences in the browser's storage, which may be disabled or full.

/** The local storage is shared by the browser's pages; the session storage is one page's own. */
type Area = "local" | "session";

export function stored<T>(name: string, fallback: T, area: Area = "local"): T {
  try {
    return JSON.parse(window[`${area}Storage`].getItem(`faunadb.${name}`) ?? "null") ?? fallback;
  } catch {
    return fallback;
  }
}

export function store(name: string, value: unknown, area: Area = "local") {
  try {
    window[`${area}Storage`].setItem(`faunadb.${name}`, JSON.stringify(value));
  } catch {
    // The preference then lasts until the page is closed.
  }
}
