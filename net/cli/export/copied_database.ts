/** A local snapshot of a database, which native SQLite can read without a time limit. */
import type { StatementSync } from "node:sqlite";
import { messageOf } from "../../../core/base/thrown.ts";
import type { BackupOptions, Database, SqlRowArray, SqlValue } from "../../client/mod.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { writeChunks } from "../backup/file_stream.ts";
import { NativeConnection } from "../load/scripts/native_connection.ts";
import { CHUNK_BYTES, type ChunkedResult } from "./result_chunks.ts";

/** Copies the database to a temporary file, calls `use`, and always removes the file. */
export async function withCopy<T>(
  database: Database,
  options: BackupOptions & { readonly onBytes?: (bytes: number) => void },
  use: (copy: CopiedDatabase) => Promise<T> | T,
): Promise<T> {
  const directory = await Deno.makeTempDir({ prefix: "walraft-export-" });
  const path = `${directory}/copy.db`;
  try {
    using file = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
    await writeChunks(file, database.backup(options), options.onBytes);
    using copy = new CopiedDatabase(path);
    return await use(copy);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

/** Matches every compound SELECT. A false match costs only time and temporary space. */
const COMPOUND = /\b(?:UNION|INTERSECT|EXCEPT)\b/i;

const queryFailed = (cause: unknown): Error =>
  new Error(`Cannot run the query: ${messageOf(cause)}`, { cause });

export class CopiedDatabase implements Disposable {
  readonly #connection: NativeConnection;

  constructor(path: string) {
    this.#connection = new NativeConnection(path, "read_only");
  }

  /** The statement returns rows as arrays, with INTEGER values as bigints. */
  prepare(sql: string): StatementSync {
    const { db, additions } = this.#connection;
    const statement = additions.run(sql, (text) => db.prepare(text));
    statement.setReadBigInts(true);
    // This method is missing from Deno's type definitions.
    (statement as unknown as { setReturnArrays(on: boolean): void }).setReturnArrays(true);
    return statement;
  }

  /** Returns a query's rows in chunks, with INTEGER values as bigints. Throws with SQLite's message on failure. */
  query(sql: string, params: readonly string[] = []): ChunkedResult {
    try {
      const statement = this.prepare(sql);
      const columns = statement.columns().map(({ name }) => name);
      return {
        columns,
        rows: inChunks(statement.iterate(...params) as Iterable<unknown> as Iterable<SqlRowArray>),
      };
    } catch (cause) {
      throw queryFailed(cause);
    }
  }

  /**
   * Like `query`, but preserves text that contains NUL, which the driver would truncate. This requires a
   * subquery, so a statement such as PRAGMA runs unchanged. A copy can run only one compound SELECT.
   */
  exactQuery(sql: string): ChunkedResult {
    const plain = this.query(sql);
    const [statement] = statementsOf(sql);
    if (statement === undefined || !/^(?:SELECT|WITH|VALUES)$/.test(statement.keyword)) return plain;
    const names = plain.columns.map((_, i) => `c${i}`);
    // The trailing comment ends any comment that the statement leaves open.
    const source = `${statement.text}\n/**/`;
    const select = `SELECT ${names.map(escaped)}`;
    if (!COMPOUND.test(source)) {
      // OFFSET prevents SQLite from flattening the subquery, which would evaluate each expression several times.
      const subquery = `SELECT * FROM (${source}) LIMIT -1 OFFSET 0`;
      const rows = this.#allRows(
        `WITH sqlite_exported (${names}) AS (${subquery}) ${select} FROM sqlite_exported`,
        names.length,
      );
      return { columns: plain.columns, rows: unescaped(rows) };
    }
    // As a subquery, a compound SELECT would convert the integers in a column that starts out as REAL.
    this.#run(`CREATE TEMP TABLE walraft_exported (${names})`);
    this.#run(`INSERT INTO temp.walraft_exported ${source}`);
    return {
      columns: plain.columns,
      rows: unescaped(this.#allRows(`${select} FROM temp.walraft_exported`, names.length)),
    };
  }

  /**
   * Deno's driver ends an iteration without an error if the query fails on a row. To detect that, this method
   * appends a row of U+0001, which `escaped` never returns.
   */
  *#allRows(sql: string, width: number): Generator<SqlRowArray[]> {
    for (const rows of this.query(`${sql} UNION ALL SELECT ${Array(width).fill("char(1)")}`).rows) {
      if (rows.at(-1)![0] !== "\x01") yield rows;
      else {
        if (rows.length > 1) yield rows.slice(0, -1);
        return;
      }
    }
    // Run the query again to get SQLite's message.
    this.#run(`CREATE TEMP TABLE walraft_failed AS ${sql}`);
    throw queryFailed("it ended early; check the free space in the temporary directory");
  }

  #run(sql: string): void {
    try {
      const { db, additions } = this.#connection;
      additions.run(sql, (text) => db.exec(text));
    } catch (cause) {
      throw queryFailed(cause);
    }
  }

  all(sql: string, params: readonly string[] = []): SqlRowArray[] {
    return [...this.query(sql, params).rows].flat();
  }

  [Symbol.dispose](): void {
    this.#connection[Symbol.dispose]();
  }
}

/**
 * Returns a result column in which text that contains NUL, or starts with U+0001, becomes U+0001 followed by a
 * JSON string.
 */
const escaped = (
  name: string,
): string => `CASE WHEN typeof(${name}) = 'text' AND (instr(CAST(${name} AS BLOB), x'00') OR unicode(${name}) = 1)
     THEN char(1) || json_quote(${name} || '') ELSE ${name} END AS ${name}`;

function* unescaped(chunks: Iterable<SqlRowArray[]>): Generator<SqlRowArray[]> {
  const restore = (value: SqlValue): SqlValue =>
    typeof value === "string" && value.startsWith("\x01") ? JSON.parse(value.slice(1)) as string : value;
  for (const rows of chunks) yield rows.map((row) => row.map(restore));
}

/** The approximate size of a number or NULL as text. */
const SCALAR_BYTES = 8;

function* inChunks(rows: Iterable<SqlRowArray>): Generator<SqlRowArray[]> {
  let [chunk, bytes] = [[] as SqlRowArray[], 0];
  for (const row of rows) {
    chunk.push(row);
    for (const value of row) {
      bytes += SCALAR_BYTES + (typeof value === "string" || value instanceof Uint8Array ? value.length : 0);
    }
    if (bytes < CHUNK_BYTES) continue;
    yield chunk;
    [chunk, bytes] = [[], 0];
  }
  if (chunk.length > 0) yield chunk;
}
