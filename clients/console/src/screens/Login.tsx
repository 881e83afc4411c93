// Logging in, and changing one's own password, which also logs in anew.
import { useState } from "preact/hooks";
import { errno, loginProblem, type Me, me, request } from "../lib/api";
import { useAction } from "../lib/hooks";
import { t } from "../lib/i18n";
import { bind, Button, Dialog, Field, Notice, Problem, toast } from "../ui/kit";
import { Logo, Preferences } from "../ui/Preferences";

export const isExpired = (error: unknown) => errno(error) === 1820 || errno(error) === 1862;

async function logIn(user: string, password: string, changed?: NewPassword) {
  if (changed && changed.first !== changed.second) throw new Error(t("The two new passwords differ."));
  try {
    me.value = await request<Me>("POST", "login", { user, password, new_password: changed?.first });
    loginProblem.value = undefined;
  } catch (error) {
    if (errno(error) === 1045) throw new Error(t("The user name or the password is wrong."));
    throw errno(error) === 4151 ? new Error(t("This account is locked.")) : error;
  }
}

interface NewPassword {
  first: string;
  second: string;
}

const NewPasswordFields = ({ value, set }: { value: NewPassword; set(value: NewPassword): void }) => (
  <>
    <Field label={t("New password")}>
      <input type="password" required autocomplete="new-password" {...bind(value.first, (first) => set({ ...value, first }))} />
    </Field>
    <Field label={t("Repeat it")}>
      <input
        type="password"
        required
        autocomplete="new-password"
        {...bind(value.second, (second) => set({ ...value, second }))}
      />
    </Field>
  </>
);

/** `expiredUser` has logged in, but may do nothing before changing the password. */
export function Login({ expiredUser }: { expiredUser?: string }) {
  const [user, setUser] = useState(expiredUser ?? "");
  const [password, setPassword] = useState("");
  const [changed, setChanged] = useState(expiredUser === undefined ? undefined : { first: "", second: "" });
  const action = useAction();
  const submit = (event: Event) => {
    event.preventDefault();
    loginProblem.value = undefined;
    void action.run(() =>
      logIn(user, password, changed).catch((error) =>
        isExpired(error) && !changed ? setChanged({ first: "", second: "" }) : Promise.reject(error),
      ),
    );
  };
  const leave = () => action.run(async () => (me.value?.account && (await request("POST", "logout", {})), location.reload()));
  return (
    <main class="login">
      <form class="card" onSubmit={submit}>
        <h1 class="row">
          <Logo /> FaunaDB
        </h1>
        {changed ? (
          <Notice kind="warning">{t("Your password has expired. Choose a new one.")}</Notice>
        ) : (
          <p class="muted">{t("See what happened, take it back, prove it.")}</p>
        )}
        <Field label={t("User")}>
          <input required autofocus readOnly={!!changed} autocomplete="username" autocapitalize="off" {...bind(user, setUser)} />
        </Field>
        <Field label={changed ? t("Current password") : t("Password")}>
          <input type="password" autocomplete="current-password" {...bind(password, setPassword)} />
        </Field>
        {changed && <NewPasswordFields value={changed} set={setChanged} />}
        <Problem error={action.error ?? loginProblem.value} />
        <Button type="submit" kind="primary" disabled={action.busy}>
          {changed ? t("Change password") : t("Log in")}
        </Button>
        {changed && <Button onClick={leave}>{t("Cancel")}</Button>}
        {me.value?.logins.includes("token") && (
          <p class="muted small">
            {t("Or press Enter in the terminal where the console runs, and open the link that it prints.")}
          </p>
        )}
      </form>
      <Preferences />
    </main>
  );
}

export function PasswordDialog({ close }: { close(): void }) {
  const [password, setPassword] = useState("");
  const [changed, setChanged] = useState({ first: "", second: "" });
  const action = useAction();
  const submit = () => action.run(() => logIn(me.value!.user!, password, changed).then(() => (close(), toast(t("Done.")))));
  const actions = (
    <Button type="submit" kind="primary" disabled={action.busy}>
      {t("Change password")}
    </Button>
  );
  return (
    <Dialog title={t("Change password")} close={close} submit={submit} actions={actions}>
      <Field label={t("Current password")}>
        <input type="password" autocomplete="current-password" {...bind(password, setPassword)} />
      </Field>
      <NewPasswordFields value={changed} set={setChanged} />
      <p class="muted">{t("This ends the account's other logins and its API tokens.")}</p>
      <Problem error={action.error} />
    </Dialog>
  );
}
