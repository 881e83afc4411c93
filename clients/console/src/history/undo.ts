// The undo preview and the proof dialog, which any screen can open.
import { signal } from "@preact/signals";
import { lacks } from "../lib/catalog";
import { t } from "../lib/i18n";
import { toast } from "../ui/kit";

/** A transaction to revert, or a quoted table name and the time to restore it to. */
export type UndoTarget = { transaction: string } | { table: string; at: number; isFiltered: boolean };
export type ProofTarget = { position: string } | { shard: number; block: number; change?: number };

export const undoing = signal<UndoTarget | null>(null);
export const proving = signal<{ find(signal: AbortSignal): Promise<ProofTarget> } | null>(null);

export const previewUndo = (target: UndoTarget) => void (undoing.value = target);
export const prove = (find: (signal: AbortSignal) => Promise<ProofTarget>) => void (proving.value = { find });

/** Report a write, and offer to undo its transaction if the deployment can. */
export function offerUndo(text: string, transaction: string | null | undefined) {
  toast(text, transaction && !lacks("history") ? { label: t("Undo"), run: () => previewUndo({ transaction }) } : undefined);
}
