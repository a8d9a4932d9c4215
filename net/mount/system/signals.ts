import { constants } from "node:os";
import { ignoreDebuggerSignal } from "../../../core/host/debugger_signal.ts";
import { libc } from "./libc.ts";

export type Signal = Deno.Signal & keyof typeof constants.signals;

const SIG_IGN = 1n;
const SIG_UNBLOCK = 1;
/** The longest delay of SIGUSR1. */
const POLL_MS = 250;

/**
 * Receives SIGUSR1 without Deno's handler, which would open the debugger. The handler is `alarm`, which is safe there
 * and leaves a trace that `onSignal` polls for.
 */
export function catchUserSignal(): void {
  ignoreDebuggerSignal();
  Deno.addSignalListener("SIGALRM", () => {});
  libc.signal(constants.signals.SIGUSR1, libc.alarmAddress);
  libc.sigprocmask(SIG_UNBLOCK, signalSet("SIGUSR1"), null);
}

/** Discards a SIGUSR1 that arrived before this call. */
export function discardUserSignal(): void {
  libc.alarm(0);
}

/** Returns a `sigset_t`. */
export function signalSet(signal: Signal): BigUint64Array<ArrayBuffer> {
  const set = new BigUint64Array(16);
  set[0] = 1n << BigInt(constants.signals[signal] - 1);
  return set;
}

/** Handles a signal, unless the caller ignores it, as `nohup` does. */
export function onSignal(signal: Signal, listener: () => void): void {
  if (signal === "SIGUSR1") {
    return Deno.unrefTimer(setInterval(() => {
      if (libc.alarm(0) > 0) listener();
    }, POLL_MS));
  }
  const action = new BigUint64Array(32);
  libc.sigaction(constants.signals[signal], null, action);
  if (action[0] !== SIG_IGN) Deno.addSignalListener(signal, listener);
}
