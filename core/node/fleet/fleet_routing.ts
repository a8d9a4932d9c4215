/**
 * Turns the fence into what clients need. A request for a database that is being moved waits for the outcome. It
 * then runs here, or fails with `database_moved`. So does a request for a name that only another cluster knows.
 */
import { fromErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { isFromOtherLog } from "../../base/history/index_range.ts";
import { LIMITS } from "../../base/limits.ts";
import { catching, type MaybePromise } from "../../base/async/maybe_promise.ts";
import { databaseMoved, isFenced } from "../../base/failures/move_errors.ts";
import { replacing } from "../../base/replacing.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { sleep } from "../../base/async/sleep.ts";
import { notFound } from "../../group/reads/read_path.ts";
import { databaseLost, type FleetCluster } from "../../pages/placements.ts";
import type { Location } from "../../service/fleet.ts";
import type { LiveListener, LiveRequest } from "../../service/live.ts";
import type { NodeService } from "../../service/node_service.ts";
import type { QueryRequest, Transaction, TransactionOptions } from "../../service/sql.ts";
import type { Node } from "../node.ts";
import { RoutedTransaction } from "./routed_transaction.ts";
import type { MountRequest } from "../../service/mounts.ts";
import { checkRequest } from "../../group/mounts/acquisition.ts";

/** The methods whose first argument is a database name or a request with one, and that can be repeated. */
const HELD = [
  "write",
  "writeOutcome",
  "activity",
  "statistics",
  "cancel",
  "describeDatabase",
  "createDatabase",
  "backup",
  "branch",
  "changes",
  "checkpoint",
  "readChanges",
  "openPages",
  "openPageWriter",
  "clearMark",
  "resume",
  "erase",
  "erasure",
  "listConsumers",
  "acknowledge",
  "deleteConsumer",
  "startReplica",
  "exportReplica",
  "readFrames",
] as const satisfies readonly (keyof NodeService)[];

/** A follower cannot see that the leader is about to seal a database, so it polls until the entry arrives. */
const RETRY_MS = 5;
const RETRY_MS_MAX = 50;

/** Returns the node as its clients use it. Without `--fleet`, that is the node itself. */
export function withFleetRouting(node: Node): NodeService {
  if (!node.hasFleetStore()) return node;
  const routing = new FleetRouting(node);
  const held = HELD.map((method) => {
    const call = node[method].bind(node) as (...given: unknown[]) => Promise<unknown>;
    const route = (subject: string | Subject, ...rest: unknown[]): Promise<unknown> => {
      const request = typeof subject === "string" ? { database: subject } : subject;
      return Promise.resolve(routing.run(request, () => call(subject, ...rest)));
    };
    return [method, route];
  });
  return replacing<NodeService>(node, {
    ...Object.fromEntries(held),
    query: (request) => routing.run(request, () => node.query(routing.withOwnIndex(request))),
    // To a caller that only compares indexes, an old copy looks like no database. Its next call is redirected.
    changeIndex: (name) => routing.isSuperseded(name) ? 0 : node.changeIndex(name),
    isPaused: (name) => routing.isSuperseded(name) ? undefined : node.isPaused(name),
    schemaIndex: (name) => routing.isSuperseded(name) ? 0 : node.schemaIndex(name),
    live: (request, listener) => routing.live(request, listener),
    beginTransaction: (database, options) => routing.beginTransaction(database, options),
    async acquireMount(request, timeoutMs) {
      await routing.locateMount(request, timeoutMs);
      return await node.acquireMount(request, timeoutMs);
    },
    diff: (database, options) =>
      routing.runWithSource({ database }, options.from, () => node.diff(database, options)),
    rollback(database, options) {
      const source = "database" in options.target ? options.target.database : undefined;
      return routing.runWithSource({ database }, source, () => node.rollback(database, options));
    },
    // These calls are how an operator replaces or gives up a lost database.
    async restore(database, chunks, timeoutMs, ...rest) {
      await routing.locate({ database, timeoutMs }, true);
      return await node.restore(database, chunks, timeoutMs, ...rest);
    },
    restoreAsOf: (database, options) =>
      routing.runWithSource({ database }, options.from, () => node.restoreAsOf(database, options), true),
    dropDatabase: async (database, timeoutMs, key, epoch) =>
      await routing.run({ database, timeoutMs }, () => {
        const isLost = node.member.group.options.store.placements.at(database)?.state === "lost";
        return node.dropDatabase(database, timeoutMs, isLost ? undefined : key, epoch);
      }, true),
  });
}

type Subject = Pick<QueryRequest, "database"> & Partial<Pick<QueryRequest, "timeoutMs" | "signal">>;

class FleetRouting {
  readonly #node: Node;

  constructor(node: Node) {
    this.#node = node;
  }

  /** @param acceptsLost whether the call works on a lost database */
  run<T>(subject: Subject, call: () => MaybePromise<T>, acceptsLost = false): MaybePromise<T> {
    if (!this.#isHere(subject.database)) return this.#runLater(subject, call, acceptsLost);
    return catching(call, (error) => {
      if (!isFenced(error)) throw error;
      return this.#runLater(subject, call, acceptsLost);
    });
  }

  /** Runs a call that may read a second database. If that one is not found, another cluster may have it. */
  async runWithSource<T>(
    subject: Subject,
    source: string | undefined,
    call: () => Promise<T>,
    acceptsLost = false,
  ): Promise<T> {
    try {
      return await this.run(subject, call, acceptsLost);
    } catch (error) {
      const isMissing = error instanceof NodeError && error.code === "database_not_found";
      if (isMissing && source !== undefined && !this.#isHere(source)) {
        await this.locate({ database: source }, true);
      }
      throw error;
    }
  }

  isSuperseded(name: string): boolean {
    const { placements, publishedIndex } = this.#node.member.group.options.store;
    return placements.isSuperseded(name, publishedIndex);
  }

  /** Whether a request can skip the search for its database. The fence still decides. */
  #isHere(name: string): boolean {
    const { known, options: { store } } = this.#node.member.group;
    if (name === SETTINGS_DATABASE) return true;
    if (known.isSpare || store.placements.rejection(name, store.publishedIndex) !== undefined) return false;
    return store.find(name) !== undefined || store.placements.membership() === undefined;
  }

  async #runLater<T>(subject: Subject, call: () => MaybePromise<T>, acceptsLost: boolean): Promise<T> {
    const { clock } = this.#node.member.options;
    const deadlineMs = clock.nowMs() + holdMsOf(subject);
    for (let pauseMs = RETRY_MS;; pauseMs = Math.min(2 * pauseMs, RETRY_MS_MAX)) {
      const { state } = await this.locate({ ...subject, timeoutMs: deadlineMs - clock.nowMs() }, acceptsLost);
      try {
        return await call();
      } catch (error) {
        if (!isFenced(error)) throw error;
        if (error.code === "database_moved") {
          // The call names a second database.
          if (error.details.database !== subject.database) throw error;
          // The fence names a cluster that has left, or that passed the name on to one that has.
          if (state === "unowned" && pauseMs > RETRY_MS) throw notFound(subject.database);
        }
        if (subject.signal?.aborted === true || clock.nowMs() + pauseMs >= deadlineMs) throw error;
      }
      await sleep(clock, pauseMs);
    }
  }

  /** @throws NodeError unless this cluster is the right one to ask */
  async locate(subject: Subject, acceptsLost = false): Promise<Location> {
    const { database } = subject;
    const location = await this.#node.locate(database, holdMsOf(subject));
    if (location.state === "away") throw databaseMoved(database, location.cluster);
    if (location.state === "lost" && !acceptsLost) throw databaseLost(database, location.arrival);
    return location;
  }

  /** @throws NodeError unless this cluster has all of the mount's databases that exist */
  async locateMount(request: MountRequest, timeoutMs: Milliseconds): Promise<void> {
    checkRequest(request);
    const owned: { readonly name: string; readonly cluster: FleetCluster | undefined }[] = [];
    for (const { name } of request.databases) {
      const location = this.#isHere(name)
        ? undefined
        : await this.#node.locate(name, holdMsOf({ database: name, timeoutMs }));
      if (location?.state === "unowned") continue;
      owned.push({ name, cluster: location?.state === "away" ? location.cluster : undefined });
    }
    const [first] = owned;
    const other = owned.find(({ cluster }) => cluster?.name !== first?.cluster?.name);
    // Two other clusters may be outdated hints, so only a cluster that has one of the databases rejects the mount.
    if (other !== undefined && owned.some(({ cluster }) => cluster === undefined)) {
      throw new NodeError(
        "fleet_refused",
        `Cannot mount ${first?.name} and ${other.name} together: they are in different clusters; move one of them first`,
      );
    }
    if (first?.cluster !== undefined) throw databaseMoved(first.name, first.cluster);
  }

  /** A bookmark from another cluster says nothing about this Raft log, but the leader has all that it covers. */
  withOwnIndex<R extends Pick<QueryRequest, "level" | "index">>(request: R): R {
    if (request.level !== "index" || !this.#isForeign(request.index)) return request;
    return { ...request, level: "linearizable", index: undefined };
  }

  #isForeign(index: LogIndex | undefined): boolean {
    return index !== undefined && isFromOtherLog(index, this.#node.member.group.options.store.publishedIndex);
  }

  async beginTransaction(database: string, options: TransactionOptions): Promise<Transaction> {
    const subject = { ...options, database };
    const begin = (): Promise<Transaction> => this.#node.beginTransaction(database, options);
    return new RoutedTransaction(await this.run(subject, begin), {
      database,
      begin,
      hold: (call, timeoutMs) => this.#runLater({ ...subject, timeoutMs }, call, false),
      afterSeal: (timeoutMs) => {
        const { calls, options: { clock } } = this.#node.member;
        return calls.atLeader(
          "fleet_locate",
          { name: database },
          clock.nowMs() + holdMsOf({ database, timeoutMs }),
        );
      },
    });
  }

  /** A subscription continues after an aborted move, and otherwise ends with `database_moved`. */
  live(request: LiveRequest, listener: LiveListener): () => void {
    const node = this.#node;
    const { store } = node.member.group.options;
    const { database } = request;
    let { hash } = request;
    let isEnded = false;
    let stop = (): void => {};
    const restart = (): void => {
      stop();
      stop = () => {};
      const fail = (error: unknown) => isEnded || listener(fromErrorRecord(toErrorRecord(error)));
      this.#runLater(request, subscribe, false).catch(fail);
    };
    const subscribe = (): void => {
      if (isEnded) return;
      store.placements.requireServed(database, store.publishedIndex);
      const stopWatch = node.watch(database, () => {
        if (store.placements.rejection(database, store.publishedIndex) !== undefined) restart();
      });
      const minIndex = this.#isForeign(request.minIndex) ? undefined : request.minIndex;
      const stopLive = node.live({ ...this.withOwnIndex(request), minIndex, hash }, (update) => {
        if (isFenced(update)) return restart();
        if (update instanceof NodeError) stop();
        else hash = update.hash;
        listener(update);
      });
      stop = () => {
        stopWatch();
        stopLive();
      };
    };
    Promise.resolve(this.run(request, subscribe)).catch((error) =>
      isEnded || listener(fromErrorRecord(toErrorRecord(error)))
    );
    return () => {
      isEnded = true;
      stop();
    };
  }
}

function holdMsOf({ timeoutMs = Infinity }: Subject): Milliseconds {
  return Math.min(timeoutMs, LIMITS.moveHoldMsMax);
}
