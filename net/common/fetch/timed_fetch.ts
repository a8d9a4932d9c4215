/** Sends requests to object stores and key providers, so that one lost request or dead connection costs seconds. */
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { type Fetch, Stalled } from "./proxy_bypass.ts";

export interface FetchLimits {
  /** The wait for the response's headers, which includes sending the request. */
  readonly headersMs: Milliseconds;
  /** The wait for each further part of the response. */
  readonly gapMs: Milliseconds;
  /** The time for the whole response, so that a trickle ends too. */
  readonly totalMs: Milliseconds;
  /** Reading stops as soon as the body is longer than this. */
  readonly bytesMax?: number;
}

export interface WholeResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

/**
 * Sends one request, and reads its response. It follows no redirect, which could lead to an unencrypted URL.
 * @throws Stalled after a time limit. A `fetch` from `createFetch` then uses a new connection for the next request.
 */
export async function timedFetch(
  send: Fetch,
  clock: Pick<Clock, "after" | "nowMs">,
  url: URL,
  init: RequestInit,
  { headersMs, gapMs, totalMs, bytesMax = Infinity }: FetchLimits,
): Promise<WholeResponse> {
  const stall = new AbortController();
  const endMs = clock.nowMs() + totalMs;
  const startTimer = (ms: Milliseconds, what: string): () => void =>
    clock.after(
      Math.min(ms, Math.max(0, endMs - clock.nowMs())),
      () => stall.abort(new Stalled(`the ${what} timed out after ${Math.round(ms)} ms`)),
    );
  let stopTimer = startTimer(headersMs, "request");
  const onProgress = (): void => {
    if (clock.nowMs() > endMs) stall.abort(new Stalled(`the response took more than ${totalMs} ms`));
    stopTimer();
    stopTimer = startTimer(gapMs, "rest of the response");
  };
  try {
    const signal = init.signal ? AbortSignal.any([init.signal, stall.signal]) : stall.signal;
    const response = await send(url, { ...init, redirect: "manual", signal });
    onProgress();
    const chunks: Uint8Array<ArrayBuffer>[] = [];
    let bytes = 0;
    for await (const chunk of response.body ?? []) {
      chunks.push(chunk);
      if ((bytes += chunk.length) > bytesMax) break;
      onProgress();
    }
    const body = new Uint8Array(bytes);
    for (const chunk of chunks.reverse()) body.set(chunk, bytes -= chunk.length);
    return { status: response.status, headers: response.headers, body };
  } catch (error) {
    throw stall.signal.aborted ? stall.signal.reason : error;
  } finally {
    stopTimer();
  }
}

/** Like `timedFetch`, for a small request that is safe to repeat. If it stalls, a second attempt gets all of `totalMs`. */
export async function fetchWithRetry(
  send: Fetch,
  clock: Pick<Clock, "after" | "nowMs">,
  url: URL,
  init: RequestInit,
  limits: Pick<FetchLimits, "totalMs" | "bytesMax">,
): Promise<WholeResponse> {
  const attempt = (waitMs: Milliseconds): Promise<WholeResponse> =>
    timedFetch(send, clock, url, init, { ...limits, headersMs: waitMs, gapMs: waitMs });
  try {
    return await attempt(LIMITS.storeSilenceMs);
  } catch (error) {
    if (!(error instanceof Stalled)) throw error;
    return await attempt(limits.totalMs);
  }
}
