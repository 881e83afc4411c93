// A cell as the user sees it. NULL, the empty string, blanks at the ends and control characters are all distinguishable.
import { size, START_LENGTH } from "../lib/bytes";

const INVISIBLE = /(^ +| +$|[\0-\x1f\x7f\u00a0\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff])/;
const SIGNS: Record<string, string> = { "\n": "↵", "\r": "\\r", "\t": "⇥" };

function sign(part: string): string {
  if (part[0] === " ") return "·".repeat(part.length);
  return SIGNS[part] ?? `\\u${part.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

interface Props {
  value: string | null | undefined;
  binary?: boolean;
  /** The length in bytes of a value of which only the start was read. */
  fullBytes?: number;
  limit?: number;
}

export function Value({ value, binary, fullBytes, limit = 200 }: Props) {
  if (value === undefined) return <span class="chip">DEFAULT</span>;
  if (value === null) return <span class="chip">NULL</span>;
  const more = value.length > limit || fullBytes !== undefined ? "…" : "";
  if (binary) {
    return (
      <span class="value">
        <span class="chip">
          {fullBytes === undefined && value.length === 2 * START_LENGTH && "≥ "}
          {size(fullBytes ?? value.length / 2)}
        </span>{" "}
        {value && `0x${value.slice(0, limit)}${more}`}
      </span>
    );
  }
  if (value === "") return <span class="value muted">''</span>;
  const parts = (value.slice(0, limit) + more).split(INVISIBLE);
  return <span class="value">{parts.map((part, index) => (index % 2 ? <span class="muted">{sign(part)}</span> : part))}</span>;
}
