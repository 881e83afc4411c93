// A dialog that shows statements and runs them when the user confirms.
import type { ComponentChildren } from "preact";
import { warningsOf } from "../lib/api";
import { outcomeText, useAction } from "../lib/hooks";
import { t } from "../lib/i18n";
import { writing } from "../lib/session";
import { Button, Code, Dialog, Problem, toast } from "./kit";

interface Props {
  title: string;
  /** The statement; undefined while the form is incomplete. */
  sql: string | undefined;
  /** The statement as it is shown and logged, if `sql` contains a secret. */
  shown?: string;
  verb: string;
  danger?: boolean;
  wide?: boolean;
  close(): void;
  done?(): void;
  children?: ComponentChildren;
}

export function RunDialog({ title, sql, shown = sql, verb, danger, wide, close, done, children }: Props) {
  const action = useAction();
  const submit = () =>
    action.run(async (cancelled) => {
      const reply = await writing(cancelled, (session) => session.run(sql!, { logged: shown }), { schema: true });
      toast([outcomeText(t("Done."), cancelled), ...warningsOf(reply).slice(0, 1)].join(" "), undefined, cancelled.aborted);
      close();
      done?.();
    });
  const actions = (
    <Button type="submit" kind={danger ? "danger" : "primary"} disabled={!sql || action.busy}>
      {verb}
    </Button>
  );
  return (
    <Dialog title={title} close={close} submit={submit} action={action} leave={t("Cancel")} actions={actions} wide={wide}>
      {children}
      {sql && <Code sql={shown} />}
      <Problem error={action.error} />
    </Dialog>
  );
}
