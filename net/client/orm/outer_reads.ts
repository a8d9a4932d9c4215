/** Remembers the reads that saw a nested transaction's writes from outside, to repeat them if it rolls back. */
import type { SqlValue, StatementResult } from "../values/row_types.ts";
import { invalidArgument, isWalraftError, type WalraftError } from "../walraft_error.ts";
import { mayDependOn, type SchemaRow } from "./undone_writes.ts";

/** Limits the memory for one nested transaction's copies of statements and results. */
export const OUTER_BYTES_MAX = 16 * 1024 * 1024;
/** Limits the time that `mayDependOn` needs for one read. */
export const WRITES_MAX = 1_000;
const BYTES_PER_READ = 256;
const BYTES_PER_VALUE = 8;

export interface Read {
  readonly sql: string;
  readonly params: unknown;
  readonly run: () => Promise<StatementResult<object>>;
}

export class OuterReads {
  #reads: { readonly read: Read; readonly values: readonly SqlValue[] }[] = [];
  #bytes = 0;
  /** The nested transaction's distinct writes. Undefined if one is unknown, or they exceed a limit. */
  #writes: Set<string> | undefined = new Set();
  #writeBytes = 0;

  /** Runs a read, and remembers its outcome in each of `observed`. */
  static async run(read: Read, observed: readonly OuterReads[]): Promise<StatementResult<object>> {
    const result = read.run();
    const values = await outcomeOf(result);
    for (const reads of observed) reads.#add(read, values);
    return await result;
  }

  /** @param sql undefined if the call is not a single statement */
  noteWrite(sql: string | undefined): void {
    if (sql !== undefined && this.#writes?.has(sql) !== false) return;
    this.#writeBytes += sql?.length ?? Infinity;
    const isFull = this.#writeBytes > OUTER_BYTES_MAX || this.#writes?.size === WRITES_MAX;
    this.#writes = isFull ? undefined : this.#writes?.add(sql!);
  }

  get #isOverLimit(): boolean {
    return this.#bytes > OUTER_BYTES_MAX;
  }

  #add(read: Read, values: readonly SqlValue[]): void {
    this.#bytes += BYTES_PER_READ + sizeOf([read.sql, ...Object.values(read.params ?? [])]) + sizeOf(values);
    if (this.#isOverLimit) this.#reads = [];
    else this.#reads.push({ read, values: values.map(copyOf) });
  }

  /** Repeats the reads after the rollback. Throws if one has another outcome that the rollback may have caused. */
  async requireUnchanged(cause: unknown, readSchema: () => Promise<readonly SchemaRow[]>): Promise<void> {
    if (this.#isOverLimit) {
      throw undoneReadError(`too much to check again (over ${OUTER_BYTES_MAX / 1024 / 1024} MiB)`, cause);
    }
    const writes = this.#writes && [...this.#writes];
    const independent = new Set<string>();
    let schema: readonly SchemaRow[] | undefined;
    for (const { read, values } of this.#reads.splice(0)) {
      if (independent.has(read.sql) || isSame(values, await outcomeOf(read.run()))) continue;
      if (!mayDependOn(read.sql, writes, schema ??= await readSchema())) {
        independent.add(read.sql);
        continue;
      }
      throw undoneReadError(`its changes with "${read.sql.slice(0, 100)}"`, cause);
    }
  }
}

/** Returns a result as one list. An error in the SQL is an outcome too, because it can depend on the data. */
async function outcomeOf(result: Promise<StatementResult<object>>): Promise<SqlValue[]> {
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

function undoneReadError(what: string, cause: unknown): WalraftError {
  return invalidArgument(
    `Cannot continue the transaction: a nested transaction rolled back after its parent had read ${what}; ` +
      "await the nested transaction before reading",
    cause,
  );
}
