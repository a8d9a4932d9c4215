/** Notices that a node is dead which was asked something: its machine may be gone without a word. */
import type { Runtime } from "./runtime.ts";

/** Without an answer for this long, the node is asked whether it lives. SQL never blocks that answer. */
const PROBE_AFTER_MS = 1_000;
/** A healthy node answers in milliseconds; one whose machine is overloaded in a second or two. */
const PROBE_MS_MAX = 3_000;
/** Meanwhile other nodes are asked this often who leads. */
const ASK_OTHERS_MS = 250;

export interface ProbeOptions {
  readonly url: string;
  /** Another node names another leader. Present when this one was asked because it led. */
  readonly isReplaced: ((signal: AbortSignal) => Promise<boolean>) | undefined;
  readonly onDead: () => void;
  /** Of a call that is to wait: ask only after so long, and again. */
  readonly patienceMs?: number | undefined;
}

/** One question whether a node lives, for all requests that wait for it. */
interface Probe {
  readonly end: AbortController;
  readonly listeners: Set<(isAlive: boolean) => void>;
}

/**
 * While requests are out, asks `/livez` from time to time. A node counts as dead when it answers neither that nor anything else, and at
 * once when others have another leader by then. All requests of a client share a probe: a thousand probes would keep a busy node from
 * answering any.
 */
export class Probes {
  readonly #runtime: Runtime;
  /** By URL, as both below. */
  readonly #running = new Map<string, Probe>();
  readonly #respondedMs = new Map<string, number>();

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** The node has answered some request. */
  onResponse(url: string): void {
    this.#respondedMs.set(url, this.#runtime.nowMs());
    this.#end(url, true);
  }

  /** Watches the node of one request. @returns ends it */
  watch({ url, isReplaced, onDead, patienceMs = PROBE_AFTER_MS }: ProbeOptions): () => void {
    const runtime = this.#runtime;
    const listener = (isAlive: boolean): void => {
      if (isAlive) stopTimer = runtime.startTimer(patienceMs, look);
      else onDead();
    };
    const look = (): void => {
      const unresponsiveMs = runtime.nowMs() - (this.#respondedMs.get(url) ?? -Infinity);
      if (unresponsiveMs < PROBE_AFTER_MS) {
        stopTimer = runtime.startTimer(PROBE_AFTER_MS - unresponsiveMs, look);
      } else (this.#running.get(url) ?? this.#start(url, isReplaced)).listeners.add(listener);
    };
    let stopTimer = runtime.startTimer(patienceMs, look);
    return () => {
      stopTimer();
      const listeners = this.#running.get(url)?.listeners;
      if (listeners?.delete(listener) && listeners.size === 0) this.#end(url, true);
    };
  }

  #start(url: string, isReplaced: ProbeOptions["isReplaced"]): Probe {
    const runtime = this.#runtime;
    const probe: Probe = { end: new AbortController(), listeners: new Set() };
    const { signal } = probe.end;
    const end = (isAlive: boolean): void => void (signal.aborted || this.#end(url, isAlive));
    const after = (ms: number, callback: () => void): void => {
      if (!signal.aborted) signal.addEventListener("abort", runtime.startTimer(ms, callback));
    };
    const askOthers = async (): Promise<void> => {
      if (await isReplaced?.(signal)) end(false);
      else after(ASK_OTHERS_MS, askOthers);
    };
    this.#running.set(url, probe);
    after(PROBE_MS_MAX, () => end(false));
    if (isReplaced !== undefined) after(ASK_OTHERS_MS, askOthers);
    void this.#isAlive(url, signal).then((isAlive) => isAlive ? this.onResponse(url) : end(false));
    return probe;
  }

  async #isAlive(url: string, signal: AbortSignal): Promise<boolean> {
    try {
      const response = await this.#runtime.fetch(`${url}/livez`, { signal, redirect: "error" });
      await response.body?.cancel();
      return true;
    } catch {
      return false;
    }
  }

  #end(url: string, isAlive: boolean): void {
    const probe = this.#running.get(url);
    this.#running.delete(url);
    probe?.end.abort();
    for (const listener of probe?.listeners ?? []) listener(isAlive);
  }
}

/** Whether a node answers a request whose answer nobody wants to read: browsers let pages send those anywhere. */
export async function respondsBlindly(runtime: Runtime, url: string): Promise<boolean> {
  const end = new AbortController();
  const stopTimer = runtime.startTimer(PROBE_MS_MAX, () => end.abort());
  try {
    await runtime.fetch(`${url}/livez`, { mode: "no-cors", signal: end.signal });
    return true;
  } catch {
    return false;
  } finally {
    stopTimer();
  }
}
