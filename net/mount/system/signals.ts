import { constants } from "node:os";
import { libc } from "./libc.ts";

export type Signal = Deno.Signal & keyof typeof constants.signals;

const SIG_IGN = 1n;
/** The longest delay of SIGUSR1. */
const POLL_MS = 250;

/**
 * Deno opens its debugger's port on SIGUSR1, even if the program listens for that signal, and has no option against
 * it. This function replaces Deno's handler with `alarm`, which is safe in a handler and leaves a trace that
 * `onSignal` polls for.
 */
export function disableDebuggerSignal(): void {
  // Deno installs its handler only once, so it must do that first.
  Deno.addSignalListener("SIGUSR1", () => {});
  Deno.addSignalListener("SIGALRM", () => {});
  libc.signal(constants.signals.SIGUSR1, libc.alarmAddress);
}

/** Handles a signal, unless the caller ignores it, as `nohup` does. */
export function onSignal(signal: Signal, listener: () => void): void {
  if (signal === "SIGUSR1") {
    libc.alarm(0);
    return Deno.unrefTimer(setInterval(() => {
      if (libc.alarm(0) > 0) listener();
    }, POLL_MS));
  }
  const action = new BigUint64Array(32);
  libc.sigaction(constants.signals[signal], null, action);
  if (action[0] !== SIG_IGN) Deno.addSignalListener(signal, listener);
}
