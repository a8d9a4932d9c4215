import type { Caller } from "../../base/caller.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { toBytes } from "../../codec/frames.ts";
import { digestOf } from "../../codec/page_digest.ts";
import { statementsSize } from "../../sql/statement_size.ts";
import { textWithoutValues } from "../../sql/text_without_values.ts";
import type { Statement } from "../../sql/values.ts";
import { withComments } from "../../sql_text/statement_options.ts";

/** A unit that succeeds or fails as a whole: a query, a transaction step, or a write with all its statements. */
export interface Work {
  readonly database: string;
  readonly statements: readonly Statement[];
  /** The caller of a write. Other work has its caller in the statement. */
  readonly caller?: Caller | undefined;
}

/** A report that a unit of work has crashed or hung executors. Nodes send these reports to each other. */
export interface EndedExecutors {
  /** A digest of the database name, SQL, parameters and user, which identifies the work. */
  readonly digest: string;
  readonly database: string;
  /** The start of the SQL, with literals removed. */
  readonly sql: string;
  /**
   * The size of the SQL and parameters. Comparing sizes first avoids computing the digest of work that cannot
   * match.
   */
  readonly bytes: number;
  readonly count: number;
  /** The longest timeout that the work exceeded. Omitted if it has crashed. */
  readonly timeoutMs?: Milliseconds;
  /** The time since the last executor ended. */
  readonly agoMs: Milliseconds;
}

/** Work that every node currently rejects. */
export interface RefusedStatement extends Pick<EndedExecutors, "database" | "sql" | "timeoutMs"> {
  readonly endedExecutors: number;
  /** The time until the work may be retried. */
  readonly againInMs: Milliseconds;
}

interface QuarantineEntry extends Omit<EndedExecutors, "agoMs"> {
  readonly lostMs: Milliseconds;
}

interface QuarantineDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly events: EventSink;
  /** Sends a report to the other nodes. */
  readonly report: (ended: EndedExecutors) => void;
}

/** A single crash may be a coincidence. */
const CRASHES_BEFORE_QUARANTINE = 2;
/** A call must exceed a recorded timeout by this factor, because calls arrive with different parts of the same timeout. */
const LONGER_FACTOR = 1.1;

/**
 * Tracks work that may have crashed an executor. When an executor is lost, its work is put on probation. Such
 * work gets an executor to itself, so that another crash affects no other request. If the work crashes an
 * executor twice during probation, it is rejected for several minutes and then gets one more attempt. A
 * successful run ends the probation. Work that only timed out may also run with a longer timeout.
 */
export class Quarantine {
  readonly #deps: QuarantineDeps;
  /** The entries by digest, ordered by the time of each entry's most recent executor loss. */
  readonly #quarantine = new Map<string, QuarantineEntry>();

  constructor(deps: QuarantineDeps) {
    this.#deps = deps;
  }

  /** Whether no work is tracked. This is almost always the case, and callers can then skip the lookup. */
  get isEmpty(): boolean {
    return this.#quarantine.size === 0;
  }

  /** Whether the work is on probation, and so must run alone in an executor. */
  has(work: Work): boolean {
    return this.#find(work) !== undefined;
  }

  /**
   * Checks work before it is queued.
   *
   * @returns whether the work is on probation
   * @throws NodeError `engine_failed` if the work is quarantined
   */
  admit(work: Work, timeoutMs: Milliseconds): boolean {
    const entry = this.#find(work);
    if (entry === undefined) return false;
    const againInMs = this.#againInMs(entry);
    const hasMoreTime = entry.timeoutMs !== undefined && timeoutMs > LONGER_FACTOR * entry.timeoutMs;
    if (againInMs > 0 && !hasMoreTime) throw rejection(entry, againInMs);
    return true;
  }

  /** Called when an executor is lost. Puts all the work that it was running on probation. */
  lost(works: readonly Work[]): void {
    for (const work of works) if (work.statements.length > 0) this.#add(work, 0);
  }

  /**
   * Records that the work ended an executor while running alone.
   * @param timeoutMs set if the executor did not crash, but was killed because the work exceeded this timeout
   */
  recordCrash(work: Work, timeoutMs?: Milliseconds): void {
    if (work.statements.length > 0) this.#deps.report(this.#reportOf(this.#add(work, 1, timeoutMs)));
  }

  /** Ends the probation of a unit of work after the work succeeds. */
  exonerate(work: Work): void {
    const entry = this.#find(work);
    if (entry !== undefined) this.#quarantine.delete(entry.digest);
  }

