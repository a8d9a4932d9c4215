/** Connects a command to each cluster of a fleet. */
import { fixedLimits } from "../../client/calls/call_limits.ts";
import { Client } from "../../client/client.ts";
import type { CallOptions, FleetCluster, FleetInfo } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { describeError } from "../terminal/describe_error.ts";
import type { RunStep } from "./move_database.ts";
import { stepsOf } from "./run_step.ts";

export interface Peer extends FleetCluster {
  /** It is pinned to the cluster. */
  readonly client: Client;
  readonly step: RunStep;
  /** The options for this command's calls. */
  readonly call: CallOptions;
}

/** The time that a command waits for a cluster that it can do without. */
export const OPTIONAL_MS_MAX = 10_000;

export type FleetContext = Pick<ClientContext, "client" | "output" | "signal">;

export function peerOf(cluster: FleetCluster, { client, signal }: FleetContext, timeoutMs?: number): Peer {
  const [pinned, call] = [client.pinned(cluster), {
    signal,
    ...timeoutMs === undefined ? {} : { timeoutMs },
  }];
  return { ...cluster, client: pinned, step: stepsOf(pinned, call), call };
}

/** Returns the clusters that have not left. */
export function peersOf(
  clusters: readonly FleetCluster[],
  context: FleetContext,
  timeoutMs?: number,
): Peer[] {
  return clusters.filter(({ state }) => state !== "left").map((cluster) =>
    peerOf(cluster, context, timeoutMs)
  );
}

/** Returns the cluster that the command is connected to, whatever the fleet records under its name. */
export async function ownPeer(name: string, context: FleetContext): Promise<Peer> {
  const { clusterId } = await context.client.cluster({ signal: context.signal });
  return peerOf({ name, clusterId, urls: context.client.nodes.urls, state: "joining" }, context);
}

export async function requireFleet(
  { client, signal }: FleetContext,
  level: "linearizable" | "stale" = "linearizable",
): Promise<FleetInfo> {
  const fleet = await client.fleet({ level, signal });
  if (fleet !== undefined) return fleet;
  throw new Error(
    "This cluster belongs to no fleet; start its nodes with --fleet, and run walraft fleet init or walraft fleet join",
  );
}

/** Runs the work on the clusters concurrently. If it fails, the error names the clusters. */
export async function onEach<T>(
  peers: readonly Peer[],
  action: string,
  work: (peer: Peer) => Promise<T>,
): Promise<T[]> {
  const outcomes = await Promise.allSettled(peers.map(work));
  const reasons = outcomes.flatMap((outcome, at) =>
    outcome.status === "rejected" ? [`cluster ${peers[at]!.name}: ${describeError(outcome.reason)}`] : []
  );
  if (reasons.length > 0) throw new Error(`Cannot ${action} ${reasons.join("; ")}`);
  return outcomes.map((outcome) => (outcome as PromiseFulfilledResult<T>).value);
}

/** Like `onEach`, but prints a warning for each failure. Returns the clusters on which the work succeeded. */
export async function onAvailable(
  peers: readonly Peer[],
  action: string,
  { output, signal }: FleetContext,
  work: (peer: Peer) => Promise<unknown>,
): Promise<Peer[]> {
  const outcomes = await Promise.all(peers.map((peer) =>
    work(peer).then(() => [peer], (error) => {
      signal.throwIfAborted();
      output.stderr(`Warning: cannot ${action} cluster ${peer.name}: ${describeError(error)}\n`);
      return [];
    })
  ));
  return outcomes.flat();
}

/** Sends a GET request to one node. */
export function getFromNode(peer: Peer, url: string, path: string, timeoutMs: number): Promise<object> {
  const { runner } = Client.depsOf(peer.client);
  const call = { method: "GET", path, isWrite: false, repeat: "never", purpose: "any" } as const;
  return runner.run({ ...call, preferred: url, ...fixedLimits(timeoutMs, peer.call.signal) });
}
