/** The checks that `walraft move` runs for all targets and databases before it moves any. */
import { setTimeout as sleep } from "node:timers/promises";
import { forEachConcurrently } from "../../../core/base/async/concurrently.ts";
import { accountsProblem, differingAccounts, STATEMENT_MS } from "./differing_accounts.ts";
import type { Selected } from "./move_selection.ts";
import { Mover } from "./mover.ts";
import { optionDifference, optionsOf, versionDifference } from "./node_options.ts";
import { onEach, type Peer } from "./peers.ts";
import { AccountsDiffer, hasAccess, MoveRefused } from "./settings_changes.ts";

/** Sets each database's `refusal` and `consumers`, and returns a mover for each target. Throws if a target is unfit. */
export async function checkMoves(
  moving: readonly Selected[],
  peers: readonly Peer[],
  { concurrency, resetConsumers }: { readonly concurrency: number; readonly resetConsumers?: boolean },
  signal: AbortSignal,
): Promise<Map<Peer, Mover>> {
  const movers = new Map<Peer, Mover>();
  for (const [target, databases] of Map.groupBy(moving, (database) => database.target)) {
    await requireCompatible([...new Set(databases.map(({ source }) => source))], target);
    await requireFit(target, databases.reduce((sum, { bytes }) => sum + bytes, 0));
    movers.set(target, new Mover(target, signal, resetConsumers));
  }
  const doubtful = new Set<Selected>();
  const check = async (database: Selected): Promise<void> => {
    try {
      const mover = movers.get(database.target)!;
      database.consumers = await mover.copierFrom(database.source).check(database.name);
      await mover.dependentsOf(database.name, database.source).check();
    } catch (error) {
      if (!(error instanceof MoveRefused)) throw error;
      if (error instanceof AccountsDiffer && !doubtful.has(database)) doubtful.add(database);
      else database.refusal = error.message;
    }
  };
  await forEachConcurrently(moving, concurrency, check);
  if (doubtful.size > 0) await sleep(STATEMENT_MS);
  await forEachConcurrently([...doubtful], concurrency, check);
  if (moving.length > 0 && peers.length > 2) await checkAddedAccounts(moving, peers);
  return movers;
}

/** A target receives the source's copy of an account that it lacks, so no third cluster may have another one. */
async function checkAddedAccounts(moving: readonly Selected[], peers: readonly Peer[]): Promise<void> {
  const differing = await differingAccounts(peers);
  for (const database of moving) {
    const { name, source, target } = database;
    const added = differing.filter(({ copies }) =>
      !copies.has(target.name) && copies.has(source.name) && hasAccess(copies.get(source.name)!, name)
    );
    if (added.length > 0) database.refusal ??= accountsProblem(added);
  }
}

async function requireCompatible(
  sources: readonly Peer[],
  target: Peer,
): Promise<void> {
  const [to, ...others] = await onEach([target, ...sources], "read the options of", async (peer) => ({
    ...await optionsOf(peer),
    hasArchive: (await peer.client.cluster(peer.call)).archive !== undefined,
  }));
  for (const from of others) {
    const lacksArchive = from.hasArchive && !to!.hasArchive
      ? `cluster ${from.name} has an archive, but ${target.name} has none; start its nodes with --archive`
      : undefined;
    const reason = versionDifference(from, to!) ?? optionDifference(from, to!) ?? lacksArchive;
    if (reason !== undefined) throw new Error(`Cannot move databases to ${target.name}: ${reason}`);
  }
}

async function requireFit(target: Peer, bytes: number): Promise<void> {
  await onEach([target], "move databases to", ({ step }) => step("vet", { bytes }));
}
