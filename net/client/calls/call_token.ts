import type { Runtime } from "./runtime.ts";
import { WalraftError } from "../walraft_error.ts";
import { onAbort } from "./signals.ts";

/**
 * Returns the current access token, or nothing if there is none. The client calls it once per call, so it
 * should cache the token. `refresh` is true if a node rejected the previous token.
 */
export type TokenFunction = (options: { readonly refresh: boolean }) => Token | PromiseLike<Token>;

type Token = string | null | undefined;

/**
 * Calls the application's token function. Resolves with undefined if the signal aborts first.
 * @throws WalraftError if the function fails or does not return in time
 */
export async function requestToken(
  source: TokenFunction,
  refresh: boolean,
  { runtime, timeoutMs, signal }: { runtime: Runtime; timeoutMs: number; signal: AbortSignal },
): Promise<string | undefined> {
  let [stopListening, stopTimer] = [() => {}, () => {}];
  const stopped = new Promise<undefined>((resolve, reject) => {
    stopListening = onAbort(signal, () => resolve(undefined));
    stopTimer = runtime.startTimer(timeoutMs, () => reject(new Error("it did not return in time")));
  });
  try {
    const token: unknown = await Promise.race([source({ refresh }), stopped]) ?? undefined;
    if (token === undefined || (typeof token === "string" && /^[\x21-\x7e]*$/.test(token))) return token;
    throw new Error("it must return a string of printable ASCII characters, null or undefined");
  } catch (cause) {
    const message = `Cannot get a token from the token function: ${
      cause instanceof Error ? cause.message : cause
    }`;
    throw new WalraftError({ code: "unauthorized", message, retry: "safe", mayHaveCommitted: false, cause });
  } finally {
    stopTimer();
    stopListening();
  }
}

/**
 * Whether a token is certainly an identity provider's. The only other JSON Web Tokens that nodes accept are
 * signed with Ed25519, and have either no audience or the audience "walraft".
 */
export function isProviderToken(token: string | undefined): boolean {
  const parts = token?.split(".") ?? [];
  if (parts.length !== 3) return false;
  try {
    const [{ alg }, { iss, aud = "walraft" }] = parts.slice(0, 2)
      .map((part) => JSON.parse(atob(part.replaceAll("-", "+").replaceAll("_", "/"))));
    return iss !== undefined && (!["EdDSA", "Ed25519"].includes(alg) || ![aud].flat().includes("walraft"));
  } catch {
    return false;
  }
}
