// The Trust screen: verification, checkpoints, and the proof checker.
import { Download, Plus, ShieldCheck } from "lucide-preact";
import { query, records, written } from "../lib/api";
import { download } from "../lib/bytes";
import { lacks } from "../lib/catalog";
import { useAction, useLoad } from "../lib/hooks";
import { count, t } from "../lib/i18n";
import { href } from "../lib/route";
import { ago, parseUtc, shortTime } from "../lib/time";
import { findings, verification, verify, VERIFY } from "../lib/verification";
import { Checker } from "../proof/Checker";
import { ServerResult } from "../proof/ServerResult";
import { Await, Badge, Button, Card, Code, Empty, Listing, Notice, Page, Problem, Progress } from "../ui/kit";

const CHECKPOINTS = "SELECT * FROM fauna.checkpoints ORDER BY made_at DESC LIMIT 10";

/** Return the URL of the row that a finding names, or of its table if the key is not one of plain values. */
function findingLink(qualified: string, key: string): string {
  const [, db, table] = /^([^.]*)\.?(.*)$/s.exec(qualified)!;
  const parts = [...key.matchAll(/(?:^|, )[^=,]+?\s*=\s*(-?[\d.]+|'[^'\\]*')(?=, |$)/g)];
  const isPlain = parts.length > 0 && parts.map((part) => part[0]).join("") === key;
  return href("data", {
    db,
    table,
    row: isPlain ? JSON.stringify(parts.map((part) => part[1].replace(/^'|'$/g, ""))) : undefined,
  });
}

function Verification() {
  const { running, error, at, report } = verification.value;
  const found = findings();
  const button = running ? (
    <Button onClick={() => running.abort()}>{t("Cancel")}</Button>
  ) : (
    <Button icon={ShieldCheck} kind="primary" onClick={verify}>
      {t("Verify now")}
    </Button>
  );
  return (
    <Card title={t("Verify the stored data")} actions={button}>
      <p class="muted">
        {t("Compares every row, index and earlier version with the chain of commits. It changes nothing and blocks nobody.")}
      </p>
      {running && <Progress>{t("Verifying…")}</Progress>}
      <Problem error={error} />
      {report && !running && (
        <>
          {found.length ? (
            <Notice kind="wrong">{t("The stored data does not match what was committed.")}</Notice>
          ) : (
            <Notice kind="good">{t("Everything matches. Verified {when}.", { when: ago(at!) })}</Notice>
          )}
          <Listing
            label={t("Findings")}
            head={[t("State"), t("Shard"), `>${t("Block")}`, t("Where"), t("What")]}
            rows={report.map((each) => [
              each.state === "finding" ? (
                <Badge kind="wrong">{t("mismatch")}</Badge>
              ) : each.state === "ok" ? (
                <Badge kind="good">{t("matches")}</Badge>
              ) : (
                <Badge>{t("note")}</Badge>
              ),
              each.shard === "-1" ? "" : each.shard,
              each.block === "0" ? "" : each.block,
              each.table.includes(".") ? (
                <a href={findingLink(each.table, each.key)}>
                  {each.table} {each.key}
                </a>
              ) : (
                each.table
              ),
              each.what,
            ])}
          />
        </>
      )}
      <Code sql={VERIFY} />
    </Card>
  );
}

function Checkpoints() {
  const loaded = useLoad((signal) => records(CHECKPOINTS, { signal }), []);
  const action = useAction();
  const sign = () => action.run(() => written(query("CALL fauna.checkpoint()")).then(loaded.reload));
  const saveKey = () => action.run(async () => download("key.pem", [(await records("CALL fauna.checkpoint_key()"))[0].pem]));
  const actions = (
    <>
      <Button icon={Download} onClick={saveKey}>
        {t("Public key")}
      </Button>
      <Button icon={Plus} disabled={action.busy} onClick={sign}>
        {t("Sign a checkpoint")}
      </Button>
    </>
  );
  return (
    <Card title={t("Checkpoints")} actions={actions}>
      <p class="muted">
        {t("A checkpoint signs the whole history up to now. Keep copies elsewhere: only those reveal a rewritten history.")}
      </p>
      <Problem error={action.error} />
      <Await from={loaded}>
        {(found) => (
          <Listing
            label={t("Checkpoints")}
            empty={t("No checkpoint has been signed yet.")}
            head={[t("Signed"), `>${t("Blocks")}`, t("Key"), t("Witness"), ""]}
            rows={found.map((each) => [
              shortTime(parseUtc(each.made_at)),
              count(Number(each.blocks)),
              <code>{each.key_id}</code>,
              each.exported === "1" ? (
                <Badge kind="good">{t("delivered")}</Badge>
              ) : each.problem ? (
                <span class="wrong-text">{each.problem}</span>
              ) : (
                <span class="muted">{t("not sent")}</span>
              ),
              <span class="row end small">
                <Button
                  icon={Download}
                  onClick={() => download(`checkpoint-${each.made_at.slice(0, 19).replace(/\D/g, "")}.json`, [each.checkpoint])}
                >
                  {t("Download")}
                </Button>
              </span>,
            ])}
          />
        )}
      </Await>
      <Code sql={`CALL fauna.checkpoint();\n${CHECKPOINTS};`} />
    </Card>
  );
}

export default function Trust() {
  const missing = lacks("history");
  return (
    <Page title={t("Trust")}>
      {missing ? <Empty icon={ShieldCheck} text={missing} /> : [<Verification />, <Checkpoints />]}
      <Card
        title={t("Check a proof")}
        actions={
          <a class="button" href="verify.html" download="verify.html">
            <Download aria-hidden />
            verify.html
          </a>
        }
      >
        <p class="muted">
          {t(
            "To get a proof, choose Prove in a row's history. A page from this server proves nothing against this server: for that, keep verify.html and open it from your disk.",
          )}
        </p>
        <Checker result={ServerResult} />
      </Card>
    </Page>
  );
}
