/** Implements `walraft move`: selects the databases, checks them, moves them, and drops the old copies. */
import { forEachConcurrently } from "../../../core/base/async/concurrently.ts";
import { restoringText } from "../../../core/base/failures/move_errors.ts";
import { matches } from "../../../core/base/names/name_pattern.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { matchDatabases } from "../../client/database_patterns.ts";
import { formatBytes } from "../../common/table_format.ts";
import { EXIT } from "../command.ts";
import { formatJson } from "../terminal/json_output.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import { type MoveOutcome, Mover } from "./mover.ts";
import {
  type ClusterOptions,
  hasRelease07,
  optionDifference,
  optionsOf,
  versionDifference,
} from "./node_options.ts";
import { type FleetContext, onEach, type Peer, peersOf, requireFleet } from "./peers.ts";
import { releaseCopies, type Released } from "./release_copies.ts";
import { isUnknownStep } from "./run_step.ts";
import { MoveRefused } from "./settings_changes.ts";

export interface MoveOptions {
  readonly patterns: readonly string[];
  readonly to: string;
  readonly concurrency: number;
  readonly dryRun: boolean;
  readonly json: boolean;
}

interface Selected {
  readonly name: string;
  readonly source: Peer;
  readonly bytes: number;
  /** Why the database cannot move. */
  refusal?: string | undefined;
}

/** One database in the command's result. */
interface Entry {
  readonly name: string;
  readonly from: string;
  readonly bytes: number;
  readonly result: MoveOutcome["result"] | "already_there" | "would_move" | "refused" | "not_started";
  readonly error?: string | undefined;
}

export async function runMove(options: MoveOptions, context: FleetContext): Promise<number> {
  const { patterns, to, concurrency, dryRun } = options;
  const peers = peersOf((await requireFleet(context)).clusters, context).filter(({ state }) =>
    state !== "joining"
  );
  const target = peers.find(({ name, state }) => name === to && state === "member");
  if (target === undefined) {
    throw new Error(`Cannot move to ${to}: the fleet has no such member; walraft fleet lists the clusters`);
  }
  const selected = await select(patterns, peers, target, context);
  const moving = selected.filter(({ source, refusal }) => source !== target && refusal === undefined);
  const targetOptions = await requireCompatible([...new Set(moving.map(({ source }) => source))], target);
  if (moving.length > 0) await requireFit(target, moving.reduce((sum, { bytes }) => sum + bytes, 0));
  const mover = new Mover(target, context.signal, targetOptions !== undefined && hasRelease07(targetOptions));
  await forEachConcurrently(
    moving,
    concurrency,
    (database) =>
      mover.copierFrom(database.source).check(database.name).catch((error) => {
        if (!(error instanceof MoveRefused)) throw error;
        database.refusal = error.message;
      }),
  );

  const entries = new Map(selected.map(({ name, source, bytes, refusal: error }): [string, Entry] => {
    const pending = source === target ? "already_there" : dryRun ? "would_move" : "not_started";
    return [name, {
      name,
      from: source.name,
      bytes,
      result: error === undefined ? pending : "refused",
      error,
    }];
  }));
  if (dryRun || selected.some(({ refusal }) => refusal !== undefined)) {
    const shown = [...entries.values()].filter(({ result }) =>
      result === "would_move" || result === "refused"
    );
    for (const entry of shown) printEntry("", entry, options, context);
    return report([...entries.values()], undefined, options, context);
  }
  await moveAll(mover, moving, entries, options, context);
  let released: Released | undefined;
  try {
    const isSelected = (name: string): boolean => patterns.some((pattern) => matches(pattern, name));
    if (!context.signal.aborted && !mover.hasGivenUp) {
      released = await releaseCopies(peers, peers, isSelected, context);
    }
  } catch (error) {
    report([...entries.values()], undefined, options, context);
    throw error;
  }
  return report([...entries.values()], released, options, context);
}

