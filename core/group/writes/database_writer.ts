import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { type ActiveStatement, cancelledByOthers } from "../../executor/active_statement.ts";
import type { Database } from "../../pages/database.ts";
import { Batch } from "./batch.ts";
import type { EntryAt } from "./commit_queue.ts";
import { MountedWriter } from "./mounted_writer.ts";
import { OpenTransaction } from "./open_transaction.ts";
import { countOf, describePending, isWrite, type Pending, type PendingWrite } from "./pending_write.ts";
import type { HeldWriter, ToNote, WriteLockHolder, WriterDeps } from "./write_lock_holder.ts";

/** Writer sessions kept open; each is a SQLite instance of about 1.5 MB and its page cache. */
const OPEN_MAX = 64;

/** The writers of the databases that were written to last. */
export class DatabaseWriters implements Iterable<DatabaseWriter> {
  readonly #deps: WriterDeps;
  /** Least recently used first. */
  readonly #open = new Map<DatabaseId, DatabaseWriter>();

  constructor(deps: WriterDeps) {
    this.#deps = deps;
  }

  [Symbol.iterator](): Iterator<DatabaseWriter> {
    return this.#open.values();
  }

  find(databaseId: DatabaseId): DatabaseWriter | undefined {
    return this.#open.get(databaseId);
  }

  open(database: Database): DatabaseWriter {
    const writer = this.#open.get(database.id) ?? new DatabaseWriter(database, this.#deps);
    this.#open.delete(database.id);
    this.#open.set(database.id, writer);
    if (this.#open.size > OPEN_MAX) this.#closeIdle(writer);
    return writer;
  }

  /** @param error what those hear whose writes are not in the log */
  close(databaseId: DatabaseId, error: NodeError): void {
    this.#open.get(databaseId)?.close(error);
    this.#open.delete(databaseId);
  }

  closeAll(error: NodeError): void {
    for (const writer of this.#open.values()) writer.close(error);
    this.#open.clear();
  }

  #closeIdle(inUse: DatabaseWriter): void {
    for (const writer of this.#open.values()) {
      if (!writer.isIdle || writer === inUse) continue;
      this.close(writer.database.id, new NodeError("stopping", "Writer closed"));
      return;
    }
  }
}

/**
 * The writer of one database on the leader: a queue, and the tenant whose turn it is. Writes gather while a batch runs; the next
 * batch starts on top of the uncommitted tip, long before the last one is committed.
 */
export class DatabaseWriter implements HeldWriter {
  readonly database: Database;
  readonly deps: WriterDeps;
  readonly #queue: WaitingWrites;
  #lockHolder: WriteLockHolder | undefined;
  /** Why the writer is closed. */
  #end: NodeError | undefined;
  #isPumpDue = false;
  /** Tables of walraft's own that the database has with what is proposed next, if that may have changed. */
  #systemTables: readonly string[] | undefined;

  constructor(database: Database, deps: WriterDeps) {
    this.database = database;
    this.deps = deps;
    this.#queue = new WaitingWrites(database.name);
  }

  get isIdle(): boolean {
    return this.#lockHolder === undefined && this.#queue.length === 0;
  }

  /** See `Tenant`. */
  get needsLeader(): boolean {
    return this.#lockHolder?.needsLeader === true;
  }

  /** Writes, transactions and mounts that wait for the writer or hold it. */
  get pendingCount(): number {
    return this.#queue.length + (this.#lockHolder?.requestCount ?? 0);
  }

