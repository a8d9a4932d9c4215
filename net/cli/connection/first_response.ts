/** What a command does until a node has answered it, beside what the client does for every program. */
import { type ClientOptions, WalraftError } from "../../client/mod.ts";
import type { Output } from "../terminal/output.ts";

type Fetch = NonNullable<ClientOptions["fetch"]>;

/** Healthy nodes take milliseconds; whoever waits longer wants to know for what. */
const UNRESPONSIVE_MS_MAX = 1_000;

/**
 * Says after a second which nodes it waits for, and ends the command at once when all of them refuse: nothing runs there. Once a
 * node has answered, refusals are those of a cluster that restarts its nodes, and the client tries again.
 *
 * @param urls those that the client knows
 */
export function untilFirstResponse(
  fetch: Fetch,
  urls: () => readonly string[],
  timeoutMs: number,
  output: Pick<Output, "stderr">,
): Fetch {
  const rejected = new Set<string>();
  const startMs = performance.now();
  let isUnresponsive = true;
  const say = () => {
    if (isUnresponsive) {
      output.stderr(`No answer yet from ${urls().join(", ")}; trying for ${timeoutMs / 1_000} s\n`);
    }
    isUnresponsive = false;
  };
  let hasResponded = false;
  return async (url, init) => {
    if (hasResponded) return await fetch(url, init);
    const timer = setTimeout(say, Math.max(0, startMs + UNRESPONSIVE_MS_MAX - performance.now()));
    try {
      const response = await fetch(url, init);
      hasResponded = true;
      return response;
    } catch (error) {
      // The reason stands in the cause.
      const { cause } = error as { readonly cause?: unknown };
      if (!/connection refused/i.test(`${error} ${cause}`)) throw error;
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
