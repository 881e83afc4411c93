// What the history of each table costs, and the button that frees space.
import { useState } from "preact/hooks";
import { records } from "../lib/api";
import { size } from "../lib/bytes";
import { useLoad } from "../lib/hooks";
import { t } from "../lib/i18n";
import { Await, Badge, Button, Card, Code, Listing } from "../ui/kit";
import { RunDialog } from "../ui/RunDialog";

const USAGE = "SELECT * FROM fauna.history_usage ORDER BY bytes DESC LIMIT 50";

export function Usage() {
  const loaded = useLoad((signal) => records(USAGE, { signal, logged: null }), []);
  const [compacting, setCompacting] = useState(false);
  const title = t("What history costs");
  return (
    <Card title={title} actions={<Button onClick={() => setCompacting(true)}>{t("Compact")}</Button>}>
      <Await from={loaded}>
        {(tables) => (
          <Listing
            label={title}
            head={[t("Table"), t("Kept for"), `>${t("Changes")}`, `>${t("Size")}`]}
            rows={tables.map((each) => [
              <span key="name">
                {`${each.database}.${each.table}`} {each.dropped === "1" && <Badge>{t("dropped")}</Badge>}
              </span>,
              each.retention,
              Number(each.changes).toLocaleString(),
              size(Number(each.bytes)),
            ])}
          />
        )}
      </Await>
      <Code sql={USAGE} />
      {compacting && (
        <RunDialog
          title={t("Compact")}
          sql="CALL fauna.compact()"
          verb={t("Start")}
          close={() => setCompacting(false)}
          done={loaded.reload}
        >
          <p>{t("This removes the history that is older than its retention, packs the rest and shrinks the files.")}</p>
        </RunDialog>
      )}
    </Card>
  );
}
