import { WalraftError } from "../walraft_error.ts";

/** Creating a real signal is slow in Node.js, and sharing one would cause warnings about too many listeners. */
export const NEVER_ABORTED = {
  aborted: false,
  addEventListener() {},
  removeEventListener() {},
} as unknown as AbortSignal;

interface Watchers {
  readonly listeners: Set<() => void>;
  readonly notify: () => void;
}

const WATCHERS = new WeakMap<AbortSignal, Watchers>();

/**
 * Calls `listener` when the signal aborts, unless it already has. Returns a function that stops listening. All callers
 * share one event listener, because Node.js warns about more than ten on a signal.
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (!signal || signal === NEVER_ABORTED) return () => {};
  const { listeners, notify } = WATCHERS.get(signal) ?? newWatchers(signal);
  if (listeners.size === 0) signal.addEventListener("abort", notify);
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) signal.removeEventListener("abort", notify);
  };
}

function newWatchers(signal: AbortSignal): Watchers {
  const listeners = new Set<() => void>();
  // As with events, a listener that is added or removed meanwhile is not called.
  const watchers = {
    listeners,
    notify: () => [...listeners].forEach((each) => listeners.has(each) && each()),
  };
  WATCHERS.set(signal, watchers);
  return watchers;
}

/** Returns a signal that aborts with either one. Unlike `AbortSignal.any`, it leaves nothing behind after `release`. */
export function eitherSignal(
  first: AbortSignal | undefined,
  second: AbortSignal | undefined,
): { readonly signal: AbortSignal | undefined; readonly release: () => void } {
  if (!first || !second || first === second) return { signal: first ?? second, release: () => {} };
  const controller = new AbortController();
  const abort = (): void => controller.abort(first.reason ?? second.reason);
  if (first.aborted || second.aborted) abort();
  const stops = [first, second].map((each) => onAbort(each, abort));
  return { signal: controller.signal, release: () => stops.forEach((stop) => stop()) };
}

/** Returns the error for a call that was aborted while none of its requests was in flight. */
export function cancelledBy({ reason }: AbortSignal): WalraftError {
  const message = "The call was aborted";
  return new WalraftError({
    code: "cancelled",
    message,
    retry: "safe",
    mayHaveCommitted: false,
    cause: reason,
  });
}
