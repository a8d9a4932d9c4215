import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { Database } from "../../pages/database.ts";
import { encodePart } from "../../pages/entry_body.ts";
import { databaseLost, type Placement } from "../../pages/placements.ts";
import type { FleetSteps, PageChunk } from "../../service/fleet.ts";
import { type FleetDeps, refusal, requireMembership, requireRestored, startOver } from "./fleet_deps.ts";
import { assertMayBegin } from "./invariants.ts";
import { type MoveSession, MoveSessions } from "./move_sessions.ts";
import type { Owners } from "./owners.ts";
import { CHUNK_BYTES, readPages } from "./page_rounds.ts";
import { requireArchiving } from "./target_fitness.ts";

interface Receiving extends MoveSession {
  /** A random ID. Delayed requests can rebuild an ended session, but not with this ID. */
  readonly receipt: string;
  readonly copy: Promise<Database>;
  /** The number of changes to the settings that have been written. */
  settingsCount: number;
  /** The number of chunks received. */
  count: number;
  /** Resolves when those chunks are committed and verified. After a failure, it stays rejected. */
  stored: Promise<unknown>;
  /** Set once `arriving` is proposed. From then on, only the outcome of the move may drop the copy. */
  hasArrived: boolean;
}

/** The time that one `archive` step waits. */
const ARCHIVE_MS_MAX = 2_000;

/** Runs on the leader of the cluster that a database moves to. */
export class MoveTarget {
  readonly #deps: FleetDeps;
  readonly #owners: Owners;
  readonly sessions: MoveSessions<Receiving>;

  constructor(deps: FleetDeps, owners: Owners) {
    this.#deps = deps;
    this.#owners = owners;
    // If this fails, the next leader drops the copy.
    this.sessions = new MoveSessions(deps.clock, (session) => void this.#discard(session).catch(() => {}));
  }

  async #discard({ copy, hasArrived }: Receiving): Promise<void> {
    const { clock, writes } = this.#deps;
    if (hasArrived) return;
    const { id } = await copy;
    await writes.catalog.abortImport(id, clock.nowMs() + LIMITS.requestMsDefault);
  }

  /** @returns the session's receipt */
  async stage(request: FleetSteps["stage"]["request"], deadlineMs: Milliseconds): Promise<string> {
    const { move, name } = request;
    await this.#owners.settle(name, false, deadlineMs);
    // The turn orders this attempt after the last write to the settings by an earlier one.
    const { copy, receipt } = await this.#owners.inTurn(
      name,
      () =>
        Promise.resolve(this.sessions.has(move) ? this.sessions.use(move) : this.#begin(request, deadlineMs)),
    );
    await copy;
    return receipt;
  }

  #begin(request: FleetSteps["stage"]["request"], deadlineMs: Milliseconds): Receiving {
    const { archive, random, writes } = this.#deps;
    const { move, name, from, to, size } = request;
    const action = `move ${name} to ${to}`;
    const membership = requireMembership(this.#deps, action);
    const { cluster, roster } = membership;
    if (roster.id !== request.fleet || cluster !== to) {
      throw refusal(action, `its URL leads to cluster ${cluster} of fleet ${roster.id}; correct the URL`);
    }
    if (request.archived && archive.archiver === undefined) {
      throw refusal(
        action,
        `cluster ${from} has an archive, but ${to} has none; start its nodes with --archive`,
      );
    }
    requireRestored(membership, action);
    requireArchiving(this.#deps, action);
    this.#requireFree(name, Infinity);
    const copy = Promise.withResolvers<Database>();
    this.sessions.add(move, {
      name,
      cluster: from,
      usedMs: 0,
      receipt: random.bytes(8).toHex(),
      copy: copy.promise,
      settingsCount: 0,
      count: 0,
      stored: copy.promise,
      hasArrived: false,
    });
    copy.resolve(writes.catalog.beginMove(name, size, deadlineMs));
    return this.sessions.use(move);
  }

  /** Writes to the settings database only while the attempt lasts, and only in the mover's order. */
  async settings(
    { move, receipt, sequence, statements }: FleetSteps["settings"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<void> {
    const { name } = this.#use(move, receipt);
    await this.#owners.inTurn(name, async () => {
      const session = this.#use(move, receipt);
      if (sequence < session.settingsCount) return;
      if (sequence > session.settingsCount) throw startOver(name, "a change to its settings is missing");
      this.#requireFree(name, Infinity);
      await this.#deps.writes.changeSettings(statements, deadlineMs);
      session.settingsCount++;
    });
  }

  #use(move: string, receipt: string | undefined): Receiving {
    const session = this.sessions.use(move);
    if ((receipt ?? session.receipt) !== session.receipt) {
      throw startOver(session.name, "the attempt has ended");
    }
    return session;
  }