  /** Queues a request for the writer. Throws `queue_full` when too much waits, and `database_mounted`. */
  add(pending: Pending): void {
    assert(this.#end === undefined, `Writer of ${this.database.name} is closed`);
    const rejection = this.#lockHolder?.refusal?.();
    if (rejection !== undefined) throw rejection;
    this.#queue.add(pending);
    this.#pumpSoon();
  }

  /** Writes, transactions and mounts that wait for the writer or hold it. */
  active(): ActiveStatement[] {
    const held = this.#lockHolder?.active() ?? [];
    const queued = {
      state: this.deps.log.hasSpace ? "waits_for_writer" : "waits_for_majority",
      waitsFor: held[0]?.subject,
    } as const;
    const waiting = Array.from(this.#queue, (each) =>
      describePending(each, queued, () => {
        this.#queue.reject(each, cancelledByOthers("Write stopped"));
        return "cancelled";
      }));
    return [...held, ...waiting];
  }

  /** Refuses a request that waits in the queue; does nothing once its turn has come. */
  withdraw(waiting: Pending, error: NodeError): void {
    this.#queue.reject(waiting, error);
  }

  #pumpSoon(): void {
    if (this.#isPumpDue || this.#lockHolder !== undefined) return;
    this.#isPumpDue = true;
    this.deps.endOfTurn(() => {
      this.#isPumpDue = false;
      this.pump();
    });
  }

  /** Gives the writer to whoever is next in line, if it is free. A branch needs its files first. */
  pump(): void {
    const { log, clock } = this.deps;
    const isFree = this.#end === undefined && this.#lockHolder === undefined;
    if (!isFree || this.#queue.length === 0 || !log.hasSpace || this.database.origin !== undefined) return;
    this.expire(clock.nowMs());
    const lockHolder = this.#lockHolder = nextLockHolder(this.#queue, this);
    const rejection = lockHolder?.refusal?.();
    if (rejection !== undefined) this.#queue.rejectAll(rejection);
    lockHolder?.begin();
  }

  sessionWork(): ReturnType<HeldWriter["sessionWork"]> {
    const { quotas, systemTables, log, nextBatchNumber } = this.deps;
    return {
      batchNumber: nextBatchNumber(),
      sizeBytesMax: quotas.of(this.database.name).sizeBytes,
      systemTablesRejection: systemTables.refusal(this.database.name),
      // That may end leadership and close this writer: what a session ran then would never be logged.
      beforeOpen: () => log.appendProposed() ?? this.#end,
    };
  }

  noted<R extends ToNote>(results: R): R | Promise<R> {
    const { systemTables, lackingCode } = results;
    return systemTables === undefined && lackingCode === undefined ? results : this.#note(results);
  }

  async #note<R extends ToNote>(results: R): Promise<R> {
    const { systemTables, lackingCode, unfinished = [] } = results;
    try {
      if (systemTables !== undefined) await this.deps.systemTables.add(this.database.name, systemTables);
      this.#systemTables = systemTables?.names;
      if (lackingCode === undefined) return results;
      const { at, error } = lackingCode;
      // Where the code cannot be read now, the call tries again until its time is up.
      const isThere = await this.deps.pool.code.bring(this.database.groupId, error).catch(() => true);
      return isThere && at !== undefined ? { ...results, unfinished: [at, ...unfinished] } : results;
    } catch (error) {
      // The session is ahead of the log now.
      this.deps.pool.closeWriter(this.database);
      throw error;
    }
  }

  propose(bodies: readonly Uint8Array[], sparePages = 0): EntryAt {
    const systemTables = this.#systemTables;
    this.#systemTables = undefined;
    try {
      const at = this.deps.log.proposePages(bodies, this.database.tipPageCount + sparePages);
      if (systemTables !== undefined) this.#keepNoted(systemTables, at);
      return at;
    } catch (error) {
      // The session is ahead of the log now.
      this.deps.pool.closeWriter(this.database);
      throw error instanceof NodeError ? error : new NodeError("internal", String(error));
    }
  }

  #keepNoted(names: readonly string[], at: EntryAt): void {
    const { log, systemTables, clock } = this.deps;
    systemTables.keep(this.database.name, names, log.committed(at, clock.nowMs() + LIMITS.requestMsDefault));
  }

  leave(again: readonly Pending[] = [], oneByOne = false): void {
    this.#lockHolder = undefined;
    this.#queue.putBack(again, oneByOne);
    this.pump();
  }

  /** Gives up the session and everything that is not in the log; appended writes learn their fate elsewhere. */
  close(error: NodeError): void {
    this.#end = error;
    this.deps.pool.closeWriter(this.database);
    this.#lockHolder?.lose(error);
    this.#lockHolder = undefined;
    this.#queue.rejectAll(error);
  }

