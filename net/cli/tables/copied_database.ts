/** A local snapshot of a database, which native SQLite can read without a time limit. */
import { DatabaseSync, type SQLOutputValue } from "node:sqlite";
import type { BackupOptions, Database, SqlRowArray } from "../../client/mod.ts";
import { writeChunks } from "../backup/file_stream.ts";
import { messageOf } from "../terminal/describe_error.ts";

/** The number of rows that are formatted at a time. */
const BATCH_ROWS = 1_000;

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

export class CopiedDatabase implements Disposable {
  readonly #db: DatabaseSync;

  constructor(path: string) {
    this.#db = new DatabaseSync(path, { readOnly: true });
  }

  /** Returns a query's rows in chunks, with INTEGER values as bigints. Throws with SQLite's message on failure. */
  query(sql: string, params: readonly string[] = []): { columns: string[]; rows: Generator<SqlRowArray[]> } {
    try {
      const statement = this.#db.prepare(sql);
      statement.setReadBigInts(true);
      // This method is missing from Deno's type definitions.
      (statement as unknown as { setReturnArrays(on: boolean): void }).setReturnArrays(true);
      const columns = statement.columns().map(({ name }) => name);
      return { columns, rows: inChunks(statement.iterate(...params) as Iterable<unknown>) };
    } catch (cause) {
      throw new Error(`Cannot run the query: ${messageOf(cause)}`, { cause });
    }
  }

  all(sql: string, params: readonly string[] = []): SqlRowArray[] {
    return [...this.query(sql, params).rows].flat();
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }
}

function* inChunks(rows: Iterable<unknown>): Generator<SqlRowArray[]> {
  let chunk: SqlRowArray[] = [];
  for (const row of rows) {
    chunk.push(row as SQLOutputValue[] as SqlRowArray);
    if (chunk.length < BATCH_ROWS) continue;
    yield chunk;
    chunk = [];
  }
  if (chunk.length > 0) yield chunk;
}
