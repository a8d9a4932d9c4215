import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock, EventSink } from "../base/ports.ts";
import { toBytes } from "../codec/frames.ts";
import { digestOf } from "../codec/page_digest.ts";
import { statementsSize } from "../sql/statement_size.ts";
import { textWithoutValues } from "../sql/text_without_values.ts";
import type { Statement } from "../sql/values.ts";
import { type Bundle, openRequests } from "./bundle.ts";

/** What succeeds or fails as a whole: a query, a step of a transaction, a write with all its statements. Or a bundle of writes. */
export interface Work {
  readonly database: string;
  readonly statements: readonly Statement[];
  readonly bundle?: Bundle | undefined;
}

/** Executors that ended because of some work, as members tell each other. */
export interface EndedExecutors {
  /** Digest of the database's name, the texts and the values: it means this work and no other. */
  readonly digest: string;
  readonly database: string;
  /** The beginning of its text, without values. */
  readonly sql: string;
  /** Size of its texts and values. What has another size needs no digest. */
  readonly bytes: number;
  readonly count: number;
  /** Time since the last one ended. */
  readonly agoMs: Milliseconds;
}

/** Work that no member runs for now. */
export interface RefusedStatement extends Pick<EndedExecutors, "database" | "sql"> {
  readonly endedExecutors: number;
  /** Time until it may be tried again. */
  readonly againInMs: Milliseconds;
}

interface QuarantineEntry extends Omit<EndedExecutors, "agoMs"> {
  readonly lostMs: Milliseconds;
}

export interface QuarantineDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly events: EventSink;
  /** Tells the other members. */
  readonly tell: (ended: EndedExecutors) => void;
}

/** One executor may have ended by chance. */
const CRASHES_BEFORE_QUARANTINE = 2;

/**
 * Work that was running when its executor was lost. It runs alone from then on, so that nobody else's fails with it. Work that has
 * ended two executors, each time alone, is refused for some minutes; then it has one more try. What succeeds is no suspect any more.
 */
export class Quarantine {
  readonly #deps: QuarantineDeps;
  /** By digest, in the order in which they lost an executor. */
  readonly #quarantine = new Map<string, QuarantineEntry>();

  constructor(deps: QuarantineDeps) {
    this.#deps = deps;
  }

  /** Nearly always: then nothing has to be looked up. */
  get isEmpty(): boolean {
    return this.#quarantine.size === 0;
  }

  /** Whether the work has to run alone, and in an executor. */
  has(work: Work): boolean {
    return this.#find(work).length > 0;
  }

  /**
   * To be asked before the work is queued.
   *
   * @returns whether it is a suspect
   * @throws NodeError `engine_failed`: it is refused for now
   */
  admit(work: Work): boolean {
    const quarantine = this.#find(work);
    for (const suspect of quarantine) {
      const againInMs = this.#againInMs(suspect);
      if (againInMs > 0) throw rejection(suspect, againInMs);
    }
    return quarantine.length > 0;
  }

  /** An executor was lost while it ran all of this. */
  lost(works: readonly Work[]): void {
    for (const work of works) {
      for (const statements of partsOf(work)) this.#add(work.database, statements, 0);
    }
  }

  /** An executor has ended because of the work, which was all that it ran. */
  recordCrash(work: Work): void {
    const [statements, ...others] = partsOf(work);
    // Nobody knows which request of a bundle it was.
    if (statements === undefined || others.length > 0) return;
    this.#deps.tell(this.#reportOf(this.#add(work.database, statements, 1)));
  }

