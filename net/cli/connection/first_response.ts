/** Changes the client's behavior while the CLI is still waiting for its first response from any node. */
import { type ClientOptions, WalraftError } from "../../client/mod.ts";
import type { Output } from "../terminal/output.ts";

type Fetch = NonNullable<ClientOptions["fetch"]>;

/** The command prints a notice if no node has responded after this long. Healthy nodes respond in milliseconds. */
const UNRESPONSIVE_MS_MAX = 1_000;

/**
 * Wraps `fetch` to change its behavior until the first response arrives. The wrapper prints a notice after
 * one second, and fails immediately if every node refuses the connection. After the first response, the
 * client retries as usual, because a refused connection then probably means that a node is restarting.
 * @param urls returns the client's current list of node URLs
 * @param waitsForStart whether to retry refused connections from the start, as a service must while a machine boots
 */
export function untilFirstResponse(
  fetch: Fetch,
  urls: () => readonly string[],
  { timeoutMs, waitsForStart }: { readonly timeoutMs: number; readonly waitsForStart?: boolean },
  output: Pick<Output, "stderr">,
): Fetch {
  const rejected = new Set<string>();
  let startMs: number | undefined;
  let isUnresponsive = true;
  const print = () => {
    if (isUnresponsive) {
      output.stderr(`No response yet from ${urls().join(", ")}; retrying for up to ${timeoutMs / 1_000} s\n`);
    }
    isUnresponsive = false;
  };
  let hasResponded = false;
  return async (url, init) => {
    if (hasResponded) return await fetch(url, init);
    startMs ??= performance.now();
    const leftMs = startMs + UNRESPONSIVE_MS_MAX - performance.now();
    // A refused connection can fail before even a timer without a delay fires.
    if (leftMs <= 0) print();
    const timer = setTimeout(print, Math.max(0, leftMs));
    try {
      const response = await fetch(url, init);
      hasResponded = true;
      return response;
    } catch (error) {
      // `fetch` reports the underlying error in `cause`.
      const { cause } = error as { readonly cause?: unknown };
      if (waitsForStart || !/connection refused|ECONNREFUSED/i.test(`${error} ${cause}`)) throw error;
      rejected.add(url);
      const isRejected = (node: string) => [...rejected].some((each) => each.startsWith(`${node}/`));
      if (hasResponded || !urls().every(isRejected)) throw error;
      throw new WalraftError({
        code: "network_error",
        message: `Cannot reach ${urls().join(", ")}: Connection refused`,
        retry: "never",
        mayHaveCommitted: false,
      });
    } finally {
      clearTimeout(timer);
    }
  };
}
