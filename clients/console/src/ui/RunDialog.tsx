// A dialog that shows statements and runs them when the user confirms.
import type { ComponentChildren } from "preact";
import { offerUndo } from "../history/undo";
import { warningsOf } from "../lib/api";
import { outcomeText, useAction } from "../lib/hooks";
import { t } from "../lib/i18n";
import { type Session, writing } from "../lib/session";
import { Button, Code, Dialog, Problem, toast } from "./kit";

interface Props {
  title: string;
  /** The statement, or several; undefined while the form is incomplete. */
  sql: string | string[] | undefined;
  /** The statement as it is shown and logged, if `sql` contains a secret. */
  shown?: string;
  verb: string;
  danger?: boolean;
  wide?: boolean;
  /** Whether to offer Undo afterwards. */
  undoable?: boolean;
  close(): void;
  done?(): void;
  children?: ComponentChildren;
}

export function RunDialog({ title, sql, shown, verb, danger, wide, undoable, close, done, children }: Props) {
  const action = useAction();
  const statements = [sql ?? []].flat();
  async function run(session: Session) {
    for (const each of statements.slice(0, -1)) await session.run(each);
    return session.run(statements.at(-1)!, { logged: shown });
  }
  const submit = () =>
    action.run(async (cancelled) => {
      const reply = await writing(cancelled, run, { schema: true });
      const outcome = [outcomeText(t("Done."), cancelled), ...warningsOf(reply).slice(0, 1)].join(" ");
      if (undoable && reply.last_commit) offerUndo(outcome, reply.last_commit);
      else toast(outcome, undefined, cancelled.aborted);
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
      {sql && <Code sql={shown ?? statements.join(";\n")} />}
      <Problem error={action.error} />
    </Dialog>
  );
}
