// The entry point: logs in with the link's one-time token, if there is one, and shows the console.
import { render } from "preact";
import { App, loginProblem } from "./App";
import { type Me, me, request } from "./lib/api";
import { preferredLanguage, setLanguage } from "./lib/i18n";
import { go } from "./lib/route";

async function logIn() {
  const token = /^#token=([^&]+)/.exec(location.hash)?.[1];
  if (token) go("#/", true);
  try {
    const known = await request<Me>("GET", "me");
    me.value =
      token && !known.user
        ? await request<Me>("POST", "login", { token }).catch((error) => ((loginProblem.value = error), known))
        : known;
  } catch (error) {
    loginProblem.value = error as Error;
  }
}

addEventListener("hashchange", () => location.hash.startsWith("#token=") && logIn());
void Promise.all([logIn(), setLanguage(preferredLanguage(), false)]).then(() => render(<App />, document.getElementById("app")!));