  /** Requires that this cluster serves databases, and does not have the name in `epoch` or later. */
  #requireFree(name: string, epoch: number): void {
    const { store } = this.#deps;
    const suspension = store.placements.suspension?.();
    if (suspension !== undefined) throw suspension;
    const placement = store.placements.at(name);
    const isFree = placement === undefined
      ? name !== SETTINGS_DATABASE && store.findAtTip(name) === undefined
      : placement.state === "away" && placement.epoch < epoch;
    if (!isFree) throw startOver(name, "the target cluster already has that name");
  }

  async store(
    { move, sequence, ...chunk }: FleetSteps["store"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<void> {
    const session = this.sessions.use(move);
    if (sequence > session.count) throw startOver(session.name, `chunk ${session.count} is missing`);
    // A delayed retry must not overwrite newer pages.
    if (sequence === session.count) {
      session.count++;
      session.stored = session.stored.then(async () => this.#store(await session.copy, chunk, deadlineMs));
    }
    await session.stored;
  }

  async #store(copy: Database, chunk: PageChunk, deadlineMs: Milliseconds): Promise<void> {
    const { clock, pool, writes: { catalog } } = this.#deps;
    const { id: databaseId, name, pageSize } = copy;
    const { numbers, pages, count: pageCount } = chunk;
    requireWellFormed(chunk, copy);
    const frames = numbers.map((pageNumber, at) => ({
      pageNumber,
      bytes: pages.subarray(at * pageSize, (at + 1) * pageSize),
    }));
    const options = { wallMs: Math.floor(clock.wallMs()), databaseId, pageSize, pageCount };
    await catalog.storeMoved(databaseId, encodePart(frames, options, true, true), deadlineMs);
    const view = catalog.stagedOrThrow(databaseId).openView();
    try {
      if (hexDigestOf(await readPages(pool.pages, view, numbers)) === chunk.digest) return;
    } finally {
      view.close();
    }
    throw startOver(
      name,
      `the stored copy of pages ${numbers[0]} to ${numbers.at(-1)} differs from the original`,
    );
  }

  /** Returns the copy once its chunks are stored. Delayed requests can rebuild an ended session with fewer. */
  async copyOf(move: string, chunks: number): Promise<Database> {
    const session = this.sessions.use(move);
    if (session.count !== chunks) {
      throw startOver(session.name, `the copy has ${session.count} chunks instead of ${chunks}`);
    }
    await session.stored;
    return this.#deps.writes.catalog.stagedOrThrow((await session.copy).id);
  }

  async arrive(
    { move, receipt, name, epoch, count, chunks }: FleetSteps["arrive"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<Placement> {
    const { clock, store, systemTables, writes: { catalog } } = this.#deps;
    await this.#owners.inTurn(name, async () => {
      // A retry only needs the outcome.
      if ((store.placements.at(name)?.epoch ?? 0) >= epoch) return;
      const session = this.#use(move, receipt);
      const copy = await this.copyOf(move, chunks);
      // The activation does this too, but a failure at that point would leave no cluster with the database.
      await systemTables.addFrom(copy);
      if (this.sessions.use(move) !== session) throw startOver(name, "the attempt has ended");
      const { cluster } = session;
      if (copy.name !== name || copy.pageCount !== count) {
        throw startOver(name, `the copy of ${copy.name} has ${copy.pageCount} pages instead of ${count}`);
      }
      this.#requireFree(name, epoch);
      const { id: databaseId } = catalog.stagedOrThrow(copy.id);
      const arrival = { from: cluster, index: store.publishedIndex, wallMs: Math.floor(clock.wallMs()) };
      const arriving: Placement = { name, state: "arriving", epoch, cluster, arrival, databaseId };
      assertMayBegin(store.placements.at(name), arriving);
      const committed = catalog.fence.place({ placements: [arriving] }, deadlineMs);
      session.hasArrived = true;
      this.sessions.end(move);
      await committed;
    });
    const placement = await this.#owners.settle(name, false, deadlineMs);
    if (placement === undefined) throw startOver(name, "the leader changed");
    return placement;
  }

  /** Returns whether this cluster owns the name, and has archived the database if it has an archive. */
  async archive(
    { name, archived }: FleetSteps["archive"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<boolean> {
    const { archive: { archiver }, clock, store } = this.#deps;
    const placement = await this.#owners.settle(name, false, deadlineMs);
    if (placement?.state === "lost") throw databaseLost(name, placement.arrival);
    store.placements.requireServed(name);
    if (placement === undefined) throw refusal(`release ${name}`, "it never arrived in this cluster");
    if (archived === true && archiver === undefined) {
      throw refusal(
        `release ${name}`,
        "its former cluster has an archive, but its new cluster's leader has none; restart that node with --archive",
      );
    }
    const index = store.find(name)?.visibleFrom ?? 0;
    if (archiver === undefined || archiver.archivedIndex >= index) return true;
    await archiver.flush(Math.min(deadlineMs, clock.nowMs() + ARCHIVE_MS_MAX));
    const { problem } = archiver.status;
    if (archiver.archivedIndex >= index || problem === undefined) return archiver.archivedIndex >= index;
    throw new NodeError("archive_failed", `Cannot archive ${name}: ${problem}`);
  }
}

/** Every node applies the entry, so a chunk that would leave a hole must not reach the Raft log. */
function requireWellFormed({ numbers, pages, count }: PageChunk, { pageSize, pageCount }: Database): void {
  const isAscending = numbers.every((number, at) => number > (numbers[at - 1] ?? 0) && number <= count);
  const addedCount = numbers.filter((number) => number > pageCount).length;
  const hasSize = pages.length > 0 && pages.length <= CHUNK_BYTES &&
    pages.length === numbers.length * pageSize;
  if (isAscending && hasSize && addedCount === Math.max(0, count - pageCount)) return;
  throw new NodeError(
    "bad_request",
    `Cannot store ${numbers.length} pages in ${pages.length} bytes: they do not turn a copy of ${pageCount} pages ` +
      `into one of ${count}`,
  );
}
