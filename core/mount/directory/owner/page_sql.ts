import { assert } from "../../../base/assert.ts";
import type { PageNumber } from "../../../base/ids.ts";
import {
  type EngineConnection,
  type EngineFile,
  type EngineStatement,
  READ_REJECTED,
} from "../../../sql/engine.ts";
import type { RemoteDatabase } from "../../remote_database.ts";
import type { DirectoryPorts } from "../ports.ts";
import { Turns } from "../turns.ts";

export type Statement = readonly [sql: string, ...values: (number | bigint | string | Uint8Array | null)[]];

/** A larger page would speed up uploads, but every small change would replicate several of them. */
const PAGE_BYTES = 4_096;
const HEAP_BYTES_MAX = 64 * 1024 * 1024;
/** A chunk's overflow pages are usually adjacent. */
const FETCH_PAGES = 8;
/** A missing page repeats up to this many statements. Their pages fit in SQLite's cache. */
const STATEMENTS_PER_ATTEMPT = 32;
/** Enough for a usual batch. Allocating a page costs more than filling it. */
const SPARE_PAGES_MAX = 512;
/** The header's file format versions, which are 2 in WAL mode. */
const FORMAT_VERSIONS = { start: 18, end: 20, rollback: 1 } as const;
const SETTINGS = [
  "journal_mode = MEMORY",
  "locking_mode = EXCLUSIVE",
  "cache_size = -8192",
  "secure_delete = OFF",
];
/** The pointer map of `auto_vacuum` lets SQLite delete a chunk without fetching it. */
const FIRST_SETTINGS = [`page_size = ${PAGE_BYTES}`, "auto_vacuum = INCREMENTAL"];

/**
 * Runs SQL in this process on a mounted database. SQLite cannot wait for a page, so a missing one fails a short
 * local transaction, which is repeated after a fetch. The cluster receives all changes together, in `commit`.
 * After any error, close the instance and open another.
 */
export class PageSql {
  readonly #remote: RemoteDatabase;
  readonly #turns: Turns;
  readonly #pageSize: number;
  readonly #changed = new Map<PageNumber, Uint8Array>();
  readonly #spare: Uint8Array[] = [];
  /** The remote cache could evict these before the repetition. */
  readonly #fetched = new Map<PageNumber, Uint8Array>();
  readonly #statements = new Map<string, EngineStatement>();
  #connection!: EngineConnection;
  #pageCount: number;
  #missing: PageNumber | undefined;

  static async open(remote: RemoteDatabase, { engine, clock, random }: DirectoryPorts): Promise<PageSql> {
    const sql = new PageSql(remote, new Turns(clock));
    const instance = await engine.createInstance({
      fileSystem: { open: () => sql.#file, exists: (kind) => kind === "database" },
      clock,
      random,
      heapBytesMax: HEAP_BYTES_MAX,
    });
    const isNew = remote.pageCount === 0;
    if (!isNew) await sql.#fetch(1);
    sql.#connection = instance.open("read_write");
    for (const setting of isNew ? [...SETTINGS, ...FIRST_SETTINGS] : SETTINGS) {
      await sql.#retrying(() => sql.#execute([`PRAGMA ${setting}`]));
    }
    return sql;
  }

  /** Use `open` instead. */
  constructor(remote: RemoteDatabase, turns: Turns) {
    this.#remote = remote;
    this.#turns = turns;
    this.#pageSize = remote.pageCount === 0 ? PAGE_BYTES : remote.pageSize;
    this.#pageCount = remote.pageCount;
  }

  /** @returns the number of rows that the last statement changed */
  async run(statements: readonly Statement[]): Promise<number> {
    for (let at = 0; at < statements.length; at += STATEMENTS_PER_ATTEMPT) {
      await this.#turns.step();
      const group: Statement[] = [["BEGIN"], ...statements.slice(at, at + STATEMENTS_PER_ATTEMPT), [
        "COMMIT",
      ]];
      await this.#retrying(() => group.forEach((statement) => this.#execute(statement)));
      this.#fetched.clear();
    }
    return Number(this.#connection.changes());
  }

  /** @returns the number of bytes that were replicated */
  async commit(): Promise<number> {
    const [pageSize, pageCount] = [this.#pageSize, this.#pageCount];
    const pageNumbers = [...this.#changed.keys()].filter((page) => page <= pageCount).sort((a, b) => a - b);
    const read = (index: number, into: Uint8Array): void => into.set(this.#changed.get(pageNumbers[index]!)!);
    await this.#remote.commit({ pageSize, pageCount, pageNumbers, read });
    for (const page of this.#changed.values().take(SPARE_PAGES_MAX - this.#spare.length)) {
      this.#spare.push(page);
    }
    this.#changed.clear();
    return pageNumbers.length * pageSize;
  }

  close(): void {
    this.#connection.close();
  }

  async #retrying(work: () => void): Promise<void> {
    while (true) {
      try {
        return work();
      } catch (error) {
        const page = this.#missing;
        if (page === undefined) throw error;
        this.#missing = undefined;
        if (!this.#connection.isAutocommit()) this.#execute(["ROLLBACK"]);
        await this.#fetch(page);
      }
    }
  }

  async #fetch(page: PageNumber): Promise<void> {
    await this.#remote.fetch(page, FETCH_PAGES);
    this.#fetched.set(page, this.#remote.cached(page)!.slice());
  }

  #execute([sql, ...values]: Statement): void {
    const statement = this.#statements.get(sql) ?? this.#connection.prepare(sql, true).statement!;
    this.#statements.set(sql, statement);
    try {
      values.forEach((value, index) => {
        if (value === null) statement.bindNull(index);
        else if (value instanceof Uint8Array) statement.bindBlob(index, value);
        else if (typeof value === "string") statement.bindText(index, value);
        else statement.bindInteger(index, value);
      });
      while (statement.step());
    } finally {
      statement.reset();
      statement.clearBindings();
    }
    assert(this.#missing === undefined, "SQLite ignored a failed read");
  }

  #read(into: Uint8Array, offset: number): number {
    const page = Math.floor(offset / this.#pageSize) + 1;
    const bytes = this.#changed.get(page) ?? this.#fetched.get(page) ?? this.#remote.cached(page);
    if (bytes === undefined) {
      if (page > this.#remote.pageCount) return 0;
      this.#missing = page;
      return READ_REJECTED;
    }
    const start = offset % this.#pageSize;
    into.set(bytes.subarray(start, start + into.length));
    // A restored database may appear in WAL mode.
    if (offset === 0) into.fill(FORMAT_VERSIONS.rollback, FORMAT_VERSIONS.start, FORMAT_VERSIONS.end);
    return into.length;
  }

  #write(bytes: Uint8Array, offset: number): boolean {
    assert(bytes.length === this.#pageSize, "SQLite writes whole pages");
    const page = offset / this.#pageSize + 1;
    const stored = this.#changed.get(page) ?? this.#spare.pop() ?? new Uint8Array(this.#pageSize);
    stored.set(bytes);
    this.#changed.set(page, stored);
    this.#pageCount = Math.max(this.#pageCount, page);
    return true;
  }

  readonly #file: EngineFile = {
    read: (into, offset) => this.#read(into, offset),
    write: (bytes, offset) => this.#write(bytes, offset),
    truncate: (size) => void (this.#pageCount = size / this.#pageSize),
    size: () => this.#pageCount * this.#pageSize,
    committed(): void {},
    close(): void {},
  };
}