/** Lists the target last, so that it has every database that an earlier run is still moving. */
async function select(
  patterns: readonly string[],
  peers: readonly Peer[],
  target: Peer,
  { client, output, signal }: FleetContext,
): Promise<Selected[]> {
  const list = async (source: Peer) => {
    const { moves, isRestoring } = await source.step("unfinished", {});
    for (const { name, state } of moves) {
      // A listing omits a database while it arrives.
      if (state === "arriving") await source.step("settle", { name, abort: false });
    }
    const lost = moves.filter(({ name, state }) =>
      state === "lost" && patterns.some((each) => matches(each, name))
    );
    const matched = matchDatabases(await source.client.databases(source.call), patterns);
    return { source, moves, isRestoring, lost, ...matched };
  };
  const listings = [
    ...await onEach(peers.filter((peer) => peer !== target), "list the databases of", list),
    ...await onEach([target], "list the databases of", list),
  ];
  const found = new Map<string, Selected>();
  for (const { source, selected, lost, undone } of listings) {
    for (const { name, bytes, undone: isUndone } of selected) {
      const refusal = name === SETTINGS_DATABASE
        ? "every cluster has its own settings database"
        : isUndone && source !== target
        ? "it is a copy that a rollback kept; drop it, or branch it and move the branch"
        : undefined;
      // This listing fails if two clusters serve the name. Otherwise, the database has just moved.
      if (found.has(name) && name !== SETTINGS_DATABASE) {
        await client.databases({ prefix: name, limit: 1, signal });
      }
      found.set(name, { name, source, bytes, refusal });
    }
    for (const { name } of lost) {
      found.set(name, { name, source, bytes: 0, refusal: "it is lost; see walraft fleet" });
    }
    if (undone.length > 0 && source !== target) {
      output.stderr(
        `Note: cluster ${source.name} keeps the copies that a rollback saved: ${undone.join(", ")}\n`,
      );
    }
  }
  // A database may have been dropped before an earlier run could drop its old copy.
  const known = [...found.keys(), ...listings.flatMap(({ moves }) => moves.map(({ name }) => name))];
  const unmatched = patterns.find((pattern) => !known.some((name) => matches(pattern, name)));
  // Only names that were found in other clusters cannot concern a cluster that is being restored.
  const involved = [target, ...found.values().map(({ source }) => source)];
  const isExact = unmatched === undefined && patterns.every((pattern) => !pattern.includes("*"));
  for (const { source, isRestoring } of listings) {
    if (!isRestoring || (isExact && !involved.includes(source))) continue;
    throw new Error(`Cannot move ${patterns.join()}: cluster ${source.name} ${restoringText(source.name)}`);
  }
  if (unmatched !== undefined) throw new Error(`Cannot move ${unmatched}: no database matches`);
  return [...found.values()].sort((a, b) => a.name < b.name ? -1 : 1);
}

/** Returns the target's options, unless there is nothing to move. */
async function requireCompatible(
  sources: readonly Peer[],
  target: Peer,
): Promise<ClusterOptions | undefined> {
  if (sources.length === 0) return undefined;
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
  return to;
}

async function requireFit(target: Peer, bytes: number): Promise<void> {
  await onEach(
    [target],
    "move databases to",
    ({ step }) => step("vet", { bytes }).catch((error) => isUnknownStep(error) || Promise.reject(error)),
  );
}

/** Records each outcome in `entries`. */
async function moveAll(
  mover: Mover,
  databases: readonly Selected[],
  entries: Map<string, Entry>,
  options: MoveOptions,
  context: FleetContext,
): Promise<void> {
  // Every page is first copied and then verified, and each counts as half of the work.
  using bar = new ProgressBar(context.output, "moving", databases.reduce((sum, { bytes }) => sum + bytes, 0));
  let [doneBytes, doneCount] = [0, 0];
  await forEachConcurrently(databases, options.concurrency, async ({ name, source, bytes }) => {
    if (context.signal.aborted || mover.hasGivenUp) return;
    let ownBytes = 0;
    const advance = (reached: number): void => {
      const added = Math.max(0, Math.min(bytes, Math.floor(reached)) - ownBytes);
      ownBytes += added;
      bar.update(doneBytes += added);
    };
    const outcome = await mover.move(
      name,
      source,
      (progress) => advance((progress.bytes + (progress.phase === "verifying" ? bytes : 0)) / 2),
    );
    advance(bytes);
    entries.set(name, { ...entries.get(name)!, ...outcome });
    bar.end();
    printEntry(`[${++doneCount}/${databases.length}] `, entries.get(name)!, options, context);
  });
}

function printEntry(
  place: string,
  { name, from, bytes, result, error }: Entry,
  { to, json }: MoveOptions,
  { output }: FleetContext,
): void {
  const route = `from ${from} to ${to}, ${formatBytes(bytes)}`;
  const texts: Partial<Record<Entry["result"], string>> = {
    moved: `moved ${route}`,
    would_move: `would move ${route}`,
    dropped: "dropped meanwhile",
    refused: `cannot move: ${error}`,
    failed: `not moved: ${error}`,
    unknown: `outcome unknown: ${error}`,
  };
  output[json || error !== undefined ? "stderr" : "stdout"](`${place}${name}: ${texts[result]}\n`);
}

/** Prints the summary, and returns the exit code. */
function report(
  entries: readonly Entry[],
  released: Released | undefined,
  { to, json, dryRun }: MoveOptions,
  { output }: FleetContext,
): number {
  const { count = 0, failures = [] } = released ?? {};
  const results = Map.groupBy(entries, ({ result }) => result);
  for (const { name, cluster, error } of failures) {
    output.stderr(`${name}: cluster ${cluster} still has its old copy: ${error}\n`);
  }
  if (json) output.stdout(formatJson({ to, databases: entries, released: count, unreleased: failures }));
  else {
    const counts = [...results].map(([result, { length }]) => `${length} ${result.replace("_", " ")}`);
    output.stdout(
      `Databases: ${counts.join(", ") || "none"}${count > 0 ? `. Old copies dropped: ${count}` : ""}\n`,
    );
  }
  if (results.has("refused")) {
    output.stderr("Nothing was moved\n");
    return EXIT.failure;
  }
  const isDone = released !== undefined && failures.length === 0 &&
    entries.every(({ result }) => ["moved", "already_there", "dropped"].includes(result));
  if (dryRun || isDone) return EXIT.ok;
  output.stderr("The move is unfinished; run the same command again\n");
  return EXIT.failure;
}
