// The Backups screen: the span that can be restored, and the command that restores a moment.
import { Archive } from "lucide-preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { loadCommits } from "../history/commits";
import { errno, me, type Named, records } from "../lib/api";
import { periodOf, restoreCommand } from "../lib/backups";
import { size } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { params, setParams, timeParam } from "../lib/route";
import { shellWord, text } from "../lib/sql";
import { parseTime, parseUtc, shortTime, zoneName } from "../lib/time";
import { Await, Badge, bind, Button, Card, Checkbox, Code, Field, Listing, Notice, Page, Problem, Progress } from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";

const PERIODS_SHOWN = 5;

function Runs({ runs, directory, sql }: { runs: Named[]; directory: string; sql: string }) {
  return (
    <Card title={t("Runs")}>
      <Listing
        label={t("Runs")}
        head={[t("Time"), t("Kind"), `>${t("Size")}`, t("Files")]}
        rows={runs
          .filter((run, at) => run.problem || at >= runs.length - 15)
          .slice(-50)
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
  );
}

function Restorable({ directory, status }: { directory: string; status: string }) {
  const [periodsSql, runsSql] = ["periods", "runs"].map((each) => `CALL fauna.backup_${each}(${text(directory)})`);
  const loaded = useLoad(
    async (signal) => {
      const periods = (await records(periodsSql, { signal, logged: null })).map(periodOf);
      const runs = await records(runsSql, { signal, logged: null });
      const last = periods.at(-1)?.until ?? 0;
      const later = await loadCommits({ limit: 1, since: last + 1 }, signal).catch((problem) => {
        if (errno(problem) !== 1235) throw problem;
        return { commits: [], next: undefined, until: last }; // a cluster without history cannot list its commits
      });
      return { periods, runs, unsaved: later.commits.length > 0 || later.next !== undefined, now: later.until };
    },
    [directory],
    { refresh: `${status} ${revision.value}`, everyMs: 30_000 },
  );
  return (
    <Await from={loaded}>
      {({ periods, runs, unsaved, now }) => {
        const listing = <Runs runs={runs} directory={directory} sql={`${periodsSql};\n${runsSql};`} />;
        if (!periods.length) return [<Notice kind="wrong">{t("No moment can be restored from this backup.")}</Notice>, listing];
        const [first, last] = [periods[0].since, periods.at(-1)!.until];
        const end = unsaved ? now : last;
        const gaps = periods.map(({ until }, at) => ({ since: until, until: periods[at + 1]?.since ?? end }));
        const chosen = timeParam(params.value.time) ?? last;
        const possible = periods.some(({ since, until }) => since <= chosen && chosen <= until);
        const choose = (us: number) => us > 0 && setParams({ time: String(us) }, true);
        // The field has whole seconds, and a period may begin within the one that is displayed for it.
        const chooseSecond = (us: number) => choose(periods.find(({ since }) => us <= since && since < us + 1e6)?.since ?? us);
        const share = (us: number) => `${(100 * us) / (end - first || 1)}%`;
        return (
          <>
            <Card title={t("Restorable span")}>
              {periods.slice(-PERIODS_SHOWN).map(({ since, until }) => (
                <div class="row">
                  {t("From {from} to {to}.", { from: shortTime(since), to: shortTime(until) })}
                  {periods.length > 1 && (
                    <Button kind="quiet" onClick={() => choose(until)}>
                      {t("Choose its end")}
                    </Button>
                  )}
                </div>
              ))}
              <div class="track backup-track">
                <div class="span" aria-hidden>
                  {[...gaps, ...periods]
                    .filter((span) => span.since < span.until || periods.includes(span))
                    .map((span) => (
                      <i
                        class={periods.includes(span) ? "saved" : "gap"}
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
              {unsaved && (
                <Notice kind="wrong">{t("The commits since {from} are in no backup yet.", { from: shortTime(last) })}</Notice>
              )}
              {runs.some((run) => run.problem) && (
                <Notice kind="wrong">{t("Some runs have problems; see the list below.")}</Notice>
              )}
              <div class="fields">
                <Field label={`${t("Moment to restore")} (${zoneName()})`}>
                  <input
                    type="datetime-local"
                    step={1}
                    {...bind(shortTime(chosen).replace(" ", "T"), (typed) => chooseSecond(parseTime(typed)))}
                  />
                </Field>
              </div>
              {possible ? (
                <Code text={restoreCommand(directory, chosen, periods, me.value!.deployment === "cluster")} />
              ) : (
                <Notice kind="warning">{t("This moment cannot be restored from the backup.")}</Notice>
              )}
            </Card>
            {listing}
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
  useLayoutEffect(() => setTyped(undefined), [params.value.dir]);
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
          {t("Continuous archiving is off. Set archive_target in faunadb.toml to back up continuously.")}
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
