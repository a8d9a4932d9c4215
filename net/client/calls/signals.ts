import { WalraftError } from "../walraft_error.ts";

/** Creating a real signal is slow in Node.js, and sharing one would cause warnings about too many listeners. */
export const NEVER_ABORTED = {
  aborted: false,
  addEventListener() {},
  removeEventListener() {},
} as unknown as AbortSignal;

/** Returns a signal that aborts with either one. Unlike `AbortSignal.any`, it leaves nothing behind after `release`. */
export function eitherSignal(
  first: AbortSignal | undefined,
  second: AbortSignal | undefined,
): { readonly signal: AbortSignal | undefined; readonly release: () => void } {
  if (!first || !second || first === second) return { signal: first ?? second, release: () => {} };
  const controller = new AbortController();
  const abort = (): void => controller.abort(first.reason ?? second.reason);
  if (first.aborted || second.aborted) abort();
  for (const each of [first, second]) each.addEventListener("abort", abort);
  const release = (): void => [first, second].forEach((each) => each.removeEventListener("abort", abort));
  return { signal: controller.signal, release };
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