  /** Records a report from another node. Duplicate reports are ignored. */
  learn({ agoMs, ...ended }: EndedExecutors): void {
    if (ended.count <= (this.#quarantine.get(ended.digest)?.count ?? 0)) return;
    this.#set({ ...ended, lostMs: this.#deps.clock.nowMs() - agoMs });
  }

  /** Returns the reports that other nodes need. */
  ended(): EndedExecutors[] {
    return this.#known().filter(({ count }) => count > 0).map((entry) => this.#reportOf(entry));
  }

  rejected(): RefusedStatement[] {
    return this.#known().flatMap((entry) => {
      const { database, sql, count, timeoutMs } = entry;
      const againInMs = this.#againInMs(entry);
      const cause = timeoutMs !== undefined && { timeoutMs };
      return againInMs > 0 ? [{ database, sql, endedExecutors: count, againInMs, ...cause }] : [];
    });
  }

  #add(work: Work, ended: number, timeoutMs?: Milliseconds): QuarantineEntry {
    const { database } = work;
    const statements = identifyingStatements(work);
    const digest = digestOfWork(database, statements);
    const known = this.#quarantine.get(digest);
    const count = known?.count ?? 0;
    const hasCrashed = (count > 0 && known?.timeoutMs === undefined) ||
      (ended > 0 && timeoutMs === undefined);
    const onlyTimedOut = count + ended > 0 && !hasCrashed;
    return this.#set({
      digest,
      database,
      sql: textWithoutValues(statements[0]?.sql ?? ""),
      bytes: statementsSize(statements),
      count: count + ended,
      ...onlyTimedOut && { timeoutMs: Math.ceil(Math.max(timeoutMs ?? 0, known?.timeoutMs ?? 0)) },
      lostMs: this.#deps.clock.nowMs(),
    });
  }

  #set(entry: QuarantineEntry): QuarantineEntry {
    const { digest, database, sql, count } = entry;
    const isWorse = count > (this.#quarantine.get(digest)?.count ?? 0);
    this.#quarantine.delete(digest);
    this.#quarantine.set(digest, entry);
    if (this.#quarantine.size > LIMITS.suspectsMax) {
      const known = [...this.#quarantine.values()];
      const least = known.find((other) => other.count === 0) ?? known[0];
      this.#quarantine.delete(least?.digest ?? "");
    }
    if (isWorse && count >= CRASHES_BEFORE_QUARANTINE) {
      const forMs = this.#againInMs(entry);
      this.#deps.events.event("statement_refused", { database, sql, endedExecutors: count, forMs });
    }
    return entry;
  }

  #known(): QuarantineEntry[] {
    const sinceMs = this.#deps.clock.nowMs() - LIMITS.suspectMsMax;
    for (const { digest, lostMs } of this.#quarantine.values()) {
      if (lostMs < sinceMs) this.#quarantine.delete(digest);
    }
    return [...this.#quarantine.values()];
  }

  #find(work: Work): QuarantineEntry | undefined {
    if (this.isEmpty) return undefined;
    const statements = identifyingStatements(work);
    const bytes = statementsSize(statements);
    if (!this.#known().some((entry) => entry.bytes === bytes && entry.database === work.database)) {
      return undefined;
    }
    return this.#quarantine.get(digestOfWork(work.database, statements));
  }

  #againInMs({ count, lostMs }: QuarantineEntry): Milliseconds {
    return count < CRASHES_BEFORE_QUARANTINE
      ? 0
      : lostMs + LIMITS.statementRefusedMs - this.#deps.clock.nowMs();
  }

  #reportOf({ lostMs, ...entry }: QuarantineEntry): EndedExecutors {
    return { ...entry, agoMs: this.#deps.clock.nowMs() - lostMs };
  }
}

/**
 * Returns the statements with only the fields that identify the work. The user is one of them, because the
 * same call reads different data for each user. Options count as comments, so that all releases compute the same digest.
 */
function identifyingStatements(work: Work): readonly Statement[] {
  return work.statements.map(({ sql, options, parameters, caller = work.caller }) => (
    {
      sql: withComments({ sql, options }),
      parameters,
      ...typeof caller?.user === "object" && { subject: caller.user.subject },
    }
  ));
}

function digestOfWork(database: string, statements: readonly Statement[]): string {
  return digestOf(toBytes({ database, statements })).toHex();
}

function rejection({ count, timeoutMs }: QuarantineEntry, againInMs: Milliseconds): NodeError {
  const period = `all nodes reject it for the next ${Math.ceil(againInMs / 60_000)} min`;
  const reason = timeoutMs === undefined
    ? `it has crashed ${count} executor processes; ${period}`
    : `it timed out ${count} times and could not be interrupted; ${period}, unless its timeout is well above ` +
      `${timeoutMs} ms; make it faster or raise the timeout`;
  return new NodeError("engine_failed", `Cannot run the statement: with these values ${reason}`);
}
