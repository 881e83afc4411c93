// The grants of an account, read from SHOW GRANTS, and the grants behind each privilege on a table.

export interface Grant {
  sql: string;
  /** Privilege names; the value is the list of columns, if the privilege is limited to some. */
  privileges: Map<string, string | undefined>;
  /** Undefined means all. For a grant on a whole database this is a LIKE pattern. */
  database?: string;
  table?: string;
  grantee: string;
}

const NAME = "`(?:[^`]|``)*`";
const GRANT = new RegExp(
  `^(?:/\\*\\S* )?GRANT ((?:${NAME}|[^\`])+?) ON (\\*|${NAME})\\.(\\*|${NAME}) TO ((?:${NAME}|\\w+)(?:@${NAME})?)`,
  "s",
);
const PRIVILEGE = new RegExp(`([A-Z][A-Z_ ]*[A-Z])(?: ?\\(((?:${NAME}|[^)\`])*)\\))?`, "g");
const unquote = (name: string) => (name === "*" ? undefined : name.slice(1, -1).replaceAll("``", "`"));

/** Parse a line of SHOW GRANTS. Grants of roles, proxies and routines give undefined. */
export function parseGrant(sql: string): Grant | undefined {
  const found = GRANT.exec(sql);
  if (!found) return undefined;
  const privileges = new Map([...found[1].matchAll(PRIVILEGE)].map(([, privilege, columns]) => [privilege, columns]));
  return { sql, privileges, database: unquote(found[2]), table: unquote(found[3]), grantee: found[4] };
}

function matches(pattern: string, database: string): boolean {
  const escape = (character: string) => `\\u{${character.codePointAt(0)!.toString(16)}}`;
  const source = pattern.replace(/\\(.)|./gsu, (part, escaped) =>
    part === "%" ? ".*" : part === "_" ? "." : escape(escaped ?? part),
  );
  return new RegExp(`^${source}$`, "su").test(database);
}

/** Of the database patterns of one grantee that match, only the one with the most literal characters applies. */
function specificity(pattern: string): number {
  const plain = pattern.replace(/\\./g, "x");
  return plain.replaceAll("%", "").length * 1000 - (plain.match(/[%_]/g)?.length ?? 0);
}

/** Return each grantee's grants on the one database pattern that applies to a database. */
export function databaseGrants(grants: Grant[], database: string): Grant[] {
  const matching = grants.filter(
    (each) => each.database !== undefined && each.table === undefined && matches(each.database, database),
  );
  return matching.filter(
    (grant) =>
      !matching.some((other) => other.grantee === grant.grantee && specificity(other.database!) > specificity(grant.database!)),
  );
}

/** Return the grants that give a privilege on a table, or on the whole database if `table` is undefined. */
export function grantsBehind(grants: Grant[], privilege: string, database: string, table?: string): Grant[] {
  const onDatabase = databaseGrants(grants, database);
  const applies = (grant: Grant) => {
    if (grant.database === undefined) return true;
    if (grant.table !== undefined) return grant.database === database && grant.table === table;
    return onDatabase.includes(grant);
  };
  return grants.filter((grant) => applies(grant) && (grant.privileges.has(privilege) || grant.privileges.has("ALL PRIVILEGES")));
}

/** Remove the password hashes from a line of SHOW GRANTS. */
export function withoutPassword(line: string): string {
  const end = GRANT.exec(line)?.[0].length ?? line.length;
  return line.slice(0, end) + line.slice(end).replace(/^ IDENTIFIED .*?(?= REQUIRE | WITH |$)/s, "");
}
