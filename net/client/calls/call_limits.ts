/** When a call must end. Build these with `callLimits` or `fixedLimits`. */
export interface CallLimits {
  /** The timeout for the whole call, including retries and backoff. */
  readonly timeoutMs: number;
  /** The `timeoutMs` that the application passed to this call. See `CallRunnerOptions.outageMs`. */
  readonly ownTimeoutMs: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface GivenLimits {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Returns the limits of a call that the application made with these options. */
export function callLimits({ timeoutMs, signal }: GivenLimits, defaultMs: number): CallLimits {
  return { timeoutMs: timeoutMs ?? defaultMs, ownTimeoutMs: timeoutMs, signal };
}

/** Returns the limits of a request whose timeout the client chose. */
export function fixedLimits(timeoutMs: number, signal?: AbortSignal): CallLimits {
  return callLimits({ signal }, timeoutMs);
}
