// The verification of the stored data. It goes on while the user looks at other screens.
import { signal } from "@preact/signals";
import { type Named, records } from "./api";
import { nowUs } from "./time";

export const VERIFY = "CALL fauna.verify()";
export const verification = signal<{ running?: AbortController; error?: Error; at?: number; report?: Named[] }>({});
export const findings = () => verification.value.report?.filter((each) => each.state === "finding") ?? [];

export async function verify() {
  const previous = { ...verification.value, error: undefined };
  const running = new AbortController();
  verification.value = { ...previous, running };
  try {
    verification.value = { report: await records(VERIFY, { signal: running.signal }), at: nowUs() };
  } catch (error) {
    verification.value = { ...previous, error: running.signal.aborted ? undefined : (error as Error) };
  }
}
