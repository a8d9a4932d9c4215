import type { LogIndex, Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { AS_ROWS, toRows } from "../base/settings.ts";
import { HOUR_MS } from "../base/tables/key_age.ts";
import type { Database } from "../pages/database.ts";
import { callText } from "../sql_text/call_statement.ts";
import type { GroupContext } from "./group_context.ts";
import type { ReadPath } from "./reads/read_path.ts";
import type { WritePath } from "./writes/write_path.ts";

interface ResponseExpiryDeps extends Pick<GroupContext, "clock" | "log" | "store" | "logBytesMax"> {
  readonly reads: Pick<ReadPath, "query">;
  readonly writes: Pick<WritePath, "write" | "isIdle">;
}

/** What the last visit found. */
interface Visit {
  readonly index: LogIndex;
  /** The key time of the oldest response with values, if there is one. */
  readonly oldestMs: Milliseconds | undefined;
  /** The next visit is not before this wall clock time. */
  readonly nextMs: Milliseconds;
}

const AGE_MS = LIMITS.idempotencyKeyHours * HOUR_MS;
const DAY_MS = 24 * HOUR_MS;
/** A new leader first serves its clients. */
const FIRST_MS = 60_000;
/** Each step considers this many databases, and visits at most one. */
const STEP_MS = 1_000;
const DATABASES_PER_STEP = 256;
/** These writes may add this fraction of the Raft log's limit per day, and of what other writes add. */
const LOG_SHARE = 1 / 16;

/**
 * Runs on the leader, and removes the values from responses that idempotency keys have stored for 26 hours. A database
 * deletes its keys only while it gets further ones, so an idle one would keep deleted rows in them indefinitely.
 */
export class ResponseExpiry {
  readonly #deps: ResponseExpiryDeps;
  readonly #visits = new WeakMap<Database, Visit>();
  #ahead: Iterator<Database> = [].values();
  #stepMs: Milliseconds | undefined;
  #isVisiting = false;
  /** The bytes that these writes may still add to the Raft log, as of a time and a log position. */
  #budget: { bytes: number; nowMs: Milliseconds; position: number };

  constructor(deps: ResponseExpiryDeps) {
    this.#deps = deps;
    this.#budget = { bytes: 0, nowMs: deps.clock.nowMs(), position: deps.log.endPosition };
  }

  /** Call on every tick of the leader. */
  tick(): void {
    const { clock, store } = this.#deps;
    this.#stepMs ??= clock.nowMs() + FIRST_MS;
    if (this.#isVisiting || clock.nowMs() < this.#stepMs) return;
    this.#stepMs = clock.nowMs() + STEP_MS;
    if (this.#refill() < 0) return;
    for (let count = 0; count < DATABASES_PER_STEP; count++) {
      const { done, value: database } = this.#ahead.next();
      if (done) return void (this.#ahead = store.visible());
      if (!this.#isDue(database)) continue;
      this.#isVisiting = true;
      return void this.#visit(database).finally(() => this.#isVisiting = false);
    }
  }

  #refill(): number {
    const { clock, log, logBytesMax } = this.#deps;
    const [nowMs, position, before] = [clock.nowMs(), log.endPosition, this.#budget];
    const earned = logBytesMax * (nowMs - before.nowMs) / DAY_MS + Math.max(0, position - before.position);
    const bytes = Math.min(before.bytes + earned * LOG_SHARE, logBytesMax * LOG_SHARE / 4);
    this.#budget = { bytes, nowMs, position };
    return bytes;
  }

  #isDue(database: Database): boolean {
    const { clock, store, writes } = this.#deps;
    if (database.state !== "live" || !writes.isIdle(database)) return false;
    const [visit, wallMs] = [this.#visits.get(database), clock.wallMs()];
    if (visit !== undefined) {
      return wallMs >= visit.nextMs && (visit.oldestMs !== undefined || database.published > visit.index);
    }
    // A database that was created empty has no response that is older than itself.
    const createdMs = database.visibleFrom === database.id ? store.times.notAfter(database.id) : undefined;
    return (createdMs ?? 0) <= wallMs - AGE_MS;
  }

  async #visit(database: Database): Promise<void> {
    const { clock, log, reads, writes } = this.#deps;
    const [index, wallMs] = [database.published, clock.wallMs()];
    const [untilMs, timeoutMs] = [Math.max(0, Math.floor(wallMs - AGE_MS)), LIMITS.requestMsDefault];
    const request = { database: database.name, timeoutMs, ...AS_ROWS };
    try {
      const query = { ...call("writes", "oldest", { from_ms: 0 }), level: "stale" } as const;
      let oldestMs = oldestIn(await reads.query({ ...request, ...query }));
      if (
        oldestMs !== undefined && oldestMs <= untilMs && database.tipState === "live" &&
        writes.isIdle(database)
      ) {
        const statements = [omitResponses(oldestMs, untilMs)];
        const position = log.endPosition;
        oldestMs = oldestIn(
          await writes.write(
            { ...request, kind: "execute", statements, mustExist: true },
            clock.nowMs() + timeoutMs,
            false,
          ),
        );
        this.#budget.bytes -= log.endPosition - position;
      }
      // A response that is stored after this visit is not due for a day.
      const dueMs = (oldestMs ?? wallMs) + AGE_MS;
      const nextMs = dueMs <= wallMs ? wallMs : Math.min(Math.max(dueMs, wallMs + HOUR_MS), wallMs + AGE_MS);
      this.#visits.set(database, { index, oldestMs, nextMs });
    } catch {
      // The database is mounted, externally written or moving, or this node no longer leads.
      this.#visits.set(database, { index, oldestMs: 0, nextMs: wallMs + HOUR_MS });
    }
  }
}

/** Returns the statement that removes the values from some of the responses between two key times. */
export function omitResponses(fromMs: Milliseconds, untilMs: Milliseconds): ReturnType<typeof call> {
  return call("modules", "omit_responses", { from_ms: fromMs, until_ms: untilMs });
}

function call(module: string, procedure: string, input: object): { sql: string; parameters: string[] } {
  return { sql: callText(module, procedure), parameters: [JSON.stringify(input)] };
}

/** Reads the key time of the oldest response that still has values from the result of such a call. */
export function oldestIn(
  { fields }: { readonly fields: { readonly bytes: Uint8Array } },
): Milliseconds | undefined {
  return JSON.parse(toRows<readonly [string]>(fields.bytes)[0]![0]).oldest_ms ?? undefined;
}
