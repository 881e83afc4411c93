// The entry point: logs in with the link's one-time token, if there is one, and shows the console.
import { render } from "preact";
import { App } from "./App";
import { loginProblem, type Me, me, request } from "./lib/api";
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

// The first click of a double click may put another control under the pointer, which the second must not operate.
let clicked: Element | null = null;
function ignoreStrayClick(event: MouseEvent) {
  const target = event.target as Element;
  const control = target.closest("label") ?? target.closest("button, a, input, summary");
  if (event.detail < 2) clicked = control;
  else if (control && control !== clicked) (event.preventDefault(), event.stopPropagation());
}
addEventListener("click", ignoreStrayClick, { capture: true });

addEventListener("hashchange", () => location.hash.startsWith("#token=") && logIn());
void Promise.all([logIn(), setLanguage(preferredLanguage(), false)]).then(() => render(<App />, document.getElementById("app")!));
