/** Remembers reads and their outcomes, to find out later whether certain writes have changed one. */
import type { SqlValue, StatementResult } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import { dependenceOn, type SchemaRow } from "./undone_writes.ts";

/** Limits the memory for one nested transaction's copies of statements and results. */
export const READ_BYTES_MAX = 16 * 1024 * 1024;
/** Limits the time that `dependenceOn` needs. */
export const TEXTS_MAX = 1_000;
const BYTES_PER_READ = 256;
const BYTES_PER_VALUE = 8;

export interface Read {
  readonly sql: string;
  readonly params: unknown;
  readonly run: () => Promise<StatementResult<object>>;
}

export type ReadSchema = () => Promise<readonly SchemaRow[]>;

/** A limited set of SQL strings. */
class Texts {
  #texts: Set<string> | undefined = new Set();
  #bytes = 0;

  /** Undefined if one is unknown, or they exceed a limit. */
  get all(): string[] | undefined {
    return this.#texts && [...this.#texts];
  }

  add(sql: string | undefined): void {
    if (sql !== undefined && this.#texts?.has(sql) !== false) return;
    this.#bytes += sql?.length ?? Infinity;
    const isFull = this.#bytes > READ_BYTES_MAX || this.#texts?.size === TEXTS_MAX;
    this.#texts = isFull ? undefined : this.#texts?.add(sql!);
  }
}

export class RememberedReads {
  readonly #readSchema: ReadSchema;
  #reads: { readonly read: Read; readonly bytes: number; readonly values: readonly SqlValue[] }[] = [];
  /** The reads whose outcomes did not fit. */
  readonly #forgotten = new Texts();
  #writes = new Texts();
  bytes = 0;

  constructor(readSchema: ReadSchema) {
    this.#readSchema = readSchema;
  }

  /** @param sql undefined if the call is not a single statement */
  noteWrite(sql: string | undefined): void {
    this.#writes.add(sql);
  }

  add(read: Read, values: readonly SqlValue[], bytesMax: number): void {
    const bytes = BYTES_PER_READ + sizeOf([read.sql, ...Object.values(read.params ?? [])]) + sizeOf(values);
    if (this.bytes + bytes > bytesMax) return this.#forgotten.add(read.sql);
    this.bytes += bytes;
    this.#reads.push({ read, bytes, values: values.map(copyOf) });
  }

  /** Discards the reads that the writes so far cannot have affected. Forgets the others if they still exceed the limit. */
  async shrink(): Promise<void> {
    const mayDepend = await this.#dependence().catch(() => () => true);
    this.#reads = this.#reads.filter(({ read }) => mayDepend(read.sql));
    this.bytes = this.#reads.reduce((sum, { bytes }) => sum + bytes, 0);
    if (this.bytes <= READ_BYTES_MAX) return;
    for (const { read } of this.#reads.splice(0)) this.#forgotten.add(read.sql);
    this.bytes = 0;
  }

  /** Repeats the reads. Describes one whose outcome the noted writes may have changed, if there is one. */
  async findChanged(): Promise<string | undefined> {
    let mayDepend: ((sql: string) => boolean) | undefined;
    const forgotten = this.#forgotten.all;
    if (forgotten?.length !== 0 && (forgotten?.some(mayDepend = await this.#dependence()) ?? true)) {
      return `queries that returned too much to check again (over ${READ_BYTES_MAX / 1024 / 1024} MiB)`;
    }
    for (const { read, values } of this.#reads) {
      if (mayDepend?.(read.sql) === false || isSame(values, await outcomeOf(read.run()))) continue;
      mayDepend ??= await this.#dependence();
      if (mayDepend(read.sql)) return `"${read.sql.slice(0, 100)}"`;
    }
    return undefined;
  }

  /** Repeats the reads, and compares with these outcomes from now on. */
  async refresh(): Promise<void> {
    const reads = this.#reads.splice(0);
    this.bytes = 0;
    this.#writes = new Texts();
    for (const { read } of reads) this.add(read, await outcomeOf(read.run()), READ_BYTES_MAX);
  }

  async #dependence(): Promise<(sql: string) => boolean> {
    const schema = await this.#readSchema();
    return dependenceOn(this.#writes.all, schema);
  }
}

/** Returns a result as one list. An error in the SQL is an outcome too, because it can depend on the data. */
export async function outcomeOf(result: Promise<StatementResult<object>>): Promise<SqlValue[]> {
  try {
    const { columns, rows } = await result;
    return [columns.length, ...columns, ...rows.flatMap((row) => Object.values(row))];
  } catch (error) {
    if (isWalraftError(error, "sql_error")) return [error.message];
    throw error;
  }
}

/** The application may change a blob that it received. */
function copyOf(value: SqlValue): SqlValue {
  return value instanceof Uint8Array ? new Uint8Array(value) : value;
}

function sizeOf(values: readonly unknown[]): number {
  const lengthOf = (value: unknown): number =>
    typeof value === "string" ? value.length : ArrayBuffer.isView(value) ? value.byteLength : 0;
  return values.reduce<number>((sum, value) => sum + BYTES_PER_VALUE + lengthOf(value), 0);
}

function isSame(a: ArrayLike<unknown>, b: ArrayLike<unknown>): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) {
    const [x, y] = [a[at], b[at]];
    if (x instanceof Uint8Array && y instanceof Uint8Array ? !isSame(x, y) : x !== y) return false;
  }
  return true;
}
