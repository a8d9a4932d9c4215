import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { sleep } from "../../base/async/sleep.ts";
import { clusterNamed, databaseMoving, type Placement } from "../../pages/placements.ts";
import type { FleetSteps, PageChunk, Round, UnfinishedMove } from "../../service/fleet.ts";
import { type FleetDeps, refusal, requireMembership, requireRestored, startOver } from "./fleet_deps.ts";
import { assertMayBegin } from "./invariants.ts";
import { type MoveSession, MoveSessions } from "./move_sessions.ts";
import type { Owners } from "./owners.ts";
import { PageRounds } from "./page_rounds.ts";
import { lostOwner } from "./store_audit.ts";

interface Sending extends MoveSession {
  /** The ID in the `open` request, and its response. */
  readonly requested: string;
  readonly opened: FleetSteps["open"]["response"];
  readonly rounds: PageRounds;
  /** The current round's number and its response, which a retry receives again. */
  round: number;
  started: Promise<Round & { readonly epoch?: number }> | undefined;
}

/** The interval at which a seal checks whether the last write has ended. */
const POLL_MS = 1;

/** Runs on the leader of the cluster that a database leaves. */
export class MoveSource {
  readonly #deps: FleetDeps;
  readonly #owners: Owners;
  readonly sessions: MoveSessions<Sending>;

  constructor(deps: FleetDeps, owners: Owners) {
    this.#deps = deps;
    this.#owners = owners;
    this.sessions = new MoveSessions(deps.clock, ({ rounds }) => rounds.close());
  }

