// A JSON reader that keeps the digits of numbers, which JSON.parse rounds, and rejects duplicate members.

export class Digits {
  constructor(readonly text: string) {}
}
export type Json = null | boolean | string | Digits | Json[] | Map<string, Json>;

const TOKEN = /[ \t\r\n]*([[\]{}:,"]|true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)/y;
const DEPTH_MAX = 64;

export function parseJson(text: string): Json {
  let at = 0;
  const fail = (): never => {
    throw new SyntaxError(`invalid JSON near character ${at + 1}`);
  };
  function next(): string {
    TOKEN.lastIndex = at;
    const token = (TOKEN.exec(text) ?? fail())[1];
    at = TOKEN.lastIndex;
    if (token !== '"') return token;
    const start = at - 1;
    while (text[at] !== '"') at += at >= text.length ? fail() : text[at] === "\\" ? 2 : 1;
    return text.slice(start, ++at);
  }
  function items(end: string, item: (token: string) => void) {
    let token = next();
    if (token === end) return;
    for (;;) {
      item(token);
      token = next();
      if (token === end) return;
      token = token === "," ? next() : fail();
    }
  }
  function value(token: string, depth: number): Json {
    if (depth > DEPTH_MAX) fail();
    if (token === "[") {
      const list: Json[] = [];
      items("]", (first) => list.push(value(first, depth + 1)));
      return list;
    }
    if (token === "{") {
      const members = new Map<string, Json>();
      items("}", (first) => {
        const name: string = first[0] === '"' && next() === ":" ? JSON.parse(first) : fail();
        if (members.has(name)) throw new SyntaxError(`the member ${first} occurs twice`);
        members.set(name, value(next(), depth + 1));
      });
      return members;
    }
    if (/^[-\d]/.test(token)) return new Digits(token);
    return /^["tfn]/.test(token) ? JSON.parse(token) : fail();
  }
  const result = value(next(), 0);
  return text.slice(at).trim() ? fail() : result;
}

export function writeJson(value: Json): string {
  if (value instanceof Digits) return value.text;
  if (Array.isArray(value)) return `[${value.map(writeJson).join(", ")}]`;
  if (value instanceof Map)
    return `{${[...value].map(([name, each]) => `${JSON.stringify(name)}: ${writeJson(each)}`).join(", ")}}`;
  return JSON.stringify(value);
}

/** Read a JSON object of column values, such as a row of `fauna.changes`, as text cells. */
export function parseRow(text: string | null): Map<string, string | null> | null {
  const row = text === null ? null : parseJson(text);
  if (!(row instanceof Map)) return null;
  return new Map([...row].map(([name, each]) => [name, each === null || typeof each === "string" ? each : writeJson(each)]));
}
