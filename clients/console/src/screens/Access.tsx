// The Access screen: accounts and roles with their privileges, row policies, API tokens and the audit trail.
import { Check, KeyRound, Lock, Minus, Plus, Trash2, User, Users, X } from "lucide-preact";
import { useState } from "preact/hooks";
import { errno, me, type Named, query, records, request, written } from "../lib/api";
import { database, listTables } from "../lib/catalog";
import { outcomeText, useAction, useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { href, hrefWith, params, setParams } from "../lib/route";
import { name, pattern, qualified, quoted, shellWord, where } from "../lib/sql";
import { parseUtc, shortTime } from "../lib/time";
import {
  Await,
  Badge,
  bind,
  Button,
  Card,
  Checkbox,
  Code,
  Dialog,
  Field,
  Listing,
  Notice,
  Page,
  Problem,
  Tabs,
  toast,
} from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";
import { databaseGrants, type Grant, grantsBehind, parseGrant, withoutPassword } from "./grants";

const PRIVILEGES = ["SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "ALTER", "DROP", "INDEX", "DECRYPT"];
const TABLES_MAX = 200;
const AUDIT_PAGE = 200;
type Closing = { close(): void };

interface Account {
  label: string;
  sql: string;
  isRole: boolean;
  locked: boolean;
}

/** Return all accounts and roles, or only the user's own if it may not read the grant tables. */
async function loadAccounts(signal: AbortSignal): Promise<Account[]> {
  const own = /^(.*)@([^@]*)$/s.exec(me.value!.account!)!;
  const found: Named[] = await records("SELECT User, Host, Priv FROM mysql.global_priv ORDER BY User, Host", { signal }).catch(
    (error) => (errno(error) === 1142 || errno(error) === 1044 ? [] : Promise.reject(error)),
  );
  if (!found.some((each) => each.User === own[1] && each.Host === own[2]))
    found.unshift({ User: own[1], Host: own[2], Priv: "{}" });
  return found
    .map(({ User, Host, Priv }) => {
      const { is_role: isRole = false, account_locked: locked = false } = JSON.parse(Priv);
      const sql = !isRole ? `${name(User)}@${name(Host)}` : User === "PUBLIC" ? User : name(User);
      return { label: isRole ? User : `${User}@${Host}`, sql, isRole, locked };
    })
    .sort((a, b) => Number(a.isRole) - Number(b.isRole));
}

/** Return the lines of SHOW GRANTS for an account, and the grants that reach it through PUBLIC and the roles that are active after a login. */
async function loadGrants(account: Account, signal: AbortSignal) {
  const show = async (grantee: string) =>
    (await query(`SHOW GRANTS FOR ${grantee}`, { signal })).rows.map((row) => withoutPassword(row[0]!));
  const lines = await show(account.sql);
  const roles = lines
    .flatMap((line) => /^GRANT (`(?:[^`]|``)*`) TO /.exec(line)?.[1] ?? [])
    .filter((role) => lines.some((line) => line.startsWith(`GRANT ${role} TO ${account.sql}`)));
  const [defaultRole] = lines.flatMap((line) => /^SET DEFAULT ROLE (`(?:[^`]|``)*`) FOR /.exec(line)?.[1] ?? []);
  const active = roles.filter((role) => account.isRole || role === defaultRole);
  const inherited = await Promise.all([...active, "PUBLIC"].map((role) => show(role).catch(() => [])));
  return {
    lines,
    roles,
    defaultRole,
    grants: [...new Set([...lines, ...inherited.flat()])].flatMap((line) => parseGrant(line) ?? []),
  };
}

interface MatrixCell {
  privilege: string;
  table?: string;
  behind: Grant[];
  /** The account's own grant on a pattern that applies to the database. */
  existing?: Grant;
}

function PrivilegeDialog({
  account,
  db,
  cell: { privilege, table, behind, existing },
  close,
}: Closing & { account: Account; db: string; cell: MatrixCell }) {
  const scope = (grant: Pick<Grant, "database" | "table">) =>
    `${name(grant.database!)}.${grant.table === undefined ? "*" : name(grant.table)}`;
  const namesDatabase = (grant: Grant) => grant.database?.replace(/\\(.)/g, "$1") === db;
  const direct = behind.find(
    (each) => each.grantee === account.sql && namesDatabase(each) && each.table === table && !each.privileges.get(privilege),
  );
  const title = `${privilege} · ${table ?? `${db}.*`}`;
  const explanation = (
    <>
      <p>
        {behind.length
          ? t("{account} has this privilege through:", { account: account.label })
          : t("{account} does not have this privilege.", { account: account.label })}
      </p>
      {behind.map((grant) => (
        <Code sql={grant.sql} />
      ))}
    </>
  );
  if (!direct && behind.some((grant) => !grant.privileges.get(privilege)))
    return (
      <Dialog title={title} close={close}>
        {explanation}
      </Dialog>
    );
  // In a grant on a whole database, _ and % are wildcards. Only one pattern applies, so a new one hides the existing one.
  const spelling = existing && namesDatabase(existing) ? existing.database! : db.replace(/[\\%_]/g, "\\$&");
  const target = table === undefined ? `${name(spelling)}.*` : qualified(db, table);
  const sql = direct
    ? `REVOKE ${privilege} ON ${scope(direct)} FROM ${account.sql}`
    : `GRANT ${privilege} ON ${target} TO ${account.sql}`;
  return (
    <RunDialog title={title} sql={sql} verb={direct ? t("Revoke") : t("Grant")} danger={!!direct} close={close}>
      {explanation}
      {existing && !namesDatabase(existing) && (
        <Notice kind="warning">
          {t("The grant on {pattern} will no longer apply to this database.", { pattern: scope(existing) })}
        </Notice>
      )}
      <h3>{direct ? t("To revoke it") : t("To grant it")}</h3>
    </RunDialog>
  );
}

function Privileges({ account, roles }: { account: Account; roles: Account[] }) {
  const db = database.value;
  const loaded = useLoad((signal) => loadGrants(account, signal), [account.sql], { refresh: revision.value });
  const tables = useLoad((signal) => listTables(db, signal), [db]).value?.map((each) => each.name) ?? [];
  const [cell, setCell] = useState<MatrixCell>();
  const [dialog, setDialog] = useState<"drop" | "lock" | "role" | "password">();
  const [change, setChange] = useState<{ title: string; sql: string[] }>();
  const [password, setPassword] = useState("");
  const [atLogin, setAtLogin] = useState<boolean>();
  const [role, setRole] = useState("");
  const close = () => (setDialog(undefined), setCell(undefined), setChange(undefined), setPassword(""), setAtLogin(undefined));
  const activate = (role: string) => `SET DEFAULT ROLE ${role} FOR ${account.sql}`;
  const isDefault = !account.isRole && (atLogin ?? !loaded.value?.defaultRole);
  const setting = (secret: string) => `ALTER USER ${account.sql} IDENTIFIED BY ${secret}`;
  const others = roles.filter((each) => each !== account && each.sql !== "PUBLIC");

  function mark(grants: Grant[], privilege: string, table?: string) {
    const behind = grantsBehind(grants, privilege, db!, table);
    const existing = table === undefined ? databaseGrants(grants, db!).find((each) => each.grantee === account.sql) : undefined;
    const partly = behind.length > 0 && behind.every((grant) => grant.privileges.get(privilege));
    const held = !behind.length ? t("not granted") : partly ? t("some columns") : t("granted");
    return (
      <button
        class={behind.length ? "held good-text" : "held muted"}
        aria-label={`${privilege} ${table ?? `${db}.*`}: ${held}`}
        title={behind.map((grant) => grant.sql).join("\n") || held}
        onClick={() => setCell({ privilege, table, behind, existing })}
      >
        {!behind.length ? <Minus aria-hidden /> : partly ? "(✓)" : <Check aria-hidden />}
      </button>
    );
  }
  const lock = account.locked ? t("Unlock") : t("Lock");
  const actions = (
    <>
      {others.length > 0 && (
        <Button icon={Users} onClick={() => setDialog("role")}>
          {t("Grant a role")}
        </Button>
      )}
      {!account.isRole && account.label !== me.value!.account && (
        <Button icon={KeyRound} onClick={() => setDialog("password")}>
          {t("Set password")}
        </Button>
      )}
      {!account.isRole && account.label !== me.value!.account && (
        <Button icon={Lock} onClick={() => setDialog("lock")}>
          {lock}
        </Button>
      )}
      {account.label !== me.value!.account && account.sql !== "PUBLIC" && (
        <Button icon={Trash2} onClick={() => setDialog("drop")}>
          {t("Drop")}
        </Button>
      )}
    </>
  );
  return (
    <Card title={account.label} actions={actions}>
      <Await from={loaded}>
        {({ lines, roles: granted, defaultRole, grants }) => (
          <>
            {granted.map((each) => (
              <div class="row" role="group" aria-label={each}>
                <Users aria-hidden />
                <code>{each}</code>
                {account.isRole ? null : each === defaultRole ? (
                  <Badge kind="good">{t("active at login")}</Badge>
                ) : (
                  <>
                    <span class="muted">{t("applies only after SET ROLE")}</span>
                    <Button kind="quiet" onClick={() => setChange({ title: t("Activate at login"), sql: [activate(each)] })}>
                      {t("Activate at login")}
                    </Button>
                  </>
                )}
                <Button
                  icon={X}
                  kind="quiet"
                  onClick={() =>
                    setChange({
                      title: t("Remove the role"),
                      sql: [`REVOKE ${each} FROM ${account.sql}`, ...(each === defaultRole ? [activate("NONE")] : [])],
                    })
                  }
                >
                  {t("Remove the role")}
                </Button>
              </div>
            ))}
            {db !== undefined && (
              <Listing
                label={t("Privileges")}
                head={[t("Table"), ...PRIVILEGES]}
                rows={[undefined, ...tables.slice(0, TABLES_MAX)].map((table) => [
                  <code class="nowrap">{table ?? `${db}.*`}</code>,
                  ...PRIVILEGES.map((privilege) => mark(grants, privilege, table)),
                ])}
              />
            )}
            {tables.length > TABLES_MAX && <p class="muted">{t("{n} more", { n: tables.length - TABLES_MAX })}</p>}
            <p class="muted small">{t("Select a cell to see the grant behind it, or to grant or revoke the privilege.")}</p>
            {lines.length > 0 && <Code sql={lines.map((line) => `${line};`).join("\n")} />}
          </>
        )}
      </Await>
      {cell && <PrivilegeDialog account={account} db={db!} cell={cell} close={close} />}
      {change && <RunDialog {...change} verb={t("Apply")} close={close} />}
      {dialog === "password" && (
        <RunDialog
          title={t("Set password")}
          sql={password ? setting(quoted(password)) : undefined}
          shown={setting("<secret>")}
          verb={t("Apply")}
          close={close}
        >
          <Field label={t("New password")}>
            <input type="password" autocomplete="new-password" {...bind(password, setPassword)} />
          </Field>
        </RunDialog>
      )}
      {dialog === "drop" && (
        <RunDialog
          title={t("Drop {name}", { name: account.label })}
          sql={`DROP ${account.isRole ? "ROLE" : "USER"} ${account.sql}`}
          verb={t("Drop")}
          danger
          close={close}
        />
      )}
      {dialog === "lock" && (
        <RunDialog
          title={account.label}
          sql={`ALTER USER ${account.sql} ACCOUNT ${account.locked ? "UNLOCK" : "LOCK"}`}
          verb={lock}
          close={close}
        />
      )}
      {dialog === "role" && (
        <RunDialog
          title={t("Grant a role")}
          sql={[`GRANT ${role || others[0].sql} TO ${account.sql}`, ...(isDefault ? [activate(role || others[0].sql)] : [])]}
          verb={t("Grant")}
          close={close}
        >
          <Field label={t("Role")}>
            <select {...bind(role || others[0].sql, setRole)}>
              {others.map((each) => (
                <option value={each.sql}>{each.label}</option>
              ))}
            </select>
          </Field>
          {!account.isRole && (
            <Checkbox checked={isDefault} set={setAtLogin}>
              {t("Activate it at login. An account has one such role.")}
            </Checkbox>
          )}
        </RunDialog>
      )}
    </Card>
  );
}

function NewAccount({ close }: Closing) {
  const [user, setUser] = useState("");
  const [host, setHost] = useState("%");
  const [password, setPassword] = useState("");
  const [isRole, setRole] = useState(false);
  const create = (secret: string) =>
    isRole ? `CREATE ROLE ${name(user)}` : `CREATE USER ${name(user)}@${name(host)} IDENTIFIED BY ${secret}`;
  return (
    <RunDialog
      title={t("New account")}
      sql={user && (isRole || password) ? create(quoted(password)) : undefined}
      shown={create("<secret>")}
      verb={t("Create")}
      close={close}
      done={() => setParams({ account: isRole ? user : `${user}@${host}` })}
    >
      <div class="fields">
        <Field label={t("Name")}>
          <input autocomplete="off" {...bind(user, setUser)} />
        </Field>
        <Field label={t("Host")}>
          <input disabled={isRole} {...bind(host, setHost)} />
        </Field>
        <Field label={t("Password")}>
          <input type="password" autocomplete="new-password" disabled={isRole} {...bind(password, setPassword)} />
        </Field>
      </div>
      <Checkbox checked={isRole} set={setRole}>
        {t("Create a role instead")}
      </Checkbox>
    </RunDialog>
  );
}

function Accounts() {
  const loaded = useLoad(loadAccounts, [], { refresh: revision.value });
  const [creating, setCreating] = useState(false);
  return (
    <Await from={loaded}>
      {(accounts) => {
        const named = (label?: string | null) => accounts.find((each) => each.label === label);
        const current = named(params.value.account) ?? named(me.value!.account) ?? accounts[0];
        return (
          <div class="master">
            <nav class="stack" aria-label={t("Accounts and roles")}>
              <ul class="menu">
                {accounts.map((each) => (
                  <li>
                    <a href={hrefWith({ account: each.label })} aria-current={each === current ? "page" : undefined}>
                      {each.isRole ? <Users role="img" aria-label={t("Role")} /> : <User aria-hidden />}
                      <span>{each.label}</span>
                      {each.locked && <Lock role="img" aria-label={t("locked")} />}
                    </a>
                  </li>
                ))}
              </ul>
              <Button icon={Plus} onClick={() => setCreating(true)}>
                {t("New account")}
              </Button>
            </nav>
            <Privileges key={current.sql} account={current} roles={accounts.filter((each) => each.isRole)} />
            {creating && <NewAccount close={() => setCreating(false)} />}
          </div>
        );
      }}
    </Await>
  );
}

function Policies() {
  const sql = "SELECT * FROM fauna.policies";
  const loaded = useLoad((signal) => records(sql, { signal }), [], { refresh: revision.value });
  const example =
    "CREATE POLICY own ON orders USING (owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1));\nALTER TABLE orders ENABLE ROW LEVEL SECURITY;";
  return (
    <Card
      title={t("Row policies")}
      actions={
        <a class="button" href={href("sql", { q: example })}>
          {t("Write a policy")}
        </a>
      }
    >
      <Await from={loaded}>
        {(found) => (
          <Listing
            label={t("Row policies")}
            empty={t("No table has a policy. A policy restricts the rows that an account can read and write.")}
            head={[t("Table"), t("Name"), t("For"), t("To"), "USING", "WITH CHECK", t("State")]}
            rows={found.map((each) => [
              <a href={href("data", { db: each.database, table: each.table })}>
                {each.database}.{each.table}
              </a>,
              <>
                {each.policy} <span class="muted small">{each.kind}</span>
              </>,
              each.command,
              each.to,
              <code>{each.using}</code>,
              <code>{each.check}</code>,
              each.enabled === "1" ? <Badge kind="good">{t("enforced")}</Badge> : <Badge kind="wrong">{t("not enforced")}</Badge>,
            ])}
          />
        )}
      </Await>
      <Code sql={sql} />
    </Card>
  );
}

type Token = Record<"id" | "name" | "scope" | "account" | "created" | "expires", string>;

const TOKEN_DAYS_MAX = 366;

/** Return a command that uses a token. A console for another server does not accept that server's tokens itself. */
function curlCommand(token: string, { https_port: port, ssl_cert: certificate }: Named): string {
  const { deployment, mysql } = me.value!;
  const host = (mysql?.host ?? "localhost").replace(/^.*:.*$/, "[$&]");
  const url =
    deployment === "remote"
      ? `https://${host}:${Number(port) || "HTTPS_PORT"}/api/query`
      : new URL("api/query", location.href).href;
  const isSelfSigned = url.startsWith("https:") && certificate?.endsWith("server-cert.pem");
  return [
    `curl ${isSelfSigned ? `--cacert ${shellWord(certificate)} ` : ""}${shellWord(url)}`,
    `-H ${shellWord(`Authorization: Bearer ${token}`)}`,
    `--json '{"sql": "SELECT NOW()"}'`,
  ].join(" \\\n  ");
}

function NewToken({ close }: Closing) {
  const [label, setLabel] = useState("");
  const [scope, setScope] = useState("read");
  const [days, setDays] = useState("30");
  const [secret, setSecret] = useState<string>();
  const action = useAction();
  const server = useLoad(async (signal) => {
    const { rows } = await query("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('https_port', 'ssl_cert')", { signal });
    return Object.fromEntries(rows) as Named;
  }, []);
  const seconds = Number(days) * 86_400;
  const create = async () =>
    setSecret((await written(request<{ token: string }>("POST", "tokens", { name: label, scope, expires_in_s: seconds }))).token);
  if (secret) {
    return (
      <Dialog key="made" title={label} close={close}>
        <Notice kind="warning">{t("Copy the token now. It is shown only once.")}</Notice>
        {/* The focus must not be on Close, where a second Enter would lose the token. */}
        <div data-focus tabIndex={-1}>
          <Code text={secret} />
        </div>
        <Await from={server}>{(variables) => <Code text={curlCommand(secret, variables)} />}</Await>
      </Dialog>
    );
  }
  return (
    <Dialog
      title={t("New token")}
      close={close}
      submit={() => action.run(create)}
      action={action}
      actions={
        <Button type="submit" kind="primary" disabled={action.busy}>
          {t("Create")}
        </Button>
      }
    >
      <div class="fields">
        <Field label={t("Name")}>
          <input required maxLength={64} {...bind(label, setLabel)} />
        </Field>
        <Field label={t("Scope")}>
          <select {...bind(scope, setScope)}>
            <option value="read">{t("Read only")}</option>
            <option value="write">{t("Read and write")}</option>
          </select>
        </Field>
        <Field label={t("Days until it expires")}>
          <input type="number" required min={1} max={TOKEN_DAYS_MAX} {...bind(days, setDays)} />
        </Field>
      </div>
      <Code sql={`CALL fauna.create_token(${quoted(label)}, '${scope}', ${seconds})`} />
      <Problem error={action.error} />
    </Dialog>
  );
}

function Tokens() {
  const loaded = useLoad((signal) => request<{ tokens: Token[] }>("GET", "tokens", undefined, signal), []);
  const [dialog, setDialog] = useState<Token | "new">();
  const action = useAction();
  const close = () => (setDialog(undefined), loaded.reload());
  async function revoke(cancelled: AbortSignal) {
    await written(request("DELETE", `tokens/${encodeURIComponent((dialog as Token).id)}`));
    toast(outcomeText(t("Done."), cancelled));
    close();
  }
  const time = (iso: string) => shortTime(Date.parse(iso) * 1000);
  return (
    <Card
      title={t("API tokens")}
      actions={
        <Button icon={Plus} onClick={() => setDialog("new")}>
          {t("New token")}
        </Button>
      }
    >
      <Await from={loaded}>
        {({ tokens }) => (
          <Listing
            label={t("API tokens")}
            empty={t("No tokens. A token lets a script use the HTTPS API as your account.")}
            head={[t("Name"), t("Account"), t("Scope"), t("Created"), t("Expires"), ""]}
            rows={tokens.map((token) => [
              token.name,
              token.account,
              token.scope === "read" ? t("Read only") : t("Read and write"),
              time(token.created),
              time(token.expires),
              <span class="row end small">
                <Button onClick={() => setDialog(token)}>{t("Revoke")}</Button>
              </span>,
            ])}
          />
        )}
      </Await>
      {dialog === "new" && <NewToken close={close} />}
      {typeof dialog === "object" && (
        <Dialog
          title={dialog.name}
          close={close}
          submit={() => action.run(revoke)}
          action={action}
          actions={
            <Button type="submit" kind="danger">
              {t("Revoke")}
            </Button>
          }
        >
          <p>{t("Scripts that use this token stop working at once.")}</p>
          <Code sql={`CALL fauna.revoke_token(${quoted(dialog.id)})`} />
          <Problem error={action.error} />
        </Dialog>
      )}
    </Card>
  );
}

function Audit() {
  const { find, before } = params.value;
  const conditions = [
    ...(find ? [`CONCAT_WS(' ', user, event, object, statement, outcome) LIKE ${pattern("%", find, "%")}`] : []),
    ...(/^\d+$/.test(before ?? "") ? [`id < ${before}`] : []),
  ];
  const sql = `SELECT * FROM fauna.audit${where(conditions)} ORDER BY id DESC LIMIT ${AUDIT_PAGE + 1}`;
  const loaded = useLoad((signal) => records(sql, { signal }), [sql]);
  const logging = useLoad((signal) => records("SHOW GLOBAL VARIABLES LIKE 'server_audit_logging'", { signal }), [], {
    refresh: revision.value,
  });
  const [enabling, setEnabling] = useState(false);
  const actions = (
    <>
      <input
        type="search"
        aria-label={t("Search the audit trail")}
        placeholder={t("Search")}
        defaultValue={find}
        onChange={(event) => setParams({ find: event.currentTarget.value || undefined, before: undefined })}
      />
      <Button onClick={loaded.reload}>{t("Refresh")}</Button>
    </>
  );
  return (
    <Card title={t("Audit trail")} actions={actions}>
      {logging.value?.[0]?.Value === "OFF" && !loaded.error && (
        <Notice>
          <div class="row spread">
            {t("Auditing is off, so logins and statements are not recorded.")}
            <Button onClick={() => setEnabling(true)}>{t("Turn it on")}</Button>
          </div>
        </Notice>
      )}
      <Await from={loaded}>
        {(found) => (
          <Listing
            label={t("Audit trail")}
            empty={t("No record matches.")}
            head={[t("Time"), t("User"), t("Event"), t("Statement"), t("Outcome"), `>${t("Count")}`]}
            rows={found.slice(0, AUDIT_PAGE).map((each) => [
              <span class="nowrap">{shortTime(parseUtc(each.time))}</span>,
              `${each.user}@${each.host}`,
              each.event,
              <code class="clamped" title={each.statement.slice(0, 2000)}>
                {each.statement.slice(0, 500) || each.object}
              </code>,
              <Badge kind={each.outcome === "OK" ? "good" : "wrong"}>{each.outcome}</Badge>,
              each.count,
            ])}
          />
        )}
      </Await>
      <div class="row">
        {before && (
          <a class="button" href={hrefWith({ before: undefined })}>
            {t("Newest")}
          </a>
        )}
        {loaded.value?.[AUDIT_PAGE] && (
          <a class="button" href={hrefWith({ before: loaded.value[AUDIT_PAGE - 1].id })}>
            {t("Older")}
          </a>
        )}
      </div>
      <Code sql={sql} />
      {enabling && (
        <RunDialog
          title={t("Audit trail")}
          sql="SET GLOBAL server_audit_logging = ON"
          verb={t("Turn it on")}
          close={() => setEnabling(false)}
          done={loaded.reload}
        >
          <p>{t("This lasts until the server restarts. To keep it on, set server_audit_logging in faunadb.toml.")}</p>
        </RunDialog>
      )}
    </Card>
  );
}

export default function Access() {
  const views = [
    ["accounts", t("Accounts and roles"), Accounts],
    ["policies", t("Row policies"), Policies],
    ["tokens", t("API tokens"), Tokens],
    ["audit", t("Audit trail"), Audit],
  ] as const;
  const [current, , View] = views.find(([id]) => id === params.value.tab) ?? views[0];
  return (
    <Page title={t("Access")}>
      <Tabs label={t("Access")} current={current} tabs={views.map(([id, text]) => [id, text, href("access", { tab: id })])} />
      <View />
    </Page>
  );
}
