import type { MountRecord } from "../../../service/mounts.ts";
import type { RemoteDatabase } from "../../remote_database.ts";
import type { Batch } from "./batch.ts";
import { isFull } from "../errors.ts";
import { PageSql, type Statement } from "./page_sql.ts";
import type { DirectoryPorts } from "../ports.ts";
import { CHUNK_BITS, SCHEMA } from "../stored_format.ts";

/** Each missing page repeats a statement, so one statement deletes only a few chunks. */
const CHUNKS_PER_DELETE = 16;
const DELETE_CHUNKS = `DELETE FROM chunks WHERE key IN (SELECT key FROM chunks
  WHERE key >= (?1 << ${CHUNK_BITS}) + ?2 AND key < (?1 + 1) << ${CHUNK_BITS} LIMIT ${CHUNKS_PER_DELETE})`;
/** A batch that nothing waits for frees this many chunks of deleted files. */
const IDLE_FREEING = 256;
/** At a quota, a batch frees up to this many, because deleted files may be much smaller than a chunk. */
const FULL_FREEING = 16_384;

/** Commits batches to the files' database, and frees the chunks of deleted files along the way. */
export class TreeWriter {
  readonly id: string;
  readonly #record: MountRecord;
  readonly #ports: DirectoryPorts;
  /** The inodes whose chunks remain to be freed. */
  readonly #garbage: Set<number>;
  #sql: PageSql | undefined;
  #hasWritten = false;
  /** Whether the last attempt was rejected for lack of space. */
  #isFull = false;

  constructor(
    readonly remote: RemoteDatabase,
    record: MountRecord,
    garbage: Iterable<number>,
    ports: DirectoryPorts,
  ) {
    this.id = ports.random.bytes(16).toHex();
    this.#record = record;
    this.#ports = ports;
    this.#garbage = new Set(garbage);
  }

  get hasGarbage(): boolean {
    return this.#garbage.size > 0;
  }

  /**
   * If this rejects, either the batch will never take effect, or the lease has ended.
   * @param dropped the inodes that the batch leaves without a name
   * @param isAwaited whether an operation waits for the batch, which then frees only as much as it needs
   * @returns the number of bytes that were replicated
   */
  async commit(batch: Batch, dropped: ReadonlySet<number>, isAwaited: boolean): Promise<number> {
    const usual = isAwaited ? batch.chunkCount : Math.max(batch.chunkCount, IDLE_FREEING);
    const wasFull = this.#isFull;
    try {
      return await this.#attempt(batch, dropped, wasFull ? FULL_FREEING : usual);
    } catch (error) {
      if (wasFull || !this.#isFull || !this.hasGarbage && dropped.size === 0) throw error;
      return await this.#attempt(batch, dropped, FULL_FREEING);
    }
  }

  async #attempt(batch: Batch, dropped: ReadonlySet<number>, freeing: number): Promise<number> {
    try {
      const sql = this.#sql ??= await PageSql.open(this.remote, this.#ports);
      if (this.remote.pageCount === 0) await sql.run(SCHEMA.map((text) => [text]));
      for (const [inode, first] of batch.cuts) await deleteChunks(sql, inode, first, Infinity);
      const freed = await this.#free(sql, dropped, freeing);
      const statements = batch.statements.concat(
        freed.map((inode): Statement => ["DELETE FROM garbage WHERE inode = ?", inode]),
      );
      if (!this.#hasWritten) {
        statements.push([
          "INSERT INTO writers VALUES (?, ?, ?)",
          batch.version,
          this.id,
          JSON.stringify(this.#record),
        ]);
      }
      await sql.run(statements);
      const bytes = await sql.commit();
      this.#hasWritten = true;
      this.#isFull = false;
      for (const inode of dropped) this.#garbage.add(inode);
      for (const inode of freed) this.#garbage.delete(inode);
      return bytes;
    } catch (error) {
      this.#isFull = isFull(error);
      this.#sql?.close();
      this.#sql = undefined;
      throw error;
    }
  }

  /** Deletes about `budget` chunks, and returns the inodes that have none left. */
  async #free(sql: PageSql, dropped: ReadonlySet<number>, budget: number): Promise<number[]> {
    const freed: number[] = [];
    for (const inodes of [this.#garbage, dropped]) {
      for (const inode of inodes) {
        if (budget <= 0) return freed;
        const { count, isDone } = await deleteChunks(sql, inode, 0, budget);
        budget -= Math.max(1, count);
        if (isDone) freed.push(inode);
      }
    }
    return freed;
  }
}

async function deleteChunks(
  sql: PageSql,
  inode: number,
  first: number,
  countMax: number,
): Promise<{ count: number; isDone: boolean }> {
  let count = 0;
  while (count < countMax) {
    const deleted = await sql.run([[DELETE_CHUNKS, inode, first]]);
    count += deleted;
    if (deleted < CHUNKS_PER_DELETE) return { count, isDone: true };
  }
  return { count, isDone: false };
}
