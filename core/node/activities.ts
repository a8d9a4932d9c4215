import { NodeError } from "../base/errors.ts";
import type { NodeId } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { ActiveStatement, CancelOutcome } from "../executor/monitoring/active_statement.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { WritePath } from "../group/writes/write_path.ts";
import type { PageStore } from "../pages/page_store.ts";
import { textWithoutValues } from "../sql/text_without_values.ts";
import type { RemoteCalls } from "./calls/member_calls.ts";
import type { KnownMembers } from "../group/members/known_members.ts";
import type { NodeRuntimeOptions } from "./node_runtime_options.ts";
import type { Activity, ActivityReport } from "../service/sql.ts";

interface ActivitiesDeps extends Pick<NodeRuntimeOptions, "nodeId" | "clock" | "tickMs"> {
  readonly store: Pick<PageStore, "findAtTip">;
  readonly pool: Pick<SqlPool, "activeReads">;
  readonly writes: Pick<WritePath, "active">;
  readonly remote: Pick<RemoteCalls, "to">;
  readonly known: Pick<KnownMembers, "current">;
}

/** How long to wait for another node's response. A healthy node responds within milliseconds. */
const ASK_TICKS_MAX = 10;
/**
 * Each process starts its statement ids at an arbitrary value below this limit. An id from before a restart
 * is then unlikely to match a new statement.
 */
const FIRST_ID_MAX = 1_000_000;

/**
 * Reports the running and waiting statements on all nodes. It inspects the queues when a report is requested,
 * instead of tracking statements as they arrive. A statement gets its id when it is first reported.
 */
export class Activities {
  readonly #deps: ActivitiesDeps;
  readonly #ids = new WeakMap<object, string>();
  #lastId: number;

  constructor(deps: ActivitiesDeps) {
    this.#deps = deps;
    this.#lastId = Math.floor(deps.clock.wallMs()) % FIRST_ID_MAX;
  }

  /** Returns the statements on this node, oldest first, or null if the node has no such database. */
  here(database: string): readonly Activity[] | null {
    const { clock, store } = this.#deps;
    const nowMs = clock.nowMs();
    const active = this.#active(database).toSorted((a, b) => a.sinceMs - b.sinceMs);
    if (active.length === 0 && store.findAtTip(database) === undefined) return null;
    const bySubject = new Map<object | undefined, ActiveStatement>(
      active.map((each) => [each.subject, each]),
    );
    const idOf = (each: ActiveStatement | undefined) => each && this.#idOf(each);
    return active.slice(0, LIMITS.activitiesMax).map((each) => ({
      id: this.#idOf(each),
      kind: each.kind,
      state: each.state,
      tokenId: each.tokenId,
      waitsFor: idOf(bySubject.get(each.waitsFor)),
      ...each.isReservation && { isReservation: true },
      ...each.isConcurrent && { isConcurrent: true },
      ...each.lockReason && { lockReason: each.lockReason },
      ...each.writtenBytes !== undefined && { writtenBytes: each.writtenBytes },
      ...each.replicatedBytes !== undefined && { replicatedBytes: each.replicatedBytes },
      ms: nowMs - each.sinceMs,
      stateMs: nowMs - each.stateSinceMs,
      sql: textWithoutValues(each.sql),
    }));
  }

  /** @throws NodeError not_found */
  cancelHere(database: string, id: string): CancelOutcome {
    const found = this.#active(database).find((each) =>
      (each.activityId ?? this.#ids.get(each.subject)) === id
    );
    if (found !== undefined) return found.cancel();
    throw new NodeError(
      "not_found",
      `Cannot cancel ${id} on database ${database}: it has already finished or never existed`,
    );
  }

  /** Collects the database's statements from every node that could be running any. */
  async everywhere(database: string, waiterId?: string): Promise<ActivityReport> {
    const { nodeId, remote, tickMs } = this.#deps;
    const unreachable: NodeId[] = [];
    const early = Promise.withResolvers<readonly (readonly Activity[])[]>();
    const responses = this.#members().map(async (member) => {
      const listed = member === nodeId
        ? this.here(database)
        : await remote.to(member, "activity", { database }, ASK_TICKS_MAX * tickMs).catch(() => {
          unreachable.push(member);
          return null;
        });
      if (listed?.some(({ id }) => id === waiterId)) early.resolve([listed]);
      return listed;
    });
    const found = await Promise.race([early.promise, Promise.all(responses)]);
    if (unreachable.length === 0 && found.every((each) => each === null)) {
      throw new NodeError("database_not_found", `There is no database ${database}`);
    }
    const activities = found.flatMap((each) => each ?? []).sort((a, b) => b.ms - a.ms);
    return { activities, unreachable };
  }

  /**
   * Sends the cancellation to all nodes, because an id does not always identify the node that has the
   * statement.
   */
  async cancel(database: string, id: string): Promise<CancelOutcome> {
    const { nodeId, remote, tickMs } = this.#deps;
    const members = this.#members();
    const responses = members.map((member) =>
      member === nodeId
        ? Promise.try(() => this.cancelHere(database, id))
        : remote.to(member, "cancel", { database, id }, ASK_TICKS_MAX * tickMs)
    );
    try {
      return await Promise.any(responses);
    } catch (error) {
      const rejections: readonly unknown[] = (error as AggregateError).errors;
      const unreachable = rejections.findIndex((each) =>
        !(each instanceof NodeError && each.code === "not_found")
      );
      if (unreachable < 0) throw rejections[0];
      throw new NodeError(
        "timeout",
        `Cannot cancel ${id}: node ${
          members[unreachable]
        } is not responding, and no other node has the statement; try again`,
      );
    }
  }

  /** Returns the nodes that may run statements, which excludes spares. */
  #members(): readonly NodeId[] {
    const { members, spares } = this.#deps.known.current;
    return members.map(({ id }) => id).filter((id) => !spares.includes(id));
  }

  #active(database: string): ActiveStatement[] {
    const { pool, writes } = this.#deps;
    return [...pool.activeReads(database), ...writes.active(database)];
  }

  #idOf({ activityId, subject }: ActiveStatement): string {
    if (activityId !== undefined) return activityId;
    const id = this.#ids.get(subject) ?? `${this.#deps.nodeId}-${++this.#lastId}`;
    this.#ids.set(subject, id);
    return id;
  }
}
