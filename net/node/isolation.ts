/** Implements `--disconnect-when-isolated`, for load balancers whose health checks affect only new connections. */
import type { Clock } from "../../core/base/ports.ts";
import type { ServeOptions } from "../server/serve_options.ts";

const CHECK_MS = 1_000;
/** The checks to wait before disconnecting, so that the load balancer has stopped sending connections here. */
const ISOLATED_CHECKS = 5;

interface IsolationDeps {
  readonly clock: Clock;
  readonly isIsolated: () => boolean;
  readonly servers: readonly { disconnectAll(): void }[];
}

/**
 * Closes all client connections once during each isolation. Later connections stay open, so an operator can still
 * reach the node.
 * @returns a function that stops the checks
 */
export function watchIsolation(
  options: Pick<ServeOptions, "disconnectsWhenIsolated">,
  { clock, isIsolated, servers }: IsolationDeps,
): () => void {
  if (!options.disconnectsWhenIsolated) return () => {};
  let count = 0;
  const check = (): void => {
    cancel = clock.after(CHECK_MS, check);
    count = isIsolated() ? count + 1 : 0;
    if (count === ISOLATED_CHECKS) servers.forEach((server) => server.disconnectAll());
  };
  let cancel = clock.after(CHECK_MS, check);
  return () => cancel();
}
