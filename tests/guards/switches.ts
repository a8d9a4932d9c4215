/** Makes a process load the sources that `withSwitches` has prepared, and defines the functions that they call. */
import { registerHooks } from "node:module";

/** The variable that names the directory with a trial's `SHARED_FILES`. */
export const TRIAL_VARIABLE = "GUARDS_TRIAL";
/** The files through which a trial controls the programs that its tests start. */
export const SHARED_FILES = { sources: "sources.json", active: "active", reached: "reached" } as const;

/** The source to load for each of these file URLs. */
export type Sources = Readonly<Record<string, string>>;

/** @param isEdited is called whenever an edit would change a value or skip a statement */
export function loadWithSwitches(sources: Sources, isEdited: (id: number) => boolean): void {
  const forcedValue = (id: number, forced: boolean, value: unknown): unknown =>
    Boolean(value) !== forced && isEdited(id) ? forced : value;
  Object.assign(globalThis, { isEdited, forcedValue });
  registerHooks({
    load: (url, context, next) => {
      const source = sources[url];
      return source === undefined ? next(url, context) : { format: "module", source, shortCircuit: true };
    },
  });
}

/** Returns the Deno options that let a program run the current trial's edit. There are none outside a trial. */
export function trialOptions(): string[] {
  return Deno.env.has(TRIAL_VARIABLE) ? [`--preload=${new URL("preload.ts", import.meta.url)}`] : [];
}
