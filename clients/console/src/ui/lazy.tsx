// Components whose code is fetched at their first use.
import type { ComponentType } from "preact";
import { useLoad } from "../lib/hooks";
import { Problem, Progress } from "./kit";

export function lazy<P extends object>(load: () => Promise<{ default: ComponentType<P> }>) {
  let Loaded: ComponentType<P> | undefined;
  return function Lazy(props: P) {
    const { error } = useLoad(async () => void (Loaded ??= (await load()).default), []);
    return Loaded ? <Loaded {...props} /> : error ? <Problem error={error} /> : <Progress />;
  };
}
