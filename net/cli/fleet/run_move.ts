/** Implements `walraft move`: selects the databases, checks them, moves them, and drops the old copies. */
import { forEachConcurrently } from "../../../core/base/async/concurrently.ts";
import { matches } from "../../../core/base/names/name_pattern.ts";
import { matchDatabases } from "../../client/database_patterns.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { EXIT } from "../command.ts";
import { formatJson } from "../terminal/json_output.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import { checkMoves } from "./move_checks.ts";
import { isBalanced } from "./move_plans.ts";
import {
  listClusters,
  type Listing,
  select,
  type Selected,
  type SelectionOptions,
  userDatabases,
  weightOf,
} from "./move_selection.ts";
import type { MoveOutcome, Mover } from "./mover.ts";
import { type FleetContext, type Peer, peersOf, requireFleet } from "./peers.ts";
import { releaseCopies, type Released } from "./release_copies.ts";

export interface MoveOptions extends SelectionOptions {
  /** The targets' names, separated by commas. Undefined stands for all members. */
  readonly to: string | undefined;
  readonly concurrency: number;
  readonly resetConsumers?: boolean;
  readonly dryRun: boolean;
  readonly json: boolean;
}

/** One database in the command's result. */
interface Entry {
  readonly name: string;
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
  readonly result: MoveOutcome["result"] | "already_there" | "would_move" | "refused" | "not_started";
  readonly consumers?: readonly string[] | undefined;
  readonly error?: string | undefined;
}

/** Each round of a drain moves what was created during the previous one. More rounds show that this never ends. */
const ROUNDS_MAX = 20;

export async function runMove(options: MoveOptions, context: FleetContext): Promise<number> {
  const peers = peersOf((await requireFleet(context)).clusters, context).filter(({ state }) =>
    state !== "joining"
  );
  const entries = new Map<string, Entry>();
  let released: Released | undefined;
  try {
    if (await moveInRounds(peers, entries, options, context)) {
      const isSelected = (name: string): boolean =>
        options.patterns.some((pattern) => matches(pattern, name));
      released = await releaseCopies(peers, peers, isSelected, context);
    }
  } catch (error) {
    if (entries.size > 0) report([...entries.values()], undefined, options, context);
    throw error;
  }
  return report([...entries.values()], released, options, context);
}

function targetsOf(peers: readonly Peer[], { to, fromCluster }: MoveOptions): Peer[] {
  const members = peers.filter(({ state }) => state === "member");
  const named = (direction: string, name: string): Peer => {
    const member = members.find((peer) => peer.name === name);
    if (member !== undefined) return member;
    throw new Error(
      `Cannot move ${direction} ${name}: the fleet has no such member; walraft fleet lists the clusters`,
    );
  };
  if (fromCluster !== undefined) named("from", fromCluster);
  return to?.split(",").map((name) => named("to", name)) ?? members;
}

/** Only a drain has more than one round. Returns whether to drop the old copies. */
async function moveInRounds(
  peers: readonly Peer[],
  entries: Map<string, Entry>,
  options: MoveOptions,
  context: FleetContext,
): Promise<boolean> {
  const { fromCluster, dryRun } = options;
  const targets = targetsOf(peers, options);
  for (let round = 1;; round++) {
    const listings = await listClusters(peers, targets);
    const selected = await select(listings, targets, options, context);
    const moving = selected.filter(({ source, target }) => source !== target);
    const movers = await checkMoves(moving, peers, options, context.signal);
    for (const database of selected) entries.set(database.name, entryOf(database, dryRun));
    if (fromCluster === undefined || dryRun || moving.length === 0) {
      noteLeftBehind(listings, targets, options, context);
    }
    if (round === 1 && targets.length > 1) notePlan(listings, targets, moving, options, context);
    if (dryRun || selected.some(({ refusal }) => refusal !== undefined)) {
      const shown = entries.values().filter(({ result }) => result === "would_move" || result === "refused");
      for (const entry of shown) printEntry("", entry, options, context);
      return false;
    }
    if (round > ROUNDS_MAX && moving.length > 0) {
      context.output.stderr(
        `Clients keep creating databases in cluster ${fromCluster}; move their template, or change their address\n`,
      );
      return true;
    }
    await moveAll(movers, moving, entries, options, context);
    if (mustStop(movers, context)) return false;
    if (fromCluster === undefined || moving.length === 0 || !entries.values().every(isFinished)) return true;
  }
}

function entryOf(
  { name, source, target, bytes, consumers, refusal: error }: Selected,
  dryRun: boolean,
): Entry {
  const pending = source === target ? "already_there" : dryRun ? "would_move" : "not_started";
  const result = error === undefined ? pending : "refused";
  return { name, from: source.name, to: target.name, bytes, result, consumers, error };
}

