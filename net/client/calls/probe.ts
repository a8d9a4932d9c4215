/** Detects a node that died while a request was in flight, for example because its machine lost power. */
import { LIMITS } from "../../../core/base/limits.ts";
import type { Runtime } from "./runtime.ts";
import { probeBesidePool } from "./transport/full_pool.ts";

/**
 * How long a request waits for a response before the client probes the node. A node responds to probes
 * promptly even while it is running SQL.
 */
export const PROBE_AFTER_MS = 1_000;
/**
 * The probe timeout. A healthy node responds within milliseconds, and an overloaded one within a second or
 * two.
 */
const PROBE_MS_MAX = 3_000;
/** A node that is stopping accepts no connections, but finishes its open work within this time. */
const DRAINING_MS = LIMITS.drainMsMax + 1_000;
/** During a probe, how often the client asks the other nodes which node is the leader. */
const ASK_OTHERS_MS = 250;
/** During a probe, how often the client checks whether the probe is waiting for one of the calls' connections. */
const QUEUE_CHECK_MS = 250;
/** A browser opens this many HTTP/1.1 connections to a host. WebSockets do not count. */
const BROWSER_CONNECTIONS = 6;

export interface ProbeOptions {
  readonly url: string;
  /** Checks whether another node reports a different leader. Set only if the request was sent to the leader. */
  readonly isReplaced: ((signal: AbortSignal) => Promise<boolean>) | undefined;
  readonly onDead: () => void;
  /** The delay before the first probe and between probes. Long polls use a longer delay than other requests. */
  readonly patienceMs?: number | undefined;
  /** Whether to keep waiting for an unresponsive node until another node reports a different leader. */
  readonly outlastsPauses?: boolean;
  /** How long the request has already waited. */
  readonly waitedMs?: number;
}

type Verdict = "alive" | "unresponsive" | "replaced";

/** One liveness check, shared by all requests that are waiting for the node. */
interface Probe {
  readonly end: AbortController;
  readonly listeners: Set<(verdict: Verdict) => void>;
}

/**
 * Polls a node's `/livez` endpoint while requests to that node are in flight. The node counts as dead if it
 * responds to neither the probe nor any other request. A leader also counts as dead as soon as another node
 * reports a new leader. All requests to a node share one probe, because a busy node might be unable to handle
 * a separate probe for each request in time. A probe that waits for a free connection would prove nothing, so it is
 * sent again on a connection of its own. A node that rejects the probe's connection may be draining, and gets time
 * for that. If its process has died, the requests' own connections fail.
 */
export class Probes {
  readonly #runtime: Runtime;
  /** Both maps are keyed by node URL. */
  readonly #running = new Map<string, Probe>();
  readonly #respondedMs = new Map<string, number>();
  readonly #unresponsiveUrls: Set<string> | undefined;

  /** @param unresponsiveUrls has a node's URL from when its probe is late until it responds again */
  constructor(runtime: Runtime, unresponsiveUrls?: Set<string>) {
    this.#runtime = runtime;
    this.#unresponsiveUrls = unresponsiveUrls;
  }

  /** Records that the node responded to a request. */
  onResponse(url: string): void {
    this.#respondedMs.set(url, this.#runtime.nowMs());
    this.#unresponsiveUrls?.delete(url);
    if (this.#running.size > 0) this.#end(url, "alive");
  }

  /** Watches the node that a request was sent to. Returns a function that stops watching. */
  watch(options: ProbeOptions): () => void {
    const { url, isReplaced, onDead, outlastsPauses, patienceMs = PROBE_AFTER_MS, waitedMs = 0 } = options;
    const runtime = this.#runtime;
    const listener = (verdict: Verdict): void => {
      const keepsWaiting = verdict === "alive" || (verdict === "unresponsive" && outlastsPauses);
      if (keepsWaiting) stopTimer = runtime.startTimer(patienceMs, look);
      else onDead();
    };
    const look = (): void => {
      const unresponsiveMs = runtime.nowMs() - (this.#respondedMs.get(url) ?? -Infinity);
      if (unresponsiveMs < PROBE_AFTER_MS) {
        stopTimer = runtime.startTimer(PROBE_AFTER_MS - unresponsiveMs, look);
      } else (this.#running.get(url) ?? this.#start(url, isReplaced)).listeners.add(listener);
    };
    let stopTimer = runtime.startTimer(Math.max(0, patienceMs - waitedMs), look);
    return () => {
      stopTimer();
      const listeners = this.#running.get(url)?.listeners;
      if (listeners?.delete(listener) && listeners.size === 0) this.#end(url, "alive");
    };
  }

  #start(url: string, isReplaced: ProbeOptions["isReplaced"]): Probe {
    const runtime = this.#runtime;
    const probe: Probe = { end: new AbortController(), listeners: new Set() };
    const { signal } = probe.end;
    let isDraining = false;
    const end = (verdict: Verdict): void => void (signal.aborted || isDraining || this.#end(url, verdict));
    const after = (ms: number, callback: () => void): void => {
      if (!signal.aborted) signal.addEventListener("abort", runtime.startTimer(ms, callback));
    };
    const askOthers = async (): Promise<void> => {
      if (await isReplaced?.(signal)) end("replaced");
      else if (!isDraining) after(ASK_OTHERS_MS, askOthers);
    };
    const onLate = (): void => {
      this.#unresponsiveUrls?.add(url);
      const onResponse = (): void => this.onResponse(url);
      if (runtime.sockets !== undefined && probe.listeners.size >= BROWSER_CONNECTIONS) {
        void runtime.sockets.isAccepted(url, signal).then((isAlive) => isAlive && onResponse());
      } else if (!probeBesidePool(url, signal, onResponse)) after(QUEUE_CHECK_MS, onLate);
    };
    this.#running.set(url, probe);
    after(QUEUE_CHECK_MS, onLate);
    after(PROBE_MS_MAX, () => end("unresponsive"));
    if (isReplaced !== undefined) after(ASK_OTHERS_MS, askOthers);
    this.#request(url, signal).then(() => this.onResponse(url), (error) => {
      if (isUnreachable(error)) return end("unresponsive");
      isDraining = true;
      after(DRAINING_MS, () => this.#end(url, "unresponsive"));
    });
    return probe;
  }

  async #request(url: string, signal: AbortSignal): Promise<void> {
    const response = await this.#runtime.fetch(`${url}/livez`, { signal, redirect: "manual" });
    await response.body?.cancel();
  }

  #end(url: string, verdict: Verdict): void {
    const probe = this.#running.get(url);
    this.#running.delete(url);
    probe?.end.abort();
    for (const listener of probe?.listeners ?? []) listener(verdict);
  }
}

/** Whether the network reported that the node's machine is gone. */
function isUnreachable(error: unknown): boolean {
  return /unreach|no route to host/i.test(`${error} ${(Object(error) as Error).cause}`);
}

/** Whether a node responds to a no-cors request, which browsers allow to any origin. */
export async function respondsWithoutCors(runtime: Runtime, url: string): Promise<boolean> {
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
