/** Stops a node without failing the work that it has accepted. */
import type { Milliseconds } from "../../core/base/ids.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { Clock } from "../../core/base/ports.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import type { Node } from "../../core/node/node.ts";
import type { HranaService } from "../protocols/hrana/service.ts";
import type { Drain } from "../server/waits/drain.ts";

/** Bounds the transfer and the grace period together, because Docker kills a container after 10 seconds. */
const TOTAL_MS_MAX = 8_000;
/** The time that a step gets even if a stuck client has used up the grace period, so that other clients finish. */
const STEP_MS_MIN = 1_500;

interface Server {
  stop(drainMs: Milliseconds): Promise<void>;
}

interface NodeParts {
  readonly clock: Clock;
  readonly node: Node;
  readonly hrana: HranaService;
  /** The main process's HTTP server and the serving processes. */
  readonly http: readonly (Server & { shedAll(): void })[];
  /** The servers of the other protocols. */
  readonly servers: readonly Server[];
  /** The owners of long polls and event streams. */
  readonly waits: Readonly<Record<string, { stop(): void }>>;
  /** The API requests that arrive over WebSockets or from the embedding program. */
  readonly requests: Drain;
}

/** @param delayMs how long the unready node keeps accepting work, so that proxies can notice */
export async function stopNode(parts: NodeParts, delayMs: Milliseconds): Promise<void> {
  const { clock, node, hrana, http, servers, waits, requests } = parts;
  const latestMs = clock.nowMs() + delayMs + TOTAL_MS_MAX;
  if (delayMs > 0) {
    // A TCP proxy moves a client to another node only when the client reconnects.
    for (const each of http) each.shedAll();
    await Promise.all([node.member.resign(LIMITS.drainMsMax), sleep(clock, delayMs)]);
  }
  // The node may have been elected during the delay.
  await node.member.resign(LIMITS.drainMsMax);
  // The transactions that waited for the new leader begin only now.
  const graceEndMs = Math.min(clock.nowMs() + LIMITS.drainMsMax, latestMs);
  const leftMs = (): Milliseconds => Math.max(graceEndMs - clock.nowMs(), STEP_MS_MIN);
  const deadline = (): Milliseconds => clock.nowMs() + leftMs();
  // The HTTP port stays open, because a transaction's next request may arrive on a new connection.
  await Promise.all([hrana.drain.run(clock, deadline()), ...servers.map((each) => each.stop(leftMs()))]);
  for (const each of Object.values(waits)) each.stop();
  await requests.run(clock, deadline());
  await Promise.all(http.map((each) => each.stop(leftMs())));
  await node.member.finishForwarded(deadline());
  await hrana.close();
  await node.stop();
}
