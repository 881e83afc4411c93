// The Backups screen: the span that can be restored, and the command that restores a moment.
import { Archive } from "lucide-preact";
import { useState } from "preact/hooks";
import { loadCommits } from "../history/commits";
import { errno, me, records } from "../lib/api";
import { restoreCommand, spansOf } from "../lib/backups";
import { size } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { params, setParams, timeParam } from "../lib/route";
import { shellWord, text } from "../lib/sql";
import { parseTime, parseUtc, shortTime, zoneName } from "../lib/time";
import { Await, Badge, bind, Button, Card, Checkbox, Code, Field, Listing, Notice, Page, Problem, Progress } from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";

function Restorable({ directory, status }: { directory: string; status: string }) {
  const sql = `CALL fauna.backup_runs(${text(directory)})`;
  const loaded = useLoad(
    async (signal) => {
      const runs = await records(sql, { signal, logged: null });
      const last = parseUtc(runs.at(-1)!.until);
      const later = await loadCommits({ limit: 1, since: last + 1 }, signal).catch((problem) => {
        if (errno(problem) !== 1235) throw problem;
        return { commits: [], next: undefined, until: last }; // a cluster without history cannot list its commits
      });
      return { runs, unsaved: later.commits.length > 0 || later.next !== undefined, now: later.until };
    },
    [directory],
    { refresh: `${status} ${revision.value}` },
  );
  return (
    <Await from={loaded}>
      {({ runs, unsaved, now }) => {
        const saved = spansOf(runs);
        const [first, last] = [saved[0].since, saved.at(-1)!.until];
        const spans = unsaved ? [...saved, { since: last, until: now, state: "unsaved" as const }] : saved;
        const end = spans.at(-1)!.until;
        const chosen = timeParam(params.value.time) ?? last;
        const possible = spans.some((span) => span.state === "saved" && span.since <= chosen && chosen <= span.until);
        const choose = (us: number) => us > 0 && setParams({ time: String(us) }, true);
        const share = (us: number) => `${(100 * us) / (end - first || 1)}%`;
        return (
          <>
            <Card title={t("Restorable span")}>
              <p>{t("From {from} to {to}.", { from: shortTime(first), to: shortTime(last) })}</p>
              <div class="track backup-track">
                <div class="span" aria-hidden>
                  {spans.map((span) => (
                    <i
                      class={span.state === "saved" ? "saved" : "gap"}
                      style={{ left: share(span.since - first), width: share(span.until - span.since) }}
                    />
                  ))}
                </div>
                <input
                  type="range"
                  min={0}
                  max={1000}
                  value={(1000 * (chosen - first)) / (end - first || 1)}
                  aria-label={t("Moment to restore")}
                  aria-valuetext={shortTime(chosen)}
                  onInput={(event) => choose(first + Math.round((event.currentTarget.valueAsNumber / 1000) * (end - first)))}
                />
              </div>
              {spans
                .filter((span) => span.state === "unsaved" || span.state === "damaged")
                .map((span) => (
                  <Notice kind="wrong">
                    {span.state === "unsaved"
                      ? t("The commits since {from} are in no backup yet.", { from: shortTime(last) })
                      : t("Files are missing or damaged from {from} to {to}.", {
                          from: shortTime(span.since),
                          to: shortTime(span.until),
                        })}
                  </Notice>
                ))}
              <div class="fields">
                <Field label={`${t("Moment to restore")} (${zoneName()})`}>
                  <input
                    type="datetime-local"
                    step={1}
                    {...bind(shortTime(chosen).replace(" ", "T"), (typed) => choose(parseTime(typed)))}
                  />
                </Field>
              </div>
              {possible ? (
                <Code text={restoreCommand(directory, chosen, spans, me.value!.deployment === "cluster")} />
              ) : (
                <Notice kind="warning">{t("This moment cannot be restored from the backup.")}</Notice>
              )}
            </Card>
            <Card title={t("Runs")}>
              <Listing
                label={t("Runs")}
                head={[t("Time"), t("Kind"), `>${t("Size")}`, t("Files")]}
                rows={runs
                  .slice(-15)
                  .reverse()
                  .map((run) => [
                    shortTime(parseUtc(run.until)),
                    run.kind === "full" ? t("full copy") : t("new commits"),
                    size(Number(run.bytes)),
                    run.problem ? <span class="wrong-text">{run.problem}</span> : <Badge kind="good">{t("present")}</Badge>,
                  ])}
              />
              <p class="muted">{t("This page checks that the files are present. To check their contents, run:")}</p>
              <Code text={`faunadb backup verify ${shellWord(directory)}`} />
              <Code sql={sql} />
            </Card>
          </>
        );
      }}
    </Await>
  );
}

