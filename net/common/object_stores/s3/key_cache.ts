import type { Milliseconds } from "../../../../core/base/ids.ts";
import type { EventSink } from "../../../../core/base/ports.ts";
import type { AwsKeys, CredentialSource } from "./credential_source.ts";
import { type ExpiringKeys, fetchKeys, type ProviderDeps, ProviderError } from "./temporary_keys.ts";

/** Keys are refreshed this long before they expire, or halfway through their lifetime if that is later. */
const REFRESH_AHEAD_MS = 15 * 60_000;
/** The minimum interval between refreshes, so that a busy archive does not flood a failing provider. */
const REFRESH_INTERVAL_MS_MIN = 10_000;

type KeyCacheDeps = ProviderDeps & { readonly events?: EventSink };

/**
 * Holds the current AWS keys and refreshes them before they expire. Requests trigger the refreshes, so an
 * unused store contacts no provider. Concurrent requests share one refresh.
 */
export class KeyCache {
  readonly #readSource: () => CredentialSource;
  readonly #deps: KeyCacheDeps;
  #keys: ExpiringKeys | undefined;
  #hasProvider: boolean;
  #refreshing: Promise<void> | undefined;
  /** The error from the latest refresh, if that refresh failed. */
  #failure: Error | undefined;
  /** The wall-clock time at which the next refresh is due. */
  #dueMs: Milliseconds = -Infinity;
  /** The monotonic time at which the latest refresh ended. */
  #refreshedMs: Milliseconds = -Infinity;
  /** The monotonic time of the latest refresh that a rejection by the store caused. */
  #forcedMs: Milliseconds = -Infinity;

  /** @param readSource rereads the settings for each refresh, because another program may rewrite the files */
  constructor(source: CredentialSource, readSource: () => CredentialSource, deps: KeyCacheDeps) {
    this.#readSource = readSource;
    this.#deps = deps;
    this.#hasProvider = "provider" in source;
    if ("provider" in source) return;
    this.#keys = { ...source, expiresMs: Infinity };
    this.#dueMs = Infinity;
  }

  /** Returns unexpired keys. Waits for a refresh only if there are none, and rejects if that refresh fails. */
  async current(): Promise<AwsKeys> {
    const { clock } = this.#deps;
    const isDue = clock.wallMs() >= this.#dueMs &&
      clock.nowMs() - this.#refreshedMs >= REFRESH_INTERVAL_MS_MIN;
    if (this.#keys !== undefined && clock.wallMs() < this.#keys.expiresMs) {
      if (isDue) void this.#refresh();
      return this.#keys;
    }
    // The caller retries transient failures with its own backoff.
    if (isDue || this.#failure === undefined || isTransientFailure(this.#failure)) await this.#refresh();
    if (this.#failure !== undefined) throw this.#failure;
    return this.#keys!;
  }

  /**
   * Refreshes keys that the store rejected, and returns whether other keys are now available. Another request
   * may already have replaced them. A failed refresh is ignored, so that the caller reports the store's error.
   */
  async replace(rejected: AwsKeys): Promise<boolean> {
    const isCurrent = () =>
      this.#keys?.accessKeyId === rejected.accessKeyId &&
      this.#keys.secretAccessKey === rejected.secretAccessKey &&
      this.#keys.sessionToken === rejected.sessionToken;
    const nowMs = this.#deps.clock.nowMs();
    if (isCurrent() && (!this.#hasProvider || nowMs - this.#forcedMs >= REFRESH_INTERVAL_MS_MIN)) {
      this.#forcedMs = nowMs;
      void this.#refresh();
    }
    await this.#refreshing;
    return !isCurrent();
  }

  /** Starts a refresh unless one is in progress. Never rejects. */
  #refresh(): Promise<void> {
    return this.#refreshing ??= this.#load().finally(() => this.#refreshing = undefined);
  }

  async #load(): Promise<void> {
    const { clock, events, signal } = this.#deps;
    try {
      const source = this.#readSource();
      this.#hasProvider = "provider" in source;
      this.#keys = await fetchKeys(source, this.#deps);
      if (this.#failure !== undefined) events?.event("archive_credentials_refreshed", {});
      this.#failure = undefined;
      const { expiresMs } = this.#keys;
      this.#dueMs = expiresMs - Math.min(REFRESH_AHEAD_MS, (expiresMs - clock.wallMs()) / 2);
    } catch (error) {
      // Only the first of consecutive failures is logged. A refresh that a shutdown aborted is not a failure.
      if (this.#failure === undefined && !signal?.aborted) {
        const expiresMs = this.#keys?.expiresMs ?? Infinity;
        events?.event("archive_credentials_failed", {
          error: (error as Error).message,
          ...(expiresMs === Infinity ? {} : { expires: new Date(expiresMs).toISOString() }),
        });
      }
      this.#failure = error as Error;
      this.#dueMs = -Infinity;
    }
    this.#refreshedMs = clock.nowMs();
  }
}

/** Whether an immediate retry of `KeyCache.current()` may succeed after this error. */
export function isTransientFailure(error: unknown): boolean {
  return error instanceof ProviderError && error.isTransient;
}
