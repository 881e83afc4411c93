// The databases and tables that the account can see, and what the deployment offers.
import { computed, signal } from "@preact/signals";
import { me, query, records } from "./api";
import { sentence, t } from "./i18n";
import { params } from "./route";
import { name, text } from "./sql";
import { stored } from "./storage";

const SYSTEM = ["information_schema", "performance_schema", "mysql", "sys", "fauna"];
export const databases = signal<string[] | null>(null);

/** The selected database: the one in the URL, else the last one used, else the first that is not a system database. */
export const database = computed(() => {
  const known = databases.value ?? [];
  const last = stored("database", "");
  return params.value.db ?? (known.includes(last) ? last : known.find((each) => !SYSTEM.includes(each)));
});

export async function loadDatabases() {
  const names = (await query("SHOW DATABASES", { logged: null })).rows.map((row) => row[0]!);
  databases.value = [...names.filter((each) => !SYSTEM.includes(each)), ...names.filter((each) => SYSTEM.includes(each))];
}

export const isSystem = (db: string) => SYSTEM.includes(db);

export async function listTables(db: string | undefined, signal?: AbortSignal) {
  if (db === undefined) return [];
  const { rows } = await query(`SHOW FULL TABLES FROM ${name(db)}`, { signal, logged: null });
  return rows.map(([table, type]) => ({ name: table!, isView: type!.includes("VIEW") }));
}

export async function listColumns(db: string, signal?: AbortSignal) {
  const sql = `SELECT TABLE_NAME, COLUMN_NAME, COLUMN_TYPE, COLUMN_KEY FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA = ${text(db)} ORDER BY TABLE_NAME, ORDINAL_POSITION LIMIT 50000`;
  const tables = new Map<string, { name: string; type: string; isKey: boolean }[]>();
  for (const each of await records(sql, { signal })) {
    if (!tables.has(each.TABLE_NAME)) tables.set(each.TABLE_NAME, []);
    tables.get(each.TABLE_NAME)!.push({ name: each.COLUMN_NAME, type: each.COLUMN_TYPE, isKey: each.COLUMN_KEY === "PRI" });
  }
  return tables;
}

/** Return the reason why this deployment lacks a feature, or undefined if it has the feature. */
export function lacks(feature: "history" | "metrics" | "topology"): string | undefined {
  const reason = me.value?.lacks?.[feature];
  if (reason && feature === "history" && me.value?.deployment === "cluster")
    return t("This cluster runs with --chain off, so it has no history, undo or proofs.");
  return reason && sentence(reason);
}
