// The undo preview and the proof dialog, which any screen can open.
import { signal } from "@preact/signals";
import { lacks } from "../lib/catalog";
import { t } from "../lib/i18n";
import { toast } from "../ui/kit";

/** What to take back or copy. A target without `table` is the whole database. */
export type UndoTarget =
  | { kind: "transaction"; transaction: string; statements?: string }
  | { kind: "restore"; database: string; table?: string; at: number; isFiltered?: boolean }
  | { kind: "dropped"; database: string; table?: string }
  | { kind: "fork"; database: string; at?: number };
export type ProofTarget = { position: string } | { shard: number; block: number; change?: number };

export const undoing = signal<UndoTarget | null>(null);
export const proving = signal<{ find(signal: AbortSignal): Promise<ProofTarget> } | null>(null);

// Both dialogs belong to the screen that opened them.
addEventListener("hashchange", () => (undoing.value = proving.value = null));

export const preview = (target: UndoTarget) => void (undoing.value = target);
export const previewUndo = (transaction: string, statements?: string) =>
  preview({ kind: "transaction", transaction, statements });
export const prove = (find: (signal: AbortSignal) => Promise<ProofTarget>) => void (proving.value = { find });

/** Report a write, and offer to undo its transaction if the deployment can. */
export function offerUndo(text: string, transaction: string | null | undefined) {
  toast(text, transaction && !lacks("history") ? { label: t("Undo"), run: () => previewUndo(transaction) } : undefined);
}
