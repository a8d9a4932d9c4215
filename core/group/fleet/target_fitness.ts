import { NodeError } from "../../base/errors.ts";
import { messageOf } from "../../base/thrown.ts";
import type { FleetDeps } from "./fleet_deps.ts";

/** A database that moved to a cluster with a failing archive would lose its protection without notice. */
export function requireArchiving({ archive }: Pick<FleetDeps, "archive">, action: string): void {
  const problem = archive.status?.problem;
  if (problem !== undefined) throw new NodeError("archive_failed", `Cannot ${action}: ${problem}`);
}

/** Requires that this cluster can store and archive more databases. A node that is down does not count. */
export async function requireFit(deps: FleetDeps, bytes: number): Promise<void> {
  const { archive, calls, driver, nodeId, reserve } = deps;
  const problem = archive.status?.problem;
  const owner = await archive.otherOwner().catch((error) => {
    throw unfit(`Its archive is failing: ${messageOf(error)}`);
  });
  if (owner !== undefined) {
    throw unfit(`Its archive belongs to the cluster with ID ${owner}; give its nodes their own --archive`);
  }
  if (problem !== undefined) throw unfit(`Its archive is failing: ${problem}`);
  const others = driver.raft.status().progress.filter(({ id, state }) => id !== nodeId && state !== "spare");
  await Promise.all([nodeId, ...others.map(({ id }) => id)].map(async (id) => {
    const free = id === nodeId ? reserve.spareBytes : await calls.to(id, "free_bytes", {}).catch(() => null);
    if (free === null || free >= bytes) return;
    throw unfit(
      `The databases have ${bytes} bytes, but node ${id} has only ${
        Math.max(0, free)
      } free; move fewer, or add disk space`,
    );
  }));
}

function unfit(message: string): NodeError {
  return new NodeError("fleet_refused", message);
}