  async open(
    { move: requested, name, to }: FleetSteps["open"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<FleetSteps["open"]["response"]> {
    const { archive, clock, pool, random, reads, store } = this.#deps;
    const earlier = this.sessions.values().find((session) => session.requested === requested);
    if (earlier !== undefined) return earlier.opened;
    const action = `move ${name} to ${to}`;
    if (name === SETTINGS_DATABASE) throw refusal(action, "every cluster has its own settings database");
    // An interrupted attempt may have left the database sealed.
    await this.#owners.settle(name, true, deadlineMs);
    await reads.copied(name, deadlineMs);
    const membership = requireMembership(this.#deps, action);
    requireRestored(membership, action);
    if (to === membership.cluster) throw refusal(action, "it is already there");
    if (clusterNamed(membership, to)?.state !== "member") {
      throw refusal(action, `the fleet has no member named ${to}; walraft fleet lists the clusters`);
    }
    store.placements.requireServed(name);
    const database = reads.find(name);
    this.#deps.writes.catalog.fence.mounts?.requireUnmounted(name, "move");
    if (database.tipState !== "live") {
      throw refusal(action, "it is a paused copy, and its timers would start again; drop it or resume it");
    }
    const rounds = new PageRounds(database, pool.pages, clock);
    const { cluster: from, roster: { id: fleet } } = membership;
    // With the requested ID, delayed requests could rebuild an ended session from another state of the database.
    const move = random.bytes(16).toHex();
    const opened = { move, fleet, from, size: database.pageSize, archived: archive.archiver !== undefined };
    this.sessions.add(move, {
      name,
      cluster: to,
      usedMs: 0,
      requested,
      opened,
      rounds,
      round: 0,
      started: undefined,
    });
    return opened;
  }

  round({ move, round }: FleetSteps["round"]["request"]): Promise<Round> {
    return this.#start(move, round, (session) => this.#next(session));
  }

  async read({ move, round, chunk }: FleetSteps["read"]["request"]): Promise<PageChunk> {
    const session = this.sessions.use(move);
    const pages = session.round === round ? await session.rounds.chunk(chunk) : undefined;
    if (pages === undefined) throw startOver(session.name, `round ${round} has no chunk ${chunk}`);
    return pages;
  }

  async seal(
    { move, round }: FleetSteps["seal"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<FleetSteps["seal"]["response"]> {
    const { epoch, ...last } = await this.#start(move, round, async (session) => {
      const epoch = await this.#owners.inTurn(session.name, () => this.#seal(move, session, deadlineMs));
      return { epoch, ...await this.#next(session) };
    });
    if (epoch === undefined) throw new NodeError("bad_request", `Round ${round} did not seal the database`);
    return { epoch, ...last };
  }

  #start(
    move: string,
    round: number,
    start: (session: Sending) => NonNullable<Sending["started"]>,
  ): NonNullable<Sending["started"]> {
    const session = this.sessions.use(move);
    if (round === session.round + 1) {
      session.round = round;
      session.started = Promise.resolve(session.started).then(() => start(session));
    }
    if (round === session.round && session.started !== undefined) return session.started;
    throw startOver(session.name, `round ${round} cannot follow round ${session.round}`);
  }

  async #next({ name, rounds }: Sending): Promise<Round> {
    this.#requireSame(name, rounds);
    return await rounds.next();
  }

  /** A page must never be read from a database that was dropped, because its files may be gone. */
  #requireSame(name: string, { database }: PageRounds): void {
    const { store } = this.#deps;
    if (store.findAtTip(name) === database && store.find(name) === database) return;
    throw startOver(name, "it was dropped, restored or rolled back");
  }

  /** @returns the epoch that the move competes for */
  async #seal(move: string, session: Sending, deadlineMs: Milliseconds): Promise<number> {
    const { clock, completeness, shared, store: { placements }, writes: { catalog } } = this.#deps;
    const { name, cluster, rounds } = session;
    placements.requireServed(name);
    const before = placements.at(name);
    const epoch = (before?.epoch ?? 0) + 1;
    // A seal could not end while the store is down or incomplete.
    const [record] = await Promise.all([shared.record(name, epoch - 1), completeness.require()]);
    // If two clusters have the name, a new epoch would make the other one give up its database.
    if (record !== undefined && record.cluster !== requireMembership(this.#deps, `move ${name}`).cluster) {
      throw completeness.report(lostOwner(name));
    }
    await shared.announce(name, epoch);
    placements.sealing.add(name);
    try {
      const untilMs = clock.nowMs() + LIMITS.moveLockMsMax;
      while (catalog.fence.isBeingWritten(rounds.database)) {
        if (clock.nowMs() >= untilMs) throw stillLocked(name);
        await sleep(clock, POLL_MS);
      }
      // The session ends with the leadership, so this node has led since it read `before`.
      this.sessions.use(move);
      this.#requireSame(name, rounds);
      catalog.fence.mounts?.requireUnmounted(name, "move");
      const suspension = placements.suspension?.();
      if (suspension !== undefined) throw suspension;
      const sealed: Placement = { name, state: "sealed", epoch, cluster, arrival: before?.arrival };
      assertMayBegin(placements.at(name), sealed);
      const committed = catalog.fence.place({ placements: [sealed] }, deadlineMs);
      catalog.fence.closeWriter(rounds.database, databaseMoving(name));
      await committed;
      return epoch;
    } finally {
      placements.sealing.delete(name);
    }
  }

  async release({ name, epoch }: FleetSteps["release"]["request"], deadlineMs: Milliseconds): Promise<void> {
    const { retirement, writes } = this.#deps;
    const placement = await this.#owners.settle(name, false, deadlineMs);
    // A mover that died after the decision has left its session, which would count as an unfinished move.
    if (placement?.state === "away") this.sessions.endFor(name);
    const index = await writes.catalog.dropSuperseded(name, epoch, deadlineMs);
    if (index !== undefined) await retirement.afterDrop(name, index, deadlineMs);
  }

  /** Lists the databases that have moved, but whose old copy is still here. */
  *unreleased(): Generator<UnfinishedMove> {
    const { store } = this.#deps;
    for (const { name, state, cluster, epoch } of store.placements.all()) {
      if (state === "away" && store.findAtTip(name) !== undefined) {
        yield { name, state: "unreleased", cluster, epoch };
      }
    }
  }
}

function stillLocked(name: string): NodeError {
  return new NodeError(
    "transaction_conflict",
    `Cannot move ${name}: a transaction or a mount has held its write lock for ${LIMITS.moveLockMsMax} ms; ` +
      `see walraft activity ${name}, and start the move again when it has ended`,
    { limit: { name: "moveLockMsMax", value: LIMITS.moveLockMsMax } },
  );
}