  /** Refuses what has waited past its time limit, and ends a tenant that has stayed for too long. */
  expire(nowMs: Milliseconds): void {
    this.#lockHolder?.expire(nowMs, this.#queue.length === 0);
    this.#queue.expire(nowMs);
  }
}

/** Takes what is next in line: one transaction or mount, or all writes that can run together. */
function nextLockHolder(queue: WaitingWrites, writer: HeldWriter): WriteLockHolder | undefined {
  const [first] = queue;
  if (first === undefined) return undefined;
  // What makes room goes in alone: together with others it would be refused.
  const countMax = writer.deps.log.isFull ? 1 : LIMITS.writesPerBatchMax;
  if (isWrite(first)) return new Batch(queue.takeBatch(countMax), writer);
  queue.takeFirst();
  return first.holder === undefined ? new OpenTransaction(first, writer) : new MountedWriter(first, writer);
}

/** Writes, transactions and mounts that wait for the writer of one database: first come, first served. */
class WaitingWrites implements Iterable<Pending> {
  readonly #database: string;
  #waiting: Pending[] = [];
  #bytes = 0;
  /** So many writes at the front run one by one: the log had no room for all of them at once. */
  #aloneCount = 0;

  constructor(database: string) {
    this.#database = database;
  }

  get length(): number {
    return this.#waiting.length;
  }

  [Symbol.iterator](): Iterator<Pending> {
    return this.#waiting.values();
  }

  /** @throws NodeError queue_full */
  add(pending: Pending): void {
    const isFull = this.length >= LIMITS.writeQueueLengthMax ||
      (this.#bytes > 0 && this.#bytes + sizeOf(pending) > LIMITS.writeQueueBytesMax);
    if (isFull) {
      throw new NodeError(
        "queue_full",
        `Cannot write to ${this.#database}: ${this.length} writes wait already; try again later`,
        { limit: { name: "writeQueueLengthMax", value: LIMITS.writeQueueLengthMax } },
      );
    }
    this.#waiting.push(pending);
    this.#bytes += sizeOf(pending);
  }

  /** Puts requests that have to run again at the front of the queue. @param oneByOne each of them alone */
  putBack(pending: readonly Pending[], oneByOne: boolean): void {
    if (oneByOne) this.#aloneCount = pending.length;
    this.#waiting = [...pending, ...this.#waiting];
    for (const each of pending) this.#bytes += sizeOf(each);
  }

  /** Takes writes that can run together: up to the next transaction, and to the limits of a batch. */
  takeBatch(limit: number): PendingWrite[] {
    const countMax = this.#aloneCount > 0 ? 1 : limit;
    this.#aloneCount = Math.max(0, this.#aloneCount - 1);
    const batch: PendingWrite[] = [];
    let [bytes, count] = [0, 0];
    for (const write of this.#waiting) {
      if (!isWrite(write)) break;
      count += countOf(write);
      bytes += write.bytes;
      const isFull = count > countMax || bytes > LIMITS.entryBytesMax || write.runsAlone ||
        batch[0]?.runsAlone;
      if (batch.length > 0 && isFull) break;
      batch.push(write);
      this.#bytes -= write.bytes;
    }
    this.#waiting.splice(0, batch.length);
    return batch;
  }

  takeFirst(): void {
    const first = this.#waiting.shift();
    if (first !== undefined) this.#bytes -= sizeOf(first);
  }

  rejectAll(error: NodeError): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    for (const each of waiting) each.reject(error);
  }

  /** Refuses one that waits; does nothing once its turn has come. */
  reject(pending: Pending, error: NodeError): void {
    const at = this.#waiting.indexOf(pending);
    if (at < 0) return;
    this.#waiting.splice(at, 1);
    this.#bytes -= sizeOf(pending);
    pending.reject(error);
  }

  /** Refuses what has waited past its time limit. */
  expire(nowMs: Milliseconds): void {
    const expired = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (expired.length === 0) return;
    this.#waiting = this.#waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
    for (const each of expired) {
      this.#bytes -= sizeOf(each);
      each.reject(new NodeError("timeout", `Write to ${this.#database} waited past its time limit`));
    }
  }
}

function sizeOf(pending: Pending): number {
  return isWrite(pending) ? pending.bytes : 0;
}
