// Preferences in the browser's storage, which may be disabled or full.

export function stored<T>(name: string, fallback: T): T {
  try {
    return JSON.parse(localStorage.getItem(`faunadb.${name}`) ?? "null") ?? fallback;
  } catch {
    return fallback;
  }
}

export function store(name: string, value: unknown) {
  try {
    localStorage.setItem(`faunadb.${name}`, JSON.stringify(value));
  } catch {
    // The preference then lasts until the page is closed.
  }
}
