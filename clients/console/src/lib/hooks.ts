// Hooks for loading data and running actions.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { toast } from "../ui/kit";
import { errno, INTERRUPTED } from "./api";
import { t } from "./i18n";

export interface Loaded<T> {
  value?: T;
  error?: Error;
  loading: boolean;
  reload(): void;
}

/**
 * Load a value whenever `inputs` change. A value is never returned for other inputs than its own. A change of `refresh`,
 * or the end of `everyMs` while the page is visible, loads again and keeps the old value meanwhile.
 */
export function useLoad<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: unknown[],
  { refresh, everyMs }: { refresh?: unknown; everyMs?: number } = {},
): Loaded<T> {
  const [state, setState] = useState<{ inputs?: unknown[]; value?: T; error?: Error; loading: boolean }>({ loading: true });
  const [round, setRound] = useState(0);
  const reload = () => setRound((each) => each + 1);
  const progress = useRef({ running: false, outdated: false, refresh }).current;
  // A refresh waits for the running load, so that frequent commits cannot keep a slow one from finishing.
  useLayoutEffect(() => {
    if (progress.refresh === refresh) return;
    progress.refresh = refresh;
    if (progress.running) progress.outdated = true;
    else reload();
  }, [refresh]);
  useLayoutEffect(() => {
    Object.assign(progress, { running: true, outdated: false });
    const abort = new AbortController();
    let timer: number | undefined;
    const later = () => (timer = window.setTimeout(() => (document.hidden ? later() : reload()), everyMs));
    const settle = (outcome: { value?: T; error?: Error }) => {
      if (abort.signal.aborted) return;
      setState({ inputs, loading: false, ...outcome });
      progress.running = false;
      if (progress.outdated) reload();
      else if (everyMs) later();
    };
    setState((old) => ({ ...old, loading: true }));
    load(abort.signal).then(
      (value) => settle({ value }),
      (error) => settle({ error }),
    );
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [...inputs, round]);
  const own = state.inputs?.every((each, index) => Object.is(each, inputs[index]));
  return own ? { ...state, reload } : { loading: true, reload };
}

/** Return the report of an action that has succeeded, perhaps although the user has cancelled it. */
export const outcomeText = (text: string, cancelled: AbortSignal) =>
  cancelled.aborted ? `${t("It was too late to cancel.")} ${text}` : text;

export type Action = ReturnType<typeof useAction>;

/**
 * Track one action at a time: whether it is running, and its error. `cancel` only asks the action to stop, so it may still
 * succeed. The error of an action that has outlived its component becomes a toast.
 */
export function useAction() {
  const [state, setState] = useState<{ busy: boolean; cancelled?: boolean; error?: Error }>({ busy: false });
  const own = useRef<{ running?: AbortController; isGone?: boolean }>({}).current;
  useEffect(() => () => void (own.isGone = true), []);
  async function run(action: (cancelled: AbortSignal) => Promise<unknown>) {
    if (own.running) return;
    const { signal } = (own.running = new AbortController());
    setState({ busy: true });
    try {
      await action(signal);
      setState({ busy: false });
    } catch (error) {
      const cancelled = signal.aborted && errno(error) === INTERRUPTED;
      setState(cancelled ? { busy: false, cancelled } : { busy: false, error: error as Error });
      if (cancelled) toast(t("Cancelled. Nothing was changed."));
      else if (own.isGone) toast((error as Error).message, undefined, true);
    }
    own.running = undefined;
  }
  function cancel() {
    own.running?.abort();
    setState((old) => ({ ...old, cancelled: old.busy }));
  }
  return { ...state, run, cancel };
}

/** Return a ref and the current size of its element. */
export function useSize<T extends Element>() {
  const ref = useRef<T>(null);
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const element = ref.current!;
    const measure = () => setSize({ width: element.clientWidth, height: element.clientHeight });
    const observer = new ResizeObserver(() => requestAnimationFrame(measure));
    measure();
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return [ref, size] as const;
}

export function useKey(handle: (event: KeyboardEvent) => void) {
  const latest = useRef(handle);
  latest.current = handle;
  useEffect(() => {
    const listener = (event: KeyboardEvent) => latest.current(event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, []);
}