function isFinished({ result }: Entry): boolean {
  return ["moved", "already_there", "dropped"].includes(result);
}

function mustStop(movers: ReadonlyMap<Peer, Mover>, { signal }: FleetContext): boolean {
  return signal.aborted || movers.values().some(({ hasGivenUp }) => hasGivenUp);
}

/** Names the copies that cannot move. For a drain, it reports everything that would block `walraft fleet leave`. */
function noteLeftBehind(
  listings: readonly Listing[],
  targets: readonly Peer[],
  { patterns, fromCluster }: MoveOptions,
  { output }: FleetContext,
): void {
  for (const listing of listings.filter(({ source }) => !targets.includes(source))) {
    const { name: cluster } = listing.source;
    if (cluster !== (fromCluster ?? cluster)) continue;
    const matched = matchDatabases(listing.databases, patterns);
    const { selected, paused } = fromCluster === undefined
      ? matched
      : matchDatabases(listing.databases, ["*"]);
    if (paused.length > 0) {
      const advice = fromCluster === undefined
        ? ""
        : `; drop or resume them before walraft fleet leave ${cluster}`;
      output.stderr(
        `Note: cluster ${cluster} keeps its paused copies: ${paused.join(", ")}${advice}\n`,
      );
    }
    const [example, ...more] = new Set(selected).difference(new Set(matched.selected));
    if (example === undefined) continue;
    output.stderr(
      `Note: cluster ${cluster} keeps the databases that do not match: ${example.name}${
        more.length > 0 ? ` and ${more.length} more` : ""
      }\n`,
    );
  }
}

/** Prints what each target will have after the moves. */
function notePlan(
  listings: readonly Listing[],
  targets: readonly Peer[],
  moving: readonly Selected[],
  options: MoveOptions,
  { output }: FleetContext,
): void {
  const names = new Set(moving.map(({ name }) => name));
  const loads: number[] = [];
  for (const listing of listings.filter(({ source }) => targets.includes(source))) {
    const databases = [
      ...userDatabases(listing).filter(({ name }) => !names.has(name)),
      ...moving.filter(({ target }) => target === listing.source),
    ];
    const size = formatBytes(weightOf(databases, { balanceBy: "size" }));
    output.stderr(`Planned databases in cluster ${listing.source.name}: ${databases.length} (${size})\n`);
    loads.push(weightOf(databases, options));
  }
  if (
    !options.balance ||
    isBalanced(loads.reduce((a, b) => Math.min(a, b)), loads.reduce((a, b) => Math.max(a, b)))
  ) return;
  output.stderr(
    "Note: the clusters will still differ by more than 10%, because no further move of a matching database helps\n",
  );
}

/** Records each outcome in `entries`. */
async function moveAll(
  movers: ReadonlyMap<Peer, Mover>,
  databases: readonly Selected[],
  entries: Map<string, Entry>,
  options: MoveOptions,
  context: FleetContext,
): Promise<void> {
  // Every page is first copied and then verified, and each counts as half of the work.
  using bar = new ProgressBar(context.output, "moving", databases.reduce((sum, { bytes }) => sum + bytes, 0));
  let [doneBytes, doneCount] = [0, 0];
  await forEachConcurrently(databases, options.concurrency, async ({ name, source, target, bytes }) => {
    if (mustStop(movers, context)) return;
    let ownBytes = 0;
    const advance = (reached: number): void => {
      const added = Math.max(0, Math.min(bytes, Math.floor(reached)) - ownBytes);
      ownBytes += added;
      bar.update(doneBytes += added);
    };
    const outcome = await movers.get(target)!.move(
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
  { name, from, to, bytes, result, consumers = [], error }: Entry,
  { json }: MoveOptions,
  { output }: FleetContext,
): void {
  const route = `from ${from} to ${to}, ${formatBytes(bytes)}`;
  const resets = consumers.length === 0 ? "" : `, and reset its consumers: ${consumers.join(", ")}`;
  const texts: Partial<Record<Entry["result"], string>> = {
    moved: `moved ${route}${resets}`,
    would_move: `would move ${route}${resets}`,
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
  if (results.has("refused") && !results.has("moved")) {
    output.stderr("Nothing was moved\n");
    return EXIT.failure;
  }
  const isDone = released !== undefined && failures.length === 0 &&
    entries.every(isFinished);
  if (dryRun || isDone) return EXIT.ok;
  output.stderr("The move is unfinished; run the same command again\n");
  return EXIT.failure;
}
