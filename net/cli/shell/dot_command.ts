/** Defines the shape of a shell dot command, with helpers for implementing one. */
import type { ShellSession } from "./shell_session.ts";

export interface DotCommand {
  /** The usage line. `…` follows an argument that can be repeated. */
  readonly usage: string;
  readonly help: string;
  /** Set if the command always uses the current state, regardless of `.asof`. */
  readonly ignoresAsOf?: true;
  /** Runs the command. A thrown error is shown to the user. */
  readonly run: (session: ShellSession, args: readonly string[], signal: AbortSignal) => Promise<void> | void;
}

export type DotCommands = readonly (readonly [name: string, command: DotCommand])[];

export function required(args: readonly string[], usage: string): string {
  const [first] = args;
  if (first === undefined || first === "") throw new Error(`Missing argument: ${usage}`);
  return first;
}

/** Changes a setting to one of its allowed values. If no value is given, prints the current value. */
export function choose<T extends string>(
  session: ShellSession,
  name: string,
  allowed: readonly T[],
  given: string | undefined,
  current: T,
  set: (value: T) => void,
): void {
  if (given === undefined) return session.results.write(`${name} ${current}\n`);
  const value = allowed.find((candidate) => candidate === given);
  if (value === undefined) {
    throw new Error(`Cannot use "${given}" for .${name}: choose ${allowed.join(", ")}`);
  }
  set(value);
}

/** Creates the dot command for an on/off setting. */
export function toggle(
  name: "headers" | "timer" | "echo" | "bail" | "changes" | "guard",
  help: string,
): readonly [string, DotCommand] {
  const run: DotCommand["run"] = (session, [given]) =>
    choose(session, name, ["on", "off"], given, session[name] ? "on" : "off", (value) => {
      session[name] = value === "on";
    });
  return [name, { usage: `.${name} [on|off]`, help, run }];
}
