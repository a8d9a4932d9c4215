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

/**
 * Handles SIGQUIT until the command starts. Many images name it as their stop signal, and Linux discards it if a
 * container's first process has no handler. Like SIGINT, it is handled even if a shell's `&` has disabled it.
 */
export class QuitSignal {
  readonly #wasIgnored = isIgnored("SIGQUIT");
  readonly #listener: () => void;

  constructor(listener: () => void) {
    this.#listener = listener;
    Deno.addSignalListener("SIGQUIT", listener);
  }

  /** Runs `start`, which installs its own handler. If the caller ignored the signal, the command ignores it too. */
  async handOver<T>(start: () => Promise<T>): Promise<T> {
    if (this.#wasIgnored) libc.signal(constants.signals.SIGQUIT, Deno.UnsafePointer.create(SIG_IGN));
    const started = await start();
    Deno.removeSignalListener("SIGQUIT", this.#listener);
    return started;
  }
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
  if (!isIgnored(signal)) Deno.addSignalListener(signal, listener);
}

function isIgnored(signal: Signal): boolean {
  const action = new BigUint64Array(32);
  libc.sigaction(constants.signals[signal], null, action);
  return action[0] === SIG_IGN;
}
