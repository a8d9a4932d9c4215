import { constants } from "node:os";
import { ignoreDebuggerSignal } from "../../../core/host/debugger_signal.ts";
import { libc } from "./libc.ts";

export type Signal = Deno.Signal & keyof typeof constants.signals;

const SIG_IGN = 1n;
const SIG_UNBLOCK = 1;
/** The longest delay of SIGUSR1. */
const POLL_MS = 250;
/** Terminals and reload commands send these signals. Only the owner handles them otherwise. */
export const FATAL_SIGNALS = ["SIGHUP", "SIGUSR2"] as const;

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

/**
 * Delays the signals that would kill the process, so that it can uncover its directory first. Disposing of this object
 * delivers such a signal again, so the caller sees the same exit status.
 */
export class FatalSignals implements Disposable {
  readonly #listeners = new Map<Signal, () => void>();
  #received: Signal | undefined;

  /** @param stop makes the process dispose of this object soon */
  constructor(stop: () => void) {
    // A container's first process could not deliver them again, because Linux discards them there.
    for (const signal of Deno.pid === 1 ? [] : FATAL_SIGNALS.filter((each) => !isIgnored(each))) {
      const listener = (): void => {
        this.#received ??= signal;
        stop();
      };
      this.#listeners.set(signal, listener);
      Deno.addSignalListener(signal, listener);
    }
  }

  /** Leaves later signals to other handlers. */
  release(): void {
    for (const [signal, listener] of this.#listeners) Deno.removeSignalListener(signal, listener);
    this.#listeners.clear();
  }

  [Symbol.dispose](): void {
    if (this.#received === undefined) return;
    libc.signal(constants.signals[this.#received], null);
    libc.kill(Deno.pid, constants.signals[this.#received]);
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