export default function Backups() {
  const loaded = useLoad(
    async (signal) =>
      Promise.all(
        ["backup_status", "archive_status"].map(
          async (each) => (await records(`CALL fauna.${each}()`, { signal, logged: null }))[0],
        ),
      ),
    [],
    { everyMs: 2000, refresh: revision.value },
  );
  const [starting, setStarting] = useState(false);
  const [typed, setTyped] = useState<string>();
  const [full, setFull] = useState(false);
  if (!loaded.value) return <Page title={t("Backups")}>{loaded.error ? <Problem error={loaded.error} /> : <Progress />}</Page>;

  const [manual, archive] = loaded.value;
  const directory = params.value.dir ?? (archive.target || manual.target);
  const target = typed ?? directory;
  const running = loaded.value.find((each) => each.state === "running");
  const actions = (
    <Button icon={Archive} kind="primary" disabled={!target || manual.state === "running"} onClick={() => setStarting(true)}>
      {t("Back up now")}
    </Button>
  );
  return (
    <Page title={t("Backups")}>
      {!archive.target && (
        <Notice kind="warning">
          {t("Continuous archiving is off. Set archive_target in faunadb.toml to back up every minute.")}
        </Notice>
      )}
      {loaded.value
        .filter((each) => each.problem && each.state !== "stopped")
        .map((each) => (
          <Notice kind={each.state === "failed" ? "wrong" : "warning"}>{each.problem}</Notice>
        ))}
      {me.value!.deployment === "cluster" && (
        <p class="muted">{t("This page shows the backups of the query node that serves it, on that node's disk.")}</p>
      )}
      <form
        class="row bottom"
        onSubmit={(event) => (event.preventDefault(), setParams({ dir: target || undefined, time: undefined }))}
      >
        <Field label={t("Backup directory on the server")}>
          <input class="mono" size={44} placeholder="/var/backups/faunadb" {...bind(target, setTyped)} />
        </Field>
        <Button type="submit" disabled={!target}>
          {t("Show")}
        </Button>
        {actions}
      </form>
      {running && (
        <Progress>{`${running.what} ${running.total === "0" ? "" : `${Math.round((100 * Number(running.done)) / Number(running.total))} %`}`}</Progress>
      )}
      {directory && running?.target !== directory && (
        <Restorable directory={directory} status={`${manual.number} ${archive.number}`} />
      )}
      {!directory && (
        <p class="muted">
          {t("This server has taken no backup since it started. Name a directory to see an earlier backup, or to take one.")}
        </p>
      )}
      {starting && (
        <RunDialog
          title={t("Back up now")}
          sql={`CALL fauna.backup(${text(target)}${full ? ", 1" : ""})`}
          verb={t("Start")}
          close={() => setStarting(false)}
          done={() => (loaded.reload(), setParams({ dir: target, time: undefined }))}
        >
          <Checkbox checked={full} set={setFull}>
            {t("Take a full copy, not only the new commits")}
          </Checkbox>
        </RunDialog>
      )}
    </Page>
  );
}
