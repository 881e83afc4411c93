// Stored values (docs/how-it-works.md) as SQL shows them.
import { members, shortestFloat } from "../data/values";
import { toHex } from "../lib/bytes";
import type { Stored } from "./encoding";

function decimal(scaled: bigint, scale: number): string {
  const digits = (scaled < 0n ? -scaled : scaled).toString().padStart(scale + 1, "0");
  return `${scaled < 0n ? "-" : ""}${scale ? `${digits.slice(0, -scale)}.${digits.slice(-scale)}` : digits}`;
}

function time(us: bigint, digits: number): string {
  const [whole, fraction] = decimal(us < 0n ? -us : us, 6).split(".");
  const seconds = Number(whole);
  const parts = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60].map((part) =>
    String(part).padStart(2, "0"),
  );
  return `${us < 0n ? "-" : ""}${parts.join(":")}${digits ? `.${fraction.slice(0, digits)}` : ""}`;
}

/** Return the text of a stored value. Without a type it is shown as it is stored. */
export function shownValue(value: Stored, type = ""): string | null {
  if (value === null) return null;
  const lastNumber = Number(/(\d+)\)/.exec(type)?.[1] ?? 0);
  if (typeof value === "string") return type.startsWith("timestamp") ? `${value} UTC` : value;
  if (typeof value === "number") return type.startsWith("float") ? shortestFloat(String(value)) : String(value);
  if (typeof value === "bigint") {
    if (type.startsWith("decimal")) return decimal(value, lastNumber);
    if (/^time\b/.test(type)) return time(value, lastNumber);
    if (type.startsWith("enum")) return members(type)[Number(value) - 1] ?? "";
    if (type.startsWith("set"))
      return members(type)
        .filter((_, bit) => (value >> BigInt(bit)) & 1n)
        .join(",");
    return String(value);
  }
  const hex = `0x${toHex(value)}`;
  if (type.startsWith("decimal") && value.length === 28) return decimal(BigInt(hex) - 2n ** 223n, lastNumber);
  return /^(bigint|bit|set)/.test(type) && value.length === 8 ? shownValue(BigInt(hex), type) : hex;
}