  /** The work has succeeded. */
  exonerate(work: Work): void {
    for (const { digest } of this.#find(work)) this.#quarantine.delete(digest);
  }

  /** What another member tells, maybe several times. */
  learn({ agoMs, ...ended }: EndedExecutors): void {
    if (ended.count <= (this.#quarantine.get(ended.digest)?.count ?? 0)) return;
    this.#set({ ...ended, lostMs: this.#deps.clock.nowMs() - agoMs });
  }

  /** What other members have to know. */
  ended(): EndedExecutors[] {
    return this.#known().filter(({ count }) => count > 0).map((suspect) => this.#reportOf(suspect));
  }

  refused(): RefusedStatement[] {
    return this.#known().flatMap((suspect) => {
      const { database, sql, count } = suspect;
      const againInMs = this.#againInMs(suspect);
      return againInMs > 0 ? [{ database, sql, endedExecutors: count, againInMs }] : [];
    });
  }

  #add(database: string, statements: readonly Statement[], ended: number): QuarantineEntry {
    const digest = digestOfWork(database, statements);
    return this.#set({
      digest,
      database,
      sql: textWithoutValues(statements[0]?.sql ?? ""),
      bytes: statementsSize(statements),
      count: (this.#quarantine.get(digest)?.count ?? 0) + ended,
      lostMs: this.#deps.clock.nowMs(),
    });
  }

  #set(suspect: QuarantineEntry): QuarantineEntry {
    const { digest, database, sql, count } = suspect;
    const isWorse = count > (this.#quarantine.get(digest)?.count ?? 0);
    this.#quarantine.delete(digest);
    this.#quarantine.set(digest, suspect);
    if (this.#quarantine.size > LIMITS.suspectsMax) {
      const known = [...this.#quarantine.values()];
      const least = known.find((other) => other.count === 0) ?? known[0];
      this.#quarantine.delete(least?.digest ?? "");
    }
    if (isWorse && count >= CRASHES_BEFORE_QUARANTINE) {
      const forMs = this.#againInMs(suspect);
      this.#deps.events.event("statement_refused", { database, sql, endedExecutors: count, forMs });
    }
    return suspect;
  }

  #known(): QuarantineEntry[] {
    const sinceMs = this.#deps.clock.nowMs() - LIMITS.suspectMsMax;
    for (const { digest, lostMs } of this.#quarantine.values()) {
      if (lostMs < sinceMs) this.#quarantine.delete(digest);
    }
    return [...this.#quarantine.values()];
  }

  /** The suspects that the work is, or that are in its bundle. */
  #find(work: Work): QuarantineEntry[] {
    if (this.isEmpty) return [];
    const known = this.#known();
    return partsOf(work).flatMap((statements) => {
      const bytes = statementsSize(statements);
      if (!known.some((suspect) => suspect.bytes === bytes && suspect.database === work.database)) return [];
      return this.#quarantine.get(digestOfWork(work.database, statements)) ?? [];
    });
  }

  #againInMs({ count, lostMs }: QuarantineEntry): Milliseconds {
    return count < CRASHES_BEFORE_QUARANTINE
      ? 0
      : lostMs + LIMITS.statementRefusedMs - this.#deps.clock.nowMs();
  }

  #reportOf({ lostMs, ...suspect }: QuarantineEntry): EndedExecutors {
    return { ...suspect, agoMs: this.#deps.clock.nowMs() - lostMs };
  }
}

/** The statements of each request that has some. */
function partsOf({ statements, bundle }: Work): (readonly Statement[])[] {
  const parts = bundle === undefined
    ? [statements]
    : openRequests(bundle).map((request) => request.statements);
  return parts.filter(({ length }) => length > 0);
}

function digestOfWork(database: string, statements: readonly Statement[]): string {
  const plain = statements.map(({ sql, parameters }) => ({ sql, parameters }));
  return digestOf(toBytes({ database, statements: plain })).toHex();
}

function rejection({ count }: QuarantineEntry, againInMs: Milliseconds): NodeError {
  return new NodeError(
    "engine_failed",
    `Cannot run the statement: with these values it has ended ${count} of the processes that run SQL; ` +
      `no member tries it again for ${Math.ceil(againInMs / 60_000)} min`,
  );
}
